/**
 * Computes the edges ("steps") of the graph of IAM principals that the custody report searches (reach.ts). A
 * node stands for a set of callers. A "gate" is a resource or identity, with its policies and the API calls
 * ("attempts") that would give access to it. There is a step if the policy evaluator may allow one of those
 * calls for some caller in the set.
 */
import { type AccountId, rootArn } from '@lockholm/base/ids';
import { LruCache, MIB } from '@lockholm/base/lru-cache';
import type { GrantRecord } from '@lockholm/kms';
import { compileStored } from '@lockholm/platform/auth/permissions';
import { bounds, type CallerSet, type FixedKeys, OPEN } from '@lockholm/policy/bounds';
import type { CompiledPolicy, CompiledStatement } from '@lockholm/policy/compile';
import { compiledSize } from '@lockholm/policy/compiled-size';
import { limitsToCustomers } from '@lockholm/policy/open-trust';
import { lowerCase } from '@lockholm/policy/pattern';
import { type PrincipalMatch, principalName } from '@lockholm/policy/principal';
import { type AccessStep, type Attempt, isRemoved, type Permit, type RemovedPermits } from './access-path.ts';
import { ASSUME_WITH_TOKEN, FEDERATE, type Gate, isHolder, KEPT_CONNECTION_KEY } from './gates.ts';
import { ASSUMED_TRUST, type EntityPolicies, unexaminedCondition } from './search-budget.ts';

export interface PrincipalNode {
  /**
   * `entity` is a user or role. `stranger` is any member of the public who signs up with an issuer. Unlike
   * the `issuer` itself, a stranger cannot choose the claims that identify a customer.
   */
  readonly kind: 'anonymous' | 'stranger' | 'issuer' | 'account' | 'entity';
  /** An account id, the unique id of a user or role, `issuer HOST`, `anybody`, or `*` for any account. */
  readonly id: string;
  /** The display name: an ARN, `issuer HOST`, `anybody` or `any account`. */
  readonly name: string;
  /** For the bearer of an OIDC token, the account that has registered the issuer. */
  readonly account: AccountId | undefined;
  readonly callers: CallerSet;
  /** The policies of a user or role. They MUST be loaded before steps from this node are computed. */
  own?: EntityPolicies;
  /**
   * For a user, the federated users that it could create, and whether a session of its own may still be
   * valid.
   */
  readonly federated?: { readonly callers: CallerSet; readonly hasSession: boolean };
}

/** The principals that the Allow statements of a gate's policy name. */
export interface GatePolicy {
  readonly names: readonly string[];
  readonly namesAll: boolean;
}

const policyKinds = { key: 'key policy', role: 'trust policy' } as const;

/**
 * The compiled policies of gates, which all searches share. The limit applies to all accounts together. A
 * policy that was evicted is compiled again, so the limit changes no answer.
 */
const compiledPolicies = new LruCache<CompiledPolicy>({ bytes: 128 * MIB, sizeOf: compiledSize });

/** Finds single steps, as if the permissions in `cuts` were removed. */
export class Steps {
  readonly #cuts: RemovedPermits;
  readonly #mayFederate = new WeakMap<PrincipalNode, boolean>();
  readonly #byGate = new WeakMap<Gate, GatePolicy>();

  constructor(cuts: RemovedPermits) {
    this.#cuts = cuts;
  }

  /**
   * A quick check before policy evaluation. It applies the rules that no policy can change, and rules out
   * accounts and issuers that no policy or grant names.
   */
  #mayPass(node: PrincipalNode, gate: Gate): boolean {
    const isOwn = node.account === gate.account;
    if (gate.isPrivate && !isOwn) return false;
    // Only S3 accepts unsigned calls, and a token is good only for the roles of the account that registered
    // its issuer.
    if (node.kind === 'anonymous' && gate.kind !== 'bucket') return false;
    if (hasToken(node) && !(isOwn && gate.kind === 'role')) return false;
    if (node.kind === 'entity' || (node.kind === 'account' && (isOwn || gate.grants?.size))) return true;
    const { names, namesAll } = this.policyOf(gate);
    const { principal, mayBeNamed } = node.callers;
    return namesAll || names.some((name) => principal.names.includes(name) || mayBeNamed(name));
  }

  /**
   * Returns the best step from the node through the gate. A direct call without conditions (a "certain" step)
   * is best, then a change of permissions without conditions, and then the first step with conditions.
   */
  find(node: PrincipalNode, gate: Gate): AccessStep | undefined {
    return this.#findAs(node, gate) ?? this.#findFederated(node, gate);
  }

  /**
   * Returns whether the node could pass the gate in a way that depends on a condition key with one of these
   * lower-case prefixes. Attempts that only change condition keys are left out.
   */
  dependsOn(node: PrincipalNode, gate: Gate, prefixes: readonly string[]): boolean {
    // Evaluate with the values of those keys left unknown (`OPEN`), and note whether a policy asks for one.
    let isTested = false;
    const keys: FixedKeys = (key) => {
      if (!prefixes.some((prefix) => key.startsWith(prefix))) return gate.keys ? gate.keys(key) : OPEN;
      isTested = true;
      return OPEN;
    };
    const attempts = gate.attempts.filter(({ changedKeys }) => changedKeys === undefined);
    return this.find(node, { ...gate, attempts, keys })?.isCertain === false && isTested;
  }

  /** Returns whether a condition in the gate's own policy mentions a key with one of these prefixes. */
  policyTests(gate: Gate, prefixes: readonly string[]): boolean {
    const { allow = [], deny = [] } = this.compiledOf(gate) ?? {};
    // A value can refer to a key as a policy variable.
    return [...allow, ...deny]
      .flatMap(({ source }) => source.conditions.flatMap(({ key, values }) => [key, ...values]))
      .some((text) => prefixes.some((prefix) => lowerCase(text).includes(prefix)));
  }

  /**
   * Returns a step that a user can take as a federated user. Federated users can neither call IAM nor assume
   * roles, so they matter only in the last step.
   */
  #findFederated(node: PrincipalNode, gate: Gate): AccessStep | undefined {
    const { federated, account } = node;
    if (federated === undefined || account === undefined || ['role', 'user', 'account'].includes(gate.kind))
      return undefined;
    const resource = `arn:aws:sts::${account}:federated-user/`;
    const mayFederate = this.#mayFederate.getOrInsertComputed(node, () => {
      const request = { callers: node.callers, action: FEDERATE, resource, isPrefix: true };
      const subject = { resourceAccount: account, policyIsRequired: false };
      const { identity, boundary } = node.own ?? {};
      return federated.hasSession || bounds(request, subject, { identity, boundary }).allowed !== 'never';
    });
    const step = mayFederate ? this.#findAs({ ...node, callers: federated.callers }, gate) : undefined;
    return (
      step && {
        ...step,
        conditions: [...step.conditions, 'if it acts as a federated user'],
        isCertain: false,
      }
    );
  }

  #findAs(node: PrincipalNode, gate: Gate): AccessStep | undefined {
    if (!this.#mayPass(node, gate)) return undefined;
    if (gate.admitsOwner && node.kind === 'account' && node.account === gate.account)
      return ownerStep(node, gate);
    return this.#bestAttempt(node, gate) ?? holderStep(node, gate);
  }

  /** Tries the gate's attempts in order, each without a grant and then with the grants that match. */
  #bestAttempt(node: PrincipalNode, gate: Gate): AccessStep | undefined {
    let best: AccessStep | undefined;
    for (const attempt of attemptsOf(node, gate)) {
      if (hasToken(node) !== (attempt.action === ASSUME_WITH_TOKEN)) continue;
      // The attempts are sorted, so no later one could improve on the step either.
      if (!mayImproveOn(best, attempt)) break;
      for (const grant of [undefined, ...this.#grantsFor(node, gate, attempt)]) {
        const step = this.#evaluate(node, gate, attempt, grant);
        if (step?.isCertain) return step;
        best = preferUnconditional(best, step);
      }
    }
    return best;
  }

  /**
   * Evaluates the policies for one call, and returns its step unless the call is never allowed. `bounds`
   * evaluates a set of callers at once, and returns the allowing statements and the undecided conditions.
   */
  #evaluate(node: PrincipalNode, gate: Gate, attempt: Attempt, grant?: GrantRecord): AccessStep | undefined {
    const { action, effect } = attempt;
    const compiled = this.compiledOf(gate);
    const applies = (each: CompiledStatement) =>
      !isRemoved(this.#cuts, resourcePermit(gate, each)) &&
      !(node.kind === 'stranger' && limitsToCustomers(each.source));
    const {
      allowed,
      by,
      conditions: undecided,
    } = bounds(
      { ...attempt, callers: node.callers, resourceKeys: gate.keys },
      { resourceAccount: gate.account, policyIsRequired: gate.kind in policyKinds },
      {
        identity: node.own?.identity?.filter(
          ({ name }) => !isRemoved(this.#cuts, identityPermit(node, { id: '', position: 0, policy: name })),
        ),
        boundary: node.own?.boundary,
        resource: compiled && attempt.resource !== '*' ? only(compiled, applies) : undefined,
        grant: grant && grantMatch(node, grant),
      },
    );
    if (allowed === 'never') return undefined;
    const secondStep =
      attempt.alsoNeeds &&
      this.#evaluate(node, gate, {
        action: attempt.alsoNeeds.action,
        effect,
        resource: attempt.alsoNeeds.resource(gate.account),
      });
    if (attempt.alsoNeeds && secondStep === undefined) return undefined;
    const isTrustAssumed = gate.policy === ASSUMED_TRUST;
    const unexamined = isTrustAssumed ? gate.account : node.own?.isAssumed && node.account;
    const permits = by.toReversed().flatMap(({ kind, statement }) => {
      if (statement === undefined) return grant ? [grantPermit(gate, grant)] : [];
      if (kind !== 'identity') return isTrustAssumed ? [] : [resourcePermit(gate, statement)];
      return unexamined ? [] : [identityPermit(node, statement)];
    });
    const conditions = [
      ...(unexamined ? [unexaminedCondition(unexamined)] : []),
      ...undecided,
      ...(secondStep?.conditions ?? []),
      ...(attempt.condition ? [attempt.condition] : []),
      ...(gate.conditions ?? []),
      ...Object.entries(grant?.constraints ?? {}).map(
        ([name, value]) => `if the request meets the grant’s ${name} ${JSON.stringify(value)}`,
      ),
      ...(node.kind === 'stranger' ? ['if the issuer gives tokens to the public'] : []),
    ];
    // An issuer writes the claims of its tokens, so it can meet any condition on them.
    const chosen = node.kind === 'issuer' && compiled && testsOnlyClaims(compiled) ? undecided : [];
    const isCertain = conditions.length === chosen.length && isDirect(attempt);
    return { from: node.name, to: gate.arn, action, effect, permits, conditions, isCertain, unexamined };
  }

  /** Returns one grant for each way of matching the caller, without constraints if possible. */
  #grantsFor(node: PrincipalNode, gate: Gate, { action }: Attempt): Iterable<GrantRecord> {
    const best = new Map<PrincipalMatch, GrantRecord>();
    const ids = node.kind === 'account' ? (gate.grants?.keys() ?? []) : [node.id, node.account ?? ''];
    for (const id of ids)
      for (const grant of gate.grants?.get(id) ?? []) {
        const match = grantMatch(node, grant);
        if (match === undefined || !grant.operations.some((name) => `kms:${name}` === action)) continue;
        if (isRemoved(this.#cuts, grantPermit(gate, grant))) continue;
        if (!best.has(match) || grant.constraints === undefined) best.set(match, grant);
      }
    return best.values();
  }

  policyOf(gate: Gate): GatePolicy {
    return this.#byGate.getOrInsertComputed(gate, () => principalsOf(this.compiledOf(gate)));
  }

  /** Returns the gate's compiled policy, if any. The result MUST NOT be kept, because it can be large. */
  protected compiledOf({ kind, policy }: Gate): CompiledPolicy | undefined {
    if (policy === undefined) return undefined;
    const attachment = kind === 'key' ? 'key' : kind === 'role' ? 'trust' : 'resource';
    return compiledPolicies.getOrCreate(`${attachment} ${policy}`, () => compileStored(policy, attachment));
  }
}

/**
 * Returns the gate's attempts. A key that does not exist yet is tried in each Region that the node's
 * policies name, and in `*`, which stands for all others.
 */
function attemptsOf({ own }: PrincipalNode, { attempts, arnIn }: Gate): readonly Attempt[] {
  if (arnIn === undefined) return attempts;
  const named = [...(own?.identity ?? []), ...(own?.boundary ?? [])]
    .flatMap(({ allow, deny }) => [...allow, ...deny])
    .flatMap(({ source }) => source.resource?.values ?? [])
    // A pattern such as `eu-*` matches its own text, and so stands for its Regions.
    .flatMap((pattern) => pattern.split(':')[3] || []);
  const resources = [...new Set(['*', ...named])].map(arnIn);
  return attempts.flatMap((each) => resources.map((resource) => ({ ...each, resource, isPrefix: false })));
}

function principalsOf(compiled: CompiledPolicy | undefined): GatePolicy {
  const principals = (compiled?.allow ?? []).map(({ source }) => source.principal);
  const names = principals
    .flatMap((each) => each?.values ?? [])
    .map(({ kind, name }) => principalName(kind, name));
  return {
    names: [...new Set(names)],
    namesAll: names.includes('AWS:*') || principals.some((each) => each?.not !== false),
  };
}

/** Whether an attempt could yield a better step than `best`, which is not certain. */
const mayImproveOn = (best: AccessStep | undefined, attempt: Attempt): boolean =>
  best === undefined || isDirect(attempt) || (best.conditions.length > 0 && !attempt.condition);

/** Returns the earlier step, unless it is missing or only the later one has no conditions. */
function preferUnconditional(
  earlier: AccessStep | undefined,
  later: AccessStep | undefined,
): AccessStep | undefined {
  if (earlier === undefined) return later;
  return earlier.conditions.length > 0 && later?.conditions.length === 0 ? later : earlier;
}

/** Returns the step of an account to its own resource, which needs no permission. */
const ownerStep = ({ name }: PrincipalNode, { arn, attempts, conditions }: Gate): AccessStep => ({
  from: name,
  to: arn,
  action: '',
  effect: attempts[0]?.effect ?? 'reads',
  permits: [],
  conditions: conditions ?? [],
  isCertain: conditions === undefined,
});

/** Returns a step if the node has received the connection key of an attached volume. */
function holderStep(node: PrincipalNode, gate: Gate): AccessStep | undefined {
  if (!isHolder(gate, node)) return undefined;
  const conditions = [KEPT_CONNECTION_KEY];
  return {
    from: node.name,
    to: gate.arn,
    action: '',
    effect: 'reads',
    permits: [],
    conditions,
    isCertain: false,
  };
}

/**
 * Whether every condition that a trust policy puts on a token concerns one of its claims, such as `HOST:sub`.
 */
const testsOnlyClaims = ({ allow, deny }: CompiledPolicy): boolean =>
  [...allow.filter(({ source }) => source.principal?.values.some(mayBeIssuer) ?? true), ...deny]
    .flatMap(({ source }) => source.conditions)
    .every(({ key }) => !/^(?:aws|sts):/i.test(key));

const mayBeIssuer = ({ kind, name }: { readonly kind: string; readonly name: string }): boolean =>
  kind === 'Federated' || name === '*';

const hasToken = ({ kind }: PrincipalNode): boolean => kind === 'issuer' || kind === 'stranger';
const isDirect = ({ effect }: Attempt): boolean => effect === 'reads' || effect === 'becomes';

const only = (policy: CompiledPolicy, counts: (statement: CompiledStatement) => boolean): CompiledPolicy => ({
  ...policy,
  allow: policy.allow.filter(counts),
});

/**
 * Returns how a grant matches the best-matching caller of a node. It mirrors `findGrant` in
 * kms/requests/grant-matching.ts.
 */
function grantMatch(
  { id, account, callers }: PrincipalNode,
  { grantee }: GrantRecord,
): PrincipalMatch | undefined {
  if (callers.mayBeNamed(`AWS:${grantee}`)) return 'caller';
  if (grantee === id) return callers.principal.source.length === 0 ? 'caller' : 'source';
  return grantee === account ? 'account' : undefined;
}

const grantPermit = ({ arn }: Gate, { id }: GrantRecord): Permit => ({ kind: 'grant', on: arn, id });

const resourcePermit = (
  { kind, arn, account, policy }: Gate,
  { id, position, source }: CompiledStatement,
): Permit => ({
  kind: kind === 'key' || kind === 'role' ? policyKinds[kind] : kind === 'disk' ? 'sharing' : 'bucket policy',
  on: arn,
  id,
  position,
  document: policy,
  ...(kind === 'key' && isSharedWith(account, source.principal?.values ?? []) && { isShared: true }),
});

const isSharedWith = (account: AccountId, principals: readonly { readonly name: string }[]): boolean =>
  principals.length > 1 && principals.some(({ name }) => name === account || name === rootArn(account));

const identityPermit = (
  { name }: PrincipalNode,
  { id, position, policy }: Pick<CompiledStatement, 'id' | 'position' | 'policy'>,
): Permit => ({
  kind: 'identity policy',
  on: name,
  id,
  position,
  policy,
});

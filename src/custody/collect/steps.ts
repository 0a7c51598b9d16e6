/** The edges of the graph of principals: whether a set of callers can pass one gate. */
import { BudgetExceeded, StepBudget } from '../../core/step-budget.ts';
import { compileStored, type Permissions } from '../../platform/auth/permissions.ts';
import { bounds, type CallerSet, literalBeginning } from '../../platform/auth/policy/bounds.ts';
import type { CompiledPolicy, CompiledStatement } from '../../platform/auth/policy/compile.ts';
import type { Condition } from '../../platform/auth/policy/document.ts';
import { lowerCase } from '../../platform/auth/policy/pattern.ts';
import { type PrincipalMatch, principalName } from '../../platform/auth/policy/principal.ts';
import type { GrantRecord } from '../../services/kms/index.ts';
import { type AccessStep, type Cuts, isCut, type Permit } from './access-path.ts';
import { ASSUME_WITH_TOKEN, type Attempt, type Gate } from './gates.ts';

export interface PrincipalNode {
  /** `stranger` is anybody who signs up with an issuer, and so cannot choose the claims that identify a customer. */
  readonly kind: 'anonymous' | 'stranger' | 'issuer' | 'account' | 'entity';
  /** An account id, the unique id of a user or role, `issuer HOST`, `anybody`, or `*` for any account. */
  readonly id: string;
  /** As in `AccessStep.from`. */
  readonly name: string;
  /** For the bearer of a token, the account that has registered the issuer. */
  readonly account: string | undefined;
  readonly callers: CallerSet;
  /** The policies of a user or role. They MUST be loaded before a step from it is asked for. */
  own?: Permissions;
}

/** A gate's policy, and whom its Allows name. */
interface GatePolicy {
  readonly compiled: CompiledPolicy | undefined;
  readonly names: readonly string[];
  readonly namesAll: boolean;
}

const policyKinds = { key: 'key policy', role: 'trust policy' } as const;

/** Finds single steps, as if the permits in `cuts` were removed. */
export class Steps {
  readonly #cuts: Cuts;
  readonly #byText = new Map<string, GatePolicy>();
  readonly #byGate = new WeakMap<Gate, GatePolicy>();
  readonly #beginnings = new Map<PrincipalNode, Map<string, readonly string[]>>();

  constructor(cuts: Cuts) {
    this.#cuts = cuts;
  }

  /** Rules out most pairs without an evaluation: some Allow or grant must concern the caller. */
  mayPass(node: PrincipalNode, gate: Gate): boolean {
    const isOwn = node.account === gate.account;
    if (gate.isPrivate && !isOwn) return false;
    // Only S3 accepts unsigned calls, and a token is good only for the roles of the account that registered its issuer.
    if (node.kind === 'anonymous' && gate.kind !== 'bucket') return false;
    if (hasToken(node) && !(isOwn && gate.kind === 'role')) return false;
    if (node.kind === 'account' && (isOwn || gate.grants?.size)) return true;
    const { names, namesAll } = this.#policyOf(gate);
    if (namesAll || gate.grants?.has(node.id)) return true;
    const { principal, mayBeNamed } = node.callers;
    if (
      names.some(
        (name) => principal.names.includes(name) || principal.source.includes(name) || mayBeNamed(name),
      )
    )
      return true;
    return node.own !== undefined && gate.attempts.some((attempt) => this.#identityMayAllow(node, attempt));
  }

  /** Returns a certain step if there is one, else a possible one. Requires `mayPass`. */
  find(node: PrincipalNode, gate: Gate): AccessStep | undefined {
    if (gate.admitsOwner && node.kind === 'account' && node.account === gate.account) {
      const effect = gate.attempts[0]?.effect ?? 'reads';
      return {
        from: node.name,
        to: gate.arn,
        action: '',
        effect,
        permits: [],
        conditions: [],
        isCertain: true,
      };
    }
    let possible: AccessStep | undefined;
    for (const attempt of gate.attempts) {
      if (hasToken(node) !== (attempt.action === ASSUME_WITH_TOKEN)) continue;
      if (possible && !isDirect(attempt)) break;
      for (const grant of [undefined, ...this.#grantsFor(node, gate, attempt)]) {
        const step = this.#evaluate(node, gate, attempt, grant);
        if (step?.isCertain) return step;
        possible ??= step;
      }
    }
    return possible;
  }

  #evaluate(node: PrincipalNode, gate: Gate, attempt: Attempt, grant?: GrantRecord): AccessStep | undefined {
    const { action, effect } = attempt;
    const { compiled } = this.#policyOf(gate);
    const counts = (each: CompiledStatement) =>
      !isCut(this.#cuts, resourcePermit(gate, each)) &&
      !(node.kind === 'stranger' && each.source.conditions.some(limitsClaim));
    const {
      allowed,
      by,
      conditions: open,
    } = bounds(
      { ...attempt, callers: node.callers, resourceKeys: gate.keys },
      { resourceAccount: gate.account, policyIsRequired: gate.kind in policyKinds },
      {
        identity: node.own?.identity?.map((policy) =>
          only(policy, (each) => !isCut(this.#cuts, identityPermit(node, each))),
        ),
        boundary: node.own?.boundary,
        resource: compiled && attempt.resource !== '*' ? only(compiled, counts) : undefined,
        grant: grant && grantMatch(node, grant),
      },
    );
    if (allowed === 'never') return undefined;
    const permits = by.toReversed().flatMap(({ kind, statement }) => {
      if (statement === undefined) return grant ? [grantPermit(gate, grant)] : [];
      return [kind === 'identity' ? identityPermit(node, statement) : resourcePermit(gate, statement)];
    });
    const conditions = [
      ...open,
      ...Object.entries(grant?.constraints ?? {}).map(
        ([name, value]) => `if by a grant ${name} ${JSON.stringify(value)}`,
      ),
      ...(node.kind === 'stranger' ? ['if the issuer gives tokens to the public'] : []),
    ];
    const isCertain = conditions.length === 0 && isDirect(attempt);
    return { from: node.name, to: gate.arn, action, effect, permits, conditions, isCertain };
  }

  /** Returns one grant for each way of matching the caller, without constraints if possible. */
  #grantsFor(node: PrincipalNode, gate: Gate, { action }: Attempt): Iterable<GrantRecord> {
    const best = new Map<PrincipalMatch, GrantRecord>();
    const ids = node.kind === 'account' ? (gate.grants?.keys() ?? []) : [node.id, node.account ?? ''];
    for (const id of ids)
      for (const grant of gate.grants?.get(id) ?? []) {
        const match = grantMatch(node, grant);
        if (match === undefined || !grant.operations.some((name) => `kms:${name}` === action)) continue;
        if (isCut(this.#cuts, grantPermit(gate, grant))) continue;
        if (!best.has(match) || grant.constraints === undefined) best.set(match, grant);
      }
    return best.values();
  }

  #identityMayAllow(node: PrincipalNode, { action, resource }: Attempt): boolean {
    return this.#beginnings
      .getOrInsertComputed(node, () => new Map())
      .getOrInsertComputed(action, () => allowedBeginnings(node.own?.identity ?? [], lowerCase(action)))
      .some((literal) => resource.startsWith(literal) || literal.startsWith(resource));
  }

  #policyOf(gate: Gate): GatePolicy {
    return this.#byGate.getOrInsertComputed(gate, () =>
      this.#byText.getOrInsertComputed(`${gate.kind} ${gate.policy}`, () => compileGatePolicy(gate)),
    );
  }
}

function compileGatePolicy({ kind, policy }: Gate): GatePolicy {
  const attachment = kind === 'key' ? 'key' : kind === 'role' ? 'trust' : 'resource';
  const compiled = policy === undefined ? undefined : compileStored(policy, attachment);
  const principals = (compiled?.allow ?? []).map(({ source }) => source.principal);
  const names = principals
    .flatMap((each) => each?.values ?? [])
    .map(({ kind, name }) => principalName(kind, name));
  return {
    compiled,
    names,
    namesAll: names.includes('AWS:*') || principals.some((each) => each?.not !== false),
  };
}

/** Returns how the resources begin on which these policies could allow an action. */
function allowedBeginnings(policies: readonly CompiledPolicy[], action: string): readonly string[] {
  const budget = new StepBudget();
  try {
    return policies
      .flatMap(({ allow }) => allow.filter((statement) => statement.coversAction(action, budget)))
      .flatMap(({ source: { resource } }) =>
        resource?.not === false ? resource.values.map(literalBeginning) : [''],
      );
  } catch (error) {
    if (!(error instanceof BudgetExceeded)) throw error;
    return [''];
  }
}

const hasToken = ({ kind }: PrincipalNode): boolean => kind === 'issuer' || kind === 'stranger';
const isDirect = ({ effect }: Attempt): boolean => effect === 'reads' || effect === 'becomes';

const only = (policy: CompiledPolicy, counts: (statement: CompiledStatement) => boolean): CompiledPolicy => ({
  ...policy,
  allow: policy.allow.filter(counts),
});

/** Claims that tell one customer of an issuer from another. The audience does not: a client can ask for any. */
const IDENTIFYING =
  /:(?:sub|email|groups|job_workflow_ref|repository|repository_id|repository_owner|repository_owner_id|project_path|namespace_id)$/;

/** Whether a condition admits only certain customers of an issuer. `repo:*` admits all, `*@example.com` does not. */
const limitsClaim = ({ operator, key, values }: Condition): boolean =>
  /^(?:ForAnyValue:)?String(?:Equals|Like|EqualsIgnoreCase)$/.test(operator) &&
  IDENTIFYING.test(lowerCase(key)) &&
  values.every((value) => /^\*@\w/.test(value) || !/^(?:\w+:?)?[*?$]/.test(value));

/** Mirrors `findGrant` in services/kms/rules/grant-matching.ts, for the best member of a set. */
function grantMatch(
  { id, account, callers }: PrincipalNode,
  { grantee }: GrantRecord,
): PrincipalMatch | undefined {
  if (callers.mayBeNamed(`AWS:${grantee}`)) return 'caller';
  if (grantee === id) return callers.principal.source.length === 0 ? 'caller' : 'source';
  return grantee === account ? 'account' : undefined;
}

const grantPermit = ({ arn }: Gate, { id }: GrantRecord): Permit => ({ kind: 'grant', on: arn, id });

const resourcePermit = ({ kind, arn }: Gate, { id, position }: CompiledStatement): Permit => ({
  kind: kind === 'key' || kind === 'role' ? policyKinds[kind] : 'bucket policy',
  on: arn,
  id,
  position,
});

const identityPermit = ({ name }: PrincipalNode, { id, position, policy }: CompiledStatement): Permit => ({
  kind: 'identity policy',
  on: name,
  id,
  position,
  policy,
});

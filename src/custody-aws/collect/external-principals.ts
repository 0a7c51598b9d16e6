/**
 * Finds the external principals that an AWS resource policy, key policy or trust policy gives access to. Each
 * such means of access is an "opening".
 *
 * The code reuses Lockholm's policy evaluator. But AWS enforces these policies, and supports features that
 * Lockholm lacks, such as organizations and VPC endpoints. So the worst case is assumed wherever the
 * evaluator is unsure:
 *
 * - An Allow that cannot be parsed may grant access to everyone.
 * - A Deny that cannot be parsed is ignored.
 * - Every condition may hold, unless it is a condition on accounts or on the examined organization.
 *
 * An opening is public only if it is not limited to fixed callers or networks (policy/public.ts).
 */
import type { AccountId } from '@lockholm/base/ids';
import { isObject } from '@lockholm/base/text/json';
import { parseJson } from '@lockholm/base/text/parse-json';
import { bounds, type CallerSet, OPEN } from '@lockholm/policy/bounds';
import { compilePolicy } from '@lockholm/policy/compile';
import type { Condition, Statement } from '@lockholm/policy/document';
import {
  admitsOnlyFixed,
  exemptsOnlyFixed,
  isPublicStatement,
  namesEverybody,
} from '@lockholm/policy/public';
import { delegatedOpenings } from './delegated-openings.ts';
import {
  accountIn,
  BY_POLICY,
  type Opening,
  otherAccounts,
  permitting,
  toEverybody,
  toParty,
} from './openings.ts';
import { oneOf } from './permissions.ts';
import { type Permit, rulesFor } from './policy-rules.ts';
import {
  CALLER_ACCOUNT,
  coversAny,
  forOutsiders,
  NAMES_ACCOUNT,
  readStatement,
  resolveOwner,
} from './policy-statements.ts';
import type { Scope } from './scope.ts';

/** The resource that a policy protects. */
export interface GuardedResource {
  /** The resource's ARN. If it ends in `/`, it stands for every ARN with that prefix. */
  readonly arn: string;
  /** The actions that reveal the data, use the key, or let the caller grant itself such access. */
  readonly actions: readonly string[];
  /** If this is set, every other action of the service counts too, except these. */
  readonly harmless?: readonly string[];
}

const NOT_UNDERSTOOD = 'which has a statement that is not understood';

/**
 * Returns the openings of a bucket's policy that remain under RestrictPublicBuckets. If the policy is public,
 * S3 allows only AWS services and the owner's account, so even named accounts lose their access.
 */
export function restrictPublic(openings: readonly Opening[]): readonly Opening[] {
  if (openings.some(({ isPublic, doubt }) => isPublic && !doubt))
    return openings.filter(({ isThroughService }) => isThroughService);
  return openings.flatMap((opening) => {
    const { isUnparsed, ...rest } = opening;
    if (isUnparsed) return { ...rest, ...toParty('other accounts', BY_POLICY, NOT_UNDERSTOOD) };
    return opening.isPublic ? [] : opening;
  });
}

/** Returns the external access that a resource policy, key policy or trust policy may allow. */
export function policyOpenings(
  scope: Scope,
  text: string | undefined,
  resource: GuardedResource,
): readonly Opening[] {
  // Kinesis returns an empty object if a stream has no policy.
  if (!text || text === '{}') return [];
  const document = parseJson(text);
  const given = isObject(document) ? [document.Statement].flat() : [undefined];
  const read = given.map(readStatement);
  const parsed = read.filter((each) => each !== undefined);
  const guarded = { arn: resource.arn, actions: countedActions(parsed, resource) };
  const statements = parsed.filter((each) => coversAny(each, guarded.actions));
  const isUnderstood = given.every(
    (each, index) => read[index] || (isObject(each) && each.Effect === 'Deny'),
  );
  const ignoredDeny = isUnderstood && read.includes(undefined) && { doubt: 'depending on a Deny' };
  const permit: Permit = (party) => permitting(() => rulesFor(scope, given, party));
  const unparsed = { ...toEverybody(BY_POLICY, NOT_UNDERSTOOD), isUnparsed: true as const };
  return [
    ...callerOpenings(scope, forOutsiders(scope, resolveOwner(scope, statements)), guarded, permit).map(
      (opening) => ({
        ...ignoredDeny,
        ...opening,
      }),
    ),
    ...statements
      .filter(({ effect }) => effect === 'Allow')
      .flatMap((each) => delegatedOpenings(scope, each, permit)),
    ...(isUnderstood ? [] : [permit({ isUnparsed: true })(unparsed)]),
  ];
}

/** Stands for the unknown part of an action's name. No real name contains it. */
const UNKNOWN = '#';

/**
 * Returns the actions that count as access under a policy: the revealing ones, and names that stand for the
 * actions that AWS has added since. One such name matches only `*` and NotAction. The others come from the
 * policy's own patterns that match no known action. So `kms:Describe*` is judged by today's actions.
 */
function countedActions(
  statements: readonly Statement[],
  { actions, harmless }: GuardedResource,
): readonly string[] {
  if (harmless === undefined) return actions;
  const known = [...actions, ...harmless];
  const prefix = `${known[0]?.split(':')[0]}:`;
  const unknown = [...new Set(statements.flatMap(({ action }) => action.values))]
    .filter((name) => name.toLowerCase().startsWith(prefix) && !coversAny({ action: oneOf(name) }, known))
    .map((name) => name.replace(/[*?]/g, UNKNOWN));
  return [...actions, prefix + UNKNOWN, ...unknown];
}

/**
 * A placeholder for every account that a policy does not name. It contains letters, so it matches no real id.
 */
const STRANGER = 'any-stranger';

/**
 * Returns the openings for arbitrary external accounts, and for each other account that the statements name.
 */
function callerOpenings(
  scope: Scope,
  statements: readonly Statement[],
  guarded: GuardedResource,
  permit: Permit,
): readonly Opening[] {
  const allows = statements.filter(({ effect }) => effect === 'Allow');
  const principals = allows.flatMap(({ principal }) => principal?.values.map(({ name }) => name) ?? []);
  // Most policies name only their own account, and compiling them would dominate the run time.
  if (!allows.some(namesEverybody) && otherAccounts(scope, principals).length === 0) return [];
  const reachOf = compileReach(scope, statements, guarded);
  const named = statements.flatMap(({ principal, conditions }) => [
    ...(principal?.values ?? []).map(({ name }) => name),
    ...conditions.flatMap(({ values }) => values),
  ]);
  const admitting = (account: string) => (statement: Statement) =>
    compileReach(scope, [{ ...statement, action: oneOf('*') }], guarded)(account) !== undefined;
  const others = otherAccounts(scope, named).flatMap((account) => {
    const reach = reachOf(account);
    const party = {
      hasName: (name: string) => accountIn(name) === account,
      isAdmittedBy: admitting(account),
    };
    return reach ? permit(party)(toParty(`account ${account}`, BY_POLICY, reach.doubt)) : [];
  });

  const stranger = reachOf(STRANGER);
  if (!stranger) return others;
  const everybody = compileReach(scope, forThePublic(statements), guarded)(STRANGER);
  const open = allows.filter(namesEverybody);
  const fixed = open.every(needsOrganization) ? 'the accounts of an organization' : 'certain callers';
  const hasLimitedWay = !everybody || !open.every(isPublicStatement);
  return [
    ...(everybody ? [toEverybody(BY_POLICY, everybody.doubt)] : []).map(
      permit({ isAdmittedBy: isPublicStatement }),
    ),
    ...(hasLimitedWay ? [toParty(fixed, BY_POLICY, stranger.doubt)] : []).map(
      permit({ isAdmittedBy: admitting(STRANGER) }),
    ),
    ...others,
  ];
}

/**
 * Returns the statements as they apply to the public: a caller that matches none of the fixed callers or
 * networks. A Deny of all but one VPC then restricts a policy just as a condition on its Allow would.
 */
const forThePublic = (statements: readonly Statement[]): readonly Statement[] =>
  statements
    .filter(({ conditions }) => !conditions.some(admitsOnlyFixed))
    .map((each) => ({ ...each, conditions: each.conditions.filter((one) => !exemptsOnlyFixed(one)) }));

/** Condition values that any caller can produce. A policy that allows such a request is certainly open. */
const ordinaryRequest: ReadonlyMap<string, readonly string[]> = new Map([
  ['aws:securetransport', ['true']],
  ['s3:tlsversion', ['1.3']],
  ['s3:signatureversion', ['AWS4-HMAC-SHA256']],
  ['s3:signatureage', ['0']],
  ['s3:authtype', ['REST-HEADER']],
]);

/**
 * Returns a function that checks whether an account's principals have access. That function returns undefined
 * if they never have access, and otherwise the conditions on which the access depends.
 */
function compileReach(
  scope: Scope,
  statements: readonly Statement[],
  { arn, actions }: GuardedResource,
): (account: string) => Pick<Opening, 'doubt'> | undefined {
  const policy = compilePolicy({ variables: true, statements }, BY_POLICY);
  const subject = { resourceAccount: scope.account.id as AccountId, policyIsRequired: true };
  const allowedFor = (callers: CallerSet) =>
    actions
      .map((action) =>
        bounds({ callers, action, resource: arn, isPrefix: arn.endsWith('/') }, subject, {
          resource: policy,
        }),
      )
      .filter(({ allowed }) => allowed !== 'never');
  return (account) => {
    const any = allowedFor(callersOf(account));
    if (any.length === 0) return undefined;
    const ordinary = allowedFor({ ...callersOf(account), keys: (key) => ordinaryRequest.get(key) ?? OPEN });
    if (ordinary.some(({ conditions }) => conditions.length === 0)) return {};
    // The values of conditions are not shown, because some are secrets, such as an external id.
    const open = (ordinary.length > 0 ? ordinary : any).flatMap(({ conditions }) => conditions).join();
    const keys = new Set(
      statements
        .flatMap(({ conditions }) => conditions.map(({ key }) => key))
        .filter((key) => open.includes(key)),
    );
    return { doubt: `depending on ${[...keys].join(', ') || 'a Deny'}` };
  };
}

const needsOrganization = ({ conditions }: Statement): boolean =>
  conditions.some(
    ({ operator, key, values }) =>
      /^(?:ForAnyValue:)?String(?:Equals|Like)$/.test(operator) &&
      /^aws:principalorg(?:id|paths)$/i.test(key) &&
      values.every((value) => /^o-[a-z0-9]+(?:\/|$)/.test(value)),
  );

/**
 * Returns the set of all principals of an account. The set is treated like a root user, because the account
 * can give itself any identity-based policy.
 */
const callersOf = (account: string): CallerSet => ({
  principal: { account: account as AccountId, isRoot: true, names: [], source: [] },
  mayBeNamed: (name) => name.startsWith(`AWS:${account}:`),
  keys: () => OPEN,
  typicalValue({ operator, key, values }: Condition) {
    if (!/^(?:String|Arn)(?:Not)?(?:Equals|Like)$/.test(operator) || !NAMES_ACCOUNT.test(key))
      return undefined;
    const named = values.map(accountIn);
    if (named.includes(undefined)) return undefined;
    if (CALLER_ACCOUNT.test(key)) return account;
    return named.includes(account) ? undefined : `arn:aws:iam::${account}:root`;
  },
});

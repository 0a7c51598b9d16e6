/**
 * Translates an IAM or resource policy from the source of a migration to the destination, without ever
 * widening permissions silently.
 *
 * A change that can only remove permissions is made and reported as a note: an Allow is dropped, or loses a
 * principal that does not exist at the destination. A Deny is never dropped. If a Deny or another restriction
 * would have a different meaning at the destination, that is reported as an *obstacle*. The result is then
 * only a proposal for the user to edit, and MUST NOT be written to the server.
 */
import { isObject } from '../../../base/text/json.ts';
import { variablesIn } from '../../../policy/pattern.ts';
import { matchesPattern } from '../../selectors.ts';
import { lastPartOf, type PolicyJson } from '../items.ts';
import { findDifference, isOwnAction, PLACEHOLDER, proposeTest } from './conditions.ts';
import { canExist, findCopiesMatching, mayMatch, otherAccountIn, rename, type Translation } from './names.ts';

type Statement = Record<string, unknown>;

/** One step of the translation. It returns undefined if the statement is left out. */
type Step = (statement: Statement, place: Place) => Statement | undefined;

/** The context in which a statement is translated. `subject` names its policy. */
interface Place extends Translation {
  readonly subject: string;
  /** Reports a part of the statement that cannot be translated. `text` is a full sentence. */
  addObstacle(text: string): void;
}

export interface Translated {
  /** The translation, or undefined if no statement is left. If there are obstacles, it is only a proposal. */
  readonly policy: PolicyJson | undefined;
  readonly obstacles: readonly string[];
}

export const statementsOf = (policy: PolicyJson | undefined): readonly Statement[] =>
  [policy?.Statement ?? []].flat().map((each) => (isObject(each) ? each : {}));

export const stringsOf = (value: unknown): string[] => [value ?? []].flat().map(String);

/**
 * Whether a statement is an Allow. An unknown effect counts as a Deny, so that it is never dropped silently.
 */
export const isAllow = (statement: Statement): boolean => statement.Effect === 'Allow';

const entriesOf = (value: unknown) => (isObject(value) ? Object.entries(value) : []);

/** Translates a policy statement by statement. `subject` names the policy in notes. */
export function translatePolicy(subject: string, policy: PolicyJson, translation: Translation): Translated {
  const obstacles = new Set<string>();
  const Statement = statementsOf(policy).flatMap((original) => {
    const found: string[] = [];
    const place = { ...translation, subject, addObstacle: (text: string) => found.push(text) };
    const result = steps.reduce<Statement | undefined>((next, step) => next && step(next, place), original);
    // The obstacles of an Allow that is left out do not matter.
    if (result === undefined) return [];
    for (const text of found) obstacles.add(text);
    return result;
  });
  return { policy: Statement.length === 0 ? undefined : { ...policy, Statement }, obstacles: [...obstacles] };
}

/** Removes the actions that only MinIO has, such as `admin:*`. */
const withoutUnknownActions: Step = (statement, { note, subject }) => {
  const actions = stringsOf(statement.Action);
  const unknown = actions.filter((action) => /^(?:admin|s3tables):/.test(action) && !statement.Resource);
  if (unknown.length === 0) return statement;
  for (const action of unknown) note('unknown-action', `${subject}: ${action}`);
  const Action = actions.filter((action) => !unknown.includes(action));
  return Action.length === 0 ? undefined : { ...statement, Action };
};

const checkConditionKeys: Step = (statement, place) => {
  const actions = statement.Action === undefined ? ['*'] : stringsOf(statement.Action);
  // Skip a statement about other services, such as DynamoDB, which has no effect in Lockholm.
  if (!actions.some(isOwnAction)) return statement;
  const tests = entriesOf(statement.Condition).flatMap(([operator, keys]) =>
    entriesOf(keys).map(([key, values]) => ({ operator, key, values: stringsOf(values) })),
  );
  const found = [...tests, ...variablesIn(JSON.stringify(statement))].flatMap(({ key }) => {
    const difference = findDifference(key, actions);
    return difference ? { key, ...difference } : [];
  });
  if (found.length === 0) return statement;
  const missing = found.find(({ hasValue }) => !hasValue);
  if (missing !== undefined && isAllow(statement)) {
    place.note('allow-left-out', `${place.subject}: ${missing.key}`);
    return undefined;
  }
  for (const { key, reason } of found) place.addObstacle(`A statement depends on ${key}. ${reason}`);
  if (tests.length === 0) return statement;
  const Condition: Record<string, Record<string, unknown>> = Object.create(null);
  for (const test of tests) {
    const difference = findDifference(test.key, actions);
    const { operator, key, values } = difference ? proposeTest(test, difference, place) : test;
    const earlier = Object.hasOwn(Condition[operator] ?? {}, key)
      ? stringsOf(Condition[operator]?.[key])
      : [];
    // Merge tests that now have the same key. Two negated tests equal one test with all values, but two
    // positive tests do not, so the user must edit those.
    const conflict =
      earlier.length > 0 && !operator.includes('Not') ? [`${PLACEHOLDER}: two tests were merged`] : [];
    Condition[operator] = { ...Condition[operator], [key]: [...earlier, ...conflict, ...values] };
  }
  return { ...statement, Condition };
};

const translatePrincipals: Step = (statement, place) => {
  const element = statement.NotPrincipal === undefined ? 'Principal' : 'NotPrincipal';
  const { [element]: given, ...rest } = statement;
  if (!isObject(given)) return statement;
  // `admits` is true if the named principals gain access: the principals of an Allow, or the exceptions of a
  // Deny.
  const admits = isAllow(statement) === (element === 'Principal');
  const isOther = (name: string) => admits && otherAccountIn(name, place) !== undefined;
  const exists = (kind: string, name: string) => !isOther(name) && canExist(kind, name, place);
  // Keep at least one exception of a Deny. Without any, it would lock out every principal, including the
  // administrators.
  const canLeaveOut =
    admits &&
    (isAllow(statement) ||
      Object.entries(given).some(([kind, names]) => stringsOf(names).some((name) => exists(kind, name))));
  const translate = (kind: string, name: string): string[] => {
    if (exists(kind, name))
      return [rename(/^\d{12}$/.test(name) ? `arn:aws:iam::${name}:root` : name, place)];
    if (canLeaveOut) {
      place.note(isOther(name) ? 'other-account' : 'unknown-principal', `${place.subject}: ${name}`);
      return [];
    }
    place.addObstacle(`A restriction names ${name}, which does not exist here.`);
    return [`${PLACEHOLDER} with the principal for ${name}`];
  };
  const kept = Object.entries(given).flatMap(([kind, names]) => {
    const left = stringsOf(names).flatMap((name) => translate(kind, name));
    return left.length === 0 ? [] : [[kind, left] as const];
  });
  if (kept.length > 0) return { ...rest, [element]: Object.fromEntries(kept) };
  return isAllow(statement) && admits ? undefined : statement;
};

/** Matches the condition keys whose values are account IDs or ARNs. */
const NAMES_ACCOUNT =
  /^(?:aws|kms|s3|sts|iam|ec2):\w*(?:Account|Arn|Principal|Owner|KeyId|Boundary)$|kms-key-id$/i;

/** One test in a statement's `Condition`, such as `StringEquals` of `aws:SourceAccount` with some values. */
interface ConditionTest {
  readonly operator: string;
  readonly key: string;
  readonly values: readonly string[];
}

const translateConditions: Step = (statement, place) => {
  if (!isObject(statement.Condition)) return statement;
  const Condition: Record<string, Record<string, unknown>> = Object.create(null);
  for (const [operator, tests] of Object.entries(statement.Condition)) {
    // An unknown form is passed on, so that the server refuses the policy.
    if (!isObject(tests)) return statement;
    for (const [key, given] of Object.entries(tests)) {
      const values = translateValues({ operator, key, values: stringsOf(given) }, statement, place);
      // If all values were removed, the Allow can no longer apply, or the Deny loses this exception.
      if (values !== undefined) Condition[operator] = { ...Condition[operator], [renameKey(key)]: values };
      else if (isAllow(statement)) return undefined;
    }
  }
  return { ...statement, Condition: Object.keys(Condition).length > 0 ? { ...Condition } : undefined };
};

/** Translates the values of a test. Returns undefined if all were removed for naming other accounts. */
function translateValues(
  test: ConditionTest,
  statement: Statement,
  place: Place,
): readonly string[] | undefined {
  const { operator, key, values } = test;
  // `admits` is true if a request gains access by matching one of the values.
  const admits = isAllow(statement) !== operator.includes('Not');
  const kept = admits && NAMES_ACCOUNT.test(key) ? withoutOtherAccounts(values, place) : values;
  if (kept.length === 0 && values.length > 0) return undefined;
  // Applications choose their encryption context, so its values are not renamed.
  if (/^kms:EncryptionContext:(?!aws:)/i.test(key)) return kept;
  const renamed = kept.map((value) => renameValue(key, value, place));
  if (!/^iam:(?:PolicyARN|PermissionsBoundary)$/i.test(key)) return renamed;
  if (!admits) return [...new Set([...renamed, ...findOtherPolicyVersions(test, place)])];
  if (matchesOnlyCopy(test, place))
    place.addObstacle(
      `A condition on ${key} also admits the copies of AWS managed policies under /from-aws/.`,
    );
  return renamed;
}

const hasPatterns = (operator: string): boolean => /Like|Arn/.test(operator);

/**
 * Returns the further ARNs that a restriction must name. A restriction on an AWS managed policy must cover
 * both its copy and this server's own version. The originals of earlier copies are unknown, so a restriction
 * that may name any AWS managed policy covers all of those copies.
 */
function findOtherPolicyVersions({ operator, values }: ConditionTest, place: Place): readonly string[] {
  return values.flatMap((value) => {
    const builtIn = rename(value, { ...place, copies: new Map() });
    const copies = hasPatterns(operator)
      ? findCopiesMatching(value, place)
      : [...place.copies].flatMap(([original, copy]) =>
          original.toLowerCase() === value.toLowerCase() ? copy : [],
        );
    const mayNameAwsPolicy = operator !== 'Null' && !/:\d{12}:/.test(value);
    return [builtIn, ...copies, ...(mayNameAwsPolicy ? place.earlierCopies : [])];
  });
}

/**
 * Returns whether a test may match the copy of an AWS managed policy but not its original, as a pattern for
 * all of the account's own policies does.
 */
function matchesOnlyCopy({ operator, values }: ConditionTest, place: Place): boolean {
  if (!hasPatterns(operator)) return false;
  const earlier = place.earlierCopies.map(
    (copy) => [`arn:aws:iam::aws:policy/${lastPartOf(copy)}`, copy] as const,
  );
  return [...place.copies, ...earlier].some(
    ([original, copy]) =>
      values.some((value) => mayMatch(rename(value, place), copy)) &&
      !values.some((value) => matchesPattern(value, original)),
  );
}

/** Removes the trailing slash from the issuer in an OIDC claim's condition key, as Lockholm does. */
const renameKey = (key: string): string => key.replace(/^([\w-]+\.[^:]+)\/:/, '$1:');

/**
 * Translates a condition's value if it is an ARN, or if its key holds account IDs. A tag or prefix that
 * happens to equal an account ID is unchanged.
 */
const renameValue = (key: string, value: string, place: Place): string =>
  value.startsWith('arn:') || NAMES_ACCOUNT.test(key) ? rename(value, place) : value;

const withoutOtherAccounts = (names: readonly string[], place: Place): string[] =>
  names.filter((name) => {
    if (otherAccountIn(name, place) === undefined) return true;
    place.note('other-account', `${place.subject}: ${name}`);
    return false;
  });

const translateResources: Step = (statement, place) => {
  const element = statement.NotResource === undefined ? 'Resource' : 'NotResource';
  const all = stringsOf(statement[element]);
  if (all.length === 0) return statement;
  const kept = isAllow(statement) && element === 'Resource' ? withoutOtherAccounts(all, place) : all;
  return kept.length === 0 ? undefined : { ...statement, [element]: kept.map((arn) => rename(arn, place)) };
};

/**
 * The steps in order. An Allow that loses all its principals is dropped before its conditions are checked.
 */
const steps: readonly Step[] = [
  withoutUnknownActions,
  translatePrincipals,
  checkConditionKeys,
  translateConditions,
  translateResources,
];

/**
 * Compares IAM policies, so that a migration does not widen access unnoticed. The comparisons are syntactic
 * and conservative: if in doubt, a policy counts as allowing more.
 */
import { matchesPattern } from '../../selectors.ts';
import { digestOf, type PolicyJson } from '../items.ts';
import { mayOverlap } from './conditions.ts';
import { mayMatch } from './names.ts';
import { isAllow, statementsOf, stringsOf } from './translate.ts';

type Statement = ReturnType<typeof statementsOf>[number];

/**
 * Returns whether `pattern` matches every action that the pattern `action` matches. If in doubt, returns
 * false.
 */
const covers = (pattern: string, action: string): boolean =>
  matchesPattern(pattern.toLowerCase(), action.toLowerCase());

/** Returns whether a statement allows an action of this pattern, for some resource and condition. */
export function mayAllow(statement: Statement, action: string): boolean {
  if (!isAllow(statement)) return false;
  return statement.NotAction === undefined
    ? stringsOf(statement.Action).some((each) => mayOverlap(each, action))
    : !stringsOf(statement.NotAction).some((each) => covers(each, action));
}

/** Returns whether the resources of a statement may include this ARN. */
export const mayApplyTo = ({ Resource, NotResource }: Statement, arn: string): boolean =>
  NotResource === undefined
    ? stringsOf(Resource).some((each) => mayMatch(each, arn))
    : !stringsOf(NotResource).some((each) => matchesPattern(each, arn));

/** Returns whether a statement certainly applies to every request for this action and resource. */
export const alwaysApplies = (
  { Action, Resource, Condition }: Statement,
  action: string,
  arn: string,
): boolean =>
  Condition === undefined &&
  stringsOf(Action).some((each) => covers(each, action)) &&
  stringsOf(Resource).some((each) => matchesPattern(each, arn));

const isIn = (all: readonly Statement[]) => (statement: Statement) =>
  all.some((each) => digestOf({ ...each, Sid: undefined }) === digestOf({ ...statement, Sid: undefined }));

/** Returns whether `policy` contains every Deny statement of `other`, unchanged. */
export const hasDeniesOf = (policy: PolicyJson, other: PolicyJson): boolean =>
  statementsOf(other)
    .filter((statement) => !isAllow(statement) && !isNothingLeft(statement))
    .every(isIn(statementsOf(policy)));

/** Whether a statement is the placeholder for an empty identity policy, which denies no action. */
const isNothingLeft = ({ NotAction }: Statement): boolean => stringsOf(NotAction).includes('*');

/** Returns whether `policy` certainly has every Deny of `other`, and allows nothing that `other` does not. */
export function allowsNoMore(policy: PolicyJson, other: PolicyJson): boolean {
  const [ours, theirs] = [statementsOf(policy), statementsOf(other)];
  const scopeOf = ({ Sid: _, Action: __, ...rest }: Statement) => digestOf(rest);
  const everywhere = scopeOf({ Effect: 'Allow', Resource: '*' });
  const isCovered = (statement: Statement): boolean => {
    const patterns = theirs
      .filter((each) => [everywhere, scopeOf(statement)].includes(scopeOf(each)))
      .flatMap(({ Action }) => stringsOf(Action));
    const actions = stringsOf(statement.Action);
    return actions.length > 0 && actions.every((action) => patterns.some((each) => covers(each, action)));
  };
  return (
    ours.filter(isAllow).every((statement) => isIn(theirs)(statement) || isCovered(statement)) &&
    hasDeniesOf(policy, other)
  );
}

/** Parses the statements of a policy on AWS, and rewrites them as they apply to external principals. */
import { BudgetExceeded, StepBudget } from '@lockholm/base/scheduling/step-budget';
import { isObject } from '@lockholm/base/text/json';
import { compileActions } from '@lockholm/policy/compile';
import { type Condition, PolicyError, readPolicy, type Statement } from '@lockholm/policy/document';
import { admitsOnlyFixed, exemptsOnlyFixed } from '@lockholm/policy/public';
import type { Scope } from './scope.ts';

/**
 * Parses a statement, or returns undefined if that fails. An Allow is applied to every resource, because some
 * services do not require a Resource element.
 */
export function readStatement(given: unknown): Statement | undefined {
  // Drop a Deny with NotPrincipal, because AWS may exempt more callers from it than we would.
  if (!isObject(given) || (given.Effect === 'Deny' && 'NotPrincipal' in given)) return undefined;
  const { Resource: _, NotResource: __, ...rest } = given;
  const statement = given.Effect === 'Allow' ? { ...rest, Resource: '*' } : given;
  try {
    return readPolicy(
      { Statement: { ...statement, Principal: renameCloudFront(given.Principal) } },
      'resource',
    ).statements[0];
  } catch (error) {
    if (error instanceof PolicyError) return undefined;
    throw error;
  }
}

export const CLOUDFRONT = 'cloudfront.amazonaws.com';

/**
 * Replaces CloudFront origin access identities with the CloudFront service principal. Their ARNs have no
 * account, so the policy parser would reject them.
 */
function renameCloudFront(value: unknown): unknown {
  if (!isObject(value)) return value;
  const isIdentity = (arn: unknown) => typeof arn === 'string' && /^arn:[\w-]+:iam::cloudfront:/.test(arn);
  const names = [value.AWS].flat();
  if (!names.some(isIdentity)) return value;
  return {
    ...value,
    AWS: names.filter((arn) => !isIdentity(arn)),
    Service: [value.Service ?? [], CLOUDFRONT].flat(),
  };
}

export function coversAny({ action }: Pick<Statement, 'action'>, actions: readonly string[]): boolean {
  const covers = compileActions(action);
  const budget = new StepBudget();
  try {
    return actions.some((each) => covers(each.toLowerCase(), budget));
  } catch (error) {
    if (error instanceof BudgetExceeded) return true;
    throw error;
  }
}

export const CALLER_ACCOUNT = /^(?:aws:principal|kms:caller)account$/i;
export const NAMES_ACCOUNT =
  /^(?:aws:principal(?:account|arn)|kms:calleraccount|aws:source(?:account|owner|arn))$/i;
const NAMES_ORGANIZATION = /^aws:(?:principal|source)org(?:id|paths)$/i;

/**
 * Rewrites each condition that compares the caller's account or organization with the resource's, so that it
 * names that account or organization. A policy can have either of the two as the key, and the other as a
 * variable.
 */
export function resolveOwner({ account }: Scope, statements: readonly Statement[]): readonly Statement[] {
  const owners = [
    { suffix: 'account', id: account.id, callerKeys: NAMES_ACCOUNT },
    { suffix: 'orgid', id: account.organization, callerKeys: NAMES_ORGANIZATION },
  ];
  const resolve = (condition: Condition): Condition => {
    const { key, values } = condition;
    for (const { suffix, id, callerKeys } of owners) {
      if (id === undefined) continue;
      const [ofCaller, ofResource] = [`aws:principal${suffix}`, `aws:resource${suffix}`];
      if (key.toLowerCase() === ofResource && values.join().toLowerCase() === `\${${ofCaller}}`)
        return { ...condition, key: ofCaller, values: [id] };
      if (!callerKeys.test(key)) continue;
      const variable = `\${${ofResource}}`;
      const substitute = (value: string) =>
        value.toLowerCase().startsWith(variable) ? id + value.slice(variable.length) : value;
      return { ...condition, values: values.map(substitute) };
    }
    return condition;
  };
  return statements.map((each) => ({ ...each, conditions: each.conditions.map(resolve) }));
}

/**
 * Returns the statements as they apply to callers outside the report, if the report covers a whole
 * organization. No such caller is a member. So a statement that requires membership never applies, and a
 * condition that exempts only members always holds.
 */
export function forOutsiders(
  { account: { organization } }: Scope,
  statements: readonly Statement[],
): readonly Statement[] {
  if (organization === undefined) return statements;
  const isOnlyMembers = (test: (condition: Condition) => boolean) => (condition: Condition) =>
    NAMES_ORGANIZATION.test(condition.key) &&
    condition.values.every((value) => value === organization || value.startsWith(`${organization}/`)) &&
    test(condition);
  const admitsOnlyMembers = isOnlyMembers(admitsOnlyFixed);
  const exemptsOnlyMembers = isOnlyMembers(exemptsOnlyFixed);
  return statements
    .filter(({ conditions }) => !conditions.some(admitsOnlyMembers))
    .map((each) => ({ ...each, conditions: each.conditions.filter((one) => !exemptsOnlyMembers(one)) }));
}

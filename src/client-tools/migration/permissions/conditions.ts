/**
 * Finds the policy condition keys that behave differently in Lockholm than at the source of a migration, and
 * proposes replacement conditions.
 */

import { conditionKeyGaps } from '../../../policy/condition-key-gaps.ts';
import { matchesPattern } from '../../selectors.ts';
import type { Translation } from './names.ts';

/** Marks the places in a proposed policy that the user must edit. */
export const PLACEHOLDER = 'REPLACE_ME';

const SERVICES = [
  'cloudhsm',
  'cloudtrail',
  'ebs',
  'ec2',
  'iam',
  'kms',
  'lockholm',
  's3',
  'sts',
  'tag',
  'xks',
];

/** Returns whether a pattern of actions may match an action of a service that this server has. */
export const isOwnAction = (action: string): boolean =>
  SERVICES.some((service) => mayOverlap(`${service}:*`, action));

export interface Difference {
  readonly reason: string;
  /** Whether Lockholm supplies a value for the key, so that a statement that uses it is still meaningful. */
  readonly hasValue: boolean;
}

const differences = new Map<string, Difference>([
  ['aws:sourceip', { hasValue: true, reason: 'Clients may reach this server from other addresses.' }],
  ['aws:userid', { hasValue: true, reason: 'Users and roles get new unique ids.' }],
  ['s3:versionid', { hasValue: true, reason: 'Versions get new ids.' }],
  ['kms:keyorigin', { hasValue: true, reason: 'A key can have another origin here.' }],
  ['aws:multifactorauthpresent', { hasValue: false, reason: 'There is no MFA.' }],
]);

/** Returns whether two action patterns may match the same action. If in doubt, returns true. */
export function mayOverlap(first: string, second: string): boolean {
  const [a = '', b = ''] = [first, second].map((pattern) => pattern.toLowerCase());
  const [aStart = '', bStart = ''] = [a, b].map((pattern) => pattern.split(/[*?]/, 1)[0]);
  return (
    a === b || (aStart !== a && bStart.startsWith(aStart)) || (bStart !== b && aStart.startsWith(bStart))
  );
}

/**
 * Returns how a condition key differs in Lockholm for these patterns of actions, or undefined if it does not.
 */
export function findDifference(key: string, actions: readonly string[]): Difference | undefined {
  const name = key.toLowerCase();
  if (/^(?:jwt:|ldap:|svc:|aws:groups$)/.test(name))
    return { hasValue: false, reason: 'Only MinIO has this condition key.' };
  if (name.includes('tag/aws:')) return { hasValue: false, reason: 'Tags that AWS sets are not copied.' };
  const gap = conditionKeyGaps.find(
    (each) =>
      each.keys.some((pattern) => matchesPattern(pattern.toLowerCase(), name)) &&
      each.actions.some((pattern) => actions.some((action) => mayOverlap(pattern, action))) &&
      // If Lockholm lacks the key only for individual actions, report a difference only if the statement
      // names one of those actions. A wildcard also covers other actions, for which the statement keeps its
      // meaning.
      (each.actions.some((pattern) => pattern.endsWith('*')) ||
        actions.some((action) => each.actions.some((one) => one.toLowerCase() === action.toLowerCase()))),
  );
  return gap ? { hasValue: false, reason: gap.reason } : differences.get(name);
}

/** One test in the `Condition` of a statement. */
export interface ConditionTest {
  readonly operator: string;
  readonly key: string;
  readonly values: readonly string[];
}

/**
 * Proposes a replacement for a test whose key behaves differently in Lockholm. The result still uses the
 * source's ARNs and account ids, and has a placeholder where the user must supply a value.
 */
export function proposeTest(test: ConditionTest, difference: Difference, source: Translation): ConditionTest {
  const { operator, key, values } = test;
  const isComparison = /^String(?:Not)?(?:Equals|Like)(?:IfExists)?$/.test(operator);
  const isNegated = operator.includes('Not');
  if (isComparison && /^aws:userid$/i.test(key)) {
    // Replace unique IDs with ARNs. The ID for all sessions of a role is `AROA…:*`, and the root user's ID is
    // the account number.
    const arns = values.map((id) =>
      id === source.fromAccount ? `arn:aws:iam::${id}:root` : source.uniqueIds.get(id.replace(/:?\*$/, '')),
    );
    return {
      operator: isNegated ? 'ArnNotEquals' : 'ArnEquals',
      key: 'aws:PrincipalArn',
      values: arns.map((arn, i) => arn ?? `${PLACEHOLDER} with the ARN for ${values[i]}`),
    };
  }
  if (difference.hasValue) return test;
  if (isComparison && isNegated && /^aws:PrincipalOrgID$/i.test(key))
    return {
      operator,
      key: 'aws:PrincipalAccount',
      values: [source.fromAccount ?? source.toAccount, ...source.keptAccounts],
    };
  if (isComparison && /^aws:SourceVpce?$/i.test(key))
    return {
      operator: isNegated ? 'NotIpAddress' : 'IpAddress',
      key: 'aws:SourceIp',
      values: values.map((id) => `${PLACEHOLDER} with the address range for ${id}`),
    };
  return { operator, key: `${PLACEHOLDER} ${key}`, values };
}

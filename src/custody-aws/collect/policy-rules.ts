/**
 * Turns a policy into the rules that apply to the principal of one opening. permissions.ts compares these
 * rules with those of a baseline.
 */
import { isObject } from '@lockholm/base/text/json';
import type { Condition, Statement, Values } from '@lockholm/policy/document';
import { namesEverybody } from '@lockholm/policy/public';
import { accountIn, type Opening } from './openings.ts';
import { ALLOW_ALL, equalTo, oneOf, type Rule } from './permissions.ts';
import { CALLER_ACCOUNT, forOutsiders, readStatement, resolveOwner } from './policy-statements.ts';
import type { Scope } from './scope.ts';

/** Selects the statements of a policy that concern the principal of one opening. */
export interface Party {
  /**
   * Whether a name in a Principal element stands for the principal. It is absent for a group whose members
   * are unknown, such as everybody or an organization.
   */
  readonly hasName?: (name: string) => boolean;
  /** Set if a service makes the calls on behalf of this account. */
  readonly sourceAccount?: string;
  /** Whether an Allow for everybody may apply to the principal. */
  readonly isAdmittedBy?: (statement: Statement) => boolean;
  /** Set if the opening stands for the Allows that could not be parsed. */
  readonly isUnparsed?: true;
}

/** Returns a function that adds to an opening what the policy permits the party. */
export type Permit = (party: Party) => (opening: Opening) => Opening;

/**
 * Returns the rules of a policy for one party, whatever their actions. A statement that cannot be parsed
 * becomes a rule that only the same statement covers.
 */
export function rulesFor(scope: Scope, given: readonly unknown[], party: Party): readonly Rule[] {
  return given.flatMap((each): readonly Rule[] => {
    const parsed = readStatement(each);
    if (parsed && isObject(each)) {
      const resource = {
        not: 'NotResource' in each,
        values: [each.NotResource ?? each.Resource ?? '*'].flat().map(String),
      };
      return forOutsiders(scope, resolveOwner(scope, [parsed])).flatMap((statement) => {
        const principal = principalsFor(scope, statement, party);
        if (!principal || isForOtherSources(statement, party)) return [];
        const conditions = statement.conditions.flatMap((one) => dropOwnExemptions(scope, one));
        return { ...statement, principal, resource, conditions };
      });
    }
    const effect = isObject(each) && each.Effect === 'Deny' ? 'Deny' : 'Allow';
    const conditions = [equalTo('statement', JSON.stringify(each ?? null))];
    return effect === 'Deny' || party.isUnparsed ? [{ ...ALLOW_ALL, effect, conditions }] : [];
  });
}

/** Returns the principals of a statement that concern the party, or undefined if there are none. */
function principalsFor(
  scope: Scope,
  statement: Statement,
  { hasName, isAdmittedBy }: Party,
): Values | undefined {
  const names = statement.principal?.values.map(({ name }) => name) ?? [];
  if (namesEverybody(statement) && (statement.effect === 'Deny' || isAdmittedBy?.(statement)))
    return statement.principal?.not ? { not: true, values: names.map(principalPattern) } : oneOf('*');
  // Any external principal that a Deny names may be a member of a group.
  const isDeniedOutsider = (name: string) =>
    statement.effect === 'Deny' && !scope.isOwn(accountIn(name) ?? '');
  const named = statement.principal?.not ? [] : names.filter(hasName ?? isDeniedOutsider);
  return named.length > 0 ? oneOf(...named.map(principalPattern)) : undefined;
}

/** Whether the conditions certainly limit the statement to source accounts other than the party's. */
function isForOtherSources({ conditions }: Statement, { sourceAccount }: Party): boolean {
  const sources = conditions.filter(({ key }) => /^aws:source(?:account|owner|arn)$/i.test(key));
  const isNamed = sources.some(({ values }) => values.some((value) => accountIn(value) === sourceAccount));
  if (sourceAccount === undefined || isNamed) return false;
  return sources.some(
    ({ operator, values }) =>
      /^(?:String|Arn)(?:Equals|Like)$/.test(operator) &&
      values.every((value) => soleAccountOf(operator, value)),
  );
}

/**
 * Removes the values that name only own accounts from a negated condition on the principal, because no
 * external principal matches them. If no value remains, the condition always holds, and is removed too.
 */
function dropOwnExemptions(scope: Scope, condition: Condition): readonly Condition[] {
  const { operator, key } = condition;
  const isOnPrincipal = CALLER_ACCOUNT.test(key) || key.toLowerCase() === 'aws:principalarn';
  if (!isOnPrincipal || !/^(?:String|Arn)Not(?:Equals|Like)(?:IfExists)?$/.test(operator)) return [condition];
  const values = condition.values.filter((value) => !scope.isOwn(soleAccountOf(operator, value) ?? ''));
  return values.length > 0 ? [{ ...condition, values }] : [];
}

/**
 * Returns the only account that a value of a condition can match, or undefined if that is uncertain. ARN
 * operators match each part of an ARN separately. With string operators, a wildcard before the account can
 * span colons, and so match another account.
 */
function soleAccountOf(operator: string, value: string): string | undefined {
  if (value.includes('${')) return undefined;
  return accountIn(operator.startsWith('Arn') ? value : value.replace(/[*?].*/s, '*'));
}

/** Returns the pattern for a principal. An account stands for all its principals. */
function principalPattern(name: string): string {
  const account = /^(?:arn:[^:]*:iam::)?(\d{12})(?::root)?$/.exec(name)?.[1];
  return account ? `arn:*::${account}:*` : name;
}

/**
 * Detects role trust policies that let anyone with a token from a shared issuer, such as GitHub Actions,
 * assume the role. A safe policy has a condition on a claim that identifies one customer of the issuer.
 */
import { type Condition, parsePolicy, type Statement } from './document.ts';
import { lowerCase } from './pattern.ts';

/**
 * The claims that identify a customer of an issuer. The audience is not such a claim, because a client can
 * request any audience.
 */
const IDENTIFYING =
  /:(?:sub|email|groups|roles|hd|job_workflow_ref|repository|repository_id|repository_owner|repository_owner_id|project_path|namespace_id)$/;

/**
 * Whether a condition admits only certain customers of an issuer. For example, `*@example.com` does, but
 * `repo:*` admits all customers.
 */
export const limitsClaim = (condition: Condition): boolean =>
  IDENTIFYING.test(lowerCase(condition.key)) && limitsValues(condition);

/** Whether a condition holds only if its key is present, and has one of certain values. */
export const limitsValues = ({ operator, values }: Condition): boolean =>
  /^(?:ForAnyValue:)?String(?:Equals|Like|EqualsIgnoreCase)$/.test(operator) && values.every(namesCustomer);

/**
 * Whether a pattern matches only one customer. A wildcard must leave the customer's name complete, because
 * anyone can register `acme-evil` to match `repo:acme*`.
 */
const namesCustomer = (pattern: string): boolean =>
  !/[*?$]/.test(pattern) ||
  /^\*@[\w.-]+$/.test(pattern) ||
  /^[\w.@-]+[/:]/.test(pattern.replace(/^\w+:/, ''));

/**
 * Whether a statement's actions only set session tags or a source identity. They let nobody assume a role, so
 * trust policies often allow them without conditions.
 */
export const setsOnlyAttributes = ({ not, values }: Statement['action']): boolean =>
  !not && values.every((name) => /^sts:(?:TagSession|SetSourceIdentity)$/i.test(name));

/**
 * Whether some Allow statement accepts a token without a condition on any claim that identifies its bearer.
 * Throws PolicyError if the policy is invalid.
 */
export const isOpenTrust = (policy: string): boolean =>
  parsePolicy(policy, 'trust').statements.some(
    ({ effect, action, principal, conditions }) =>
      effect === 'Allow' &&
      !setsOnlyAttributes(action) &&
      (principal?.not || principal?.values.some(({ kind, name }) => kind === 'Federated' || name === '*')) &&
      !conditions.some(limitsClaim),
  );

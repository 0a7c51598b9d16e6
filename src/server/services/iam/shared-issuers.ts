/**
 * GitHub Actions issues tokens to all of its customers, for any audience. A role that trusts it must
 * therefore name a repository (IAM user guide, "Identity-provider controls for shared OIDC providers").
 */

import type { Condition, Statement } from '../../../policy/document.ts';
import { malformedPolicy } from '../../platform/auth/directory/errors.ts';

const GITHUB = 'token.actions.githubusercontent.com';
const KEYS = [`${GITHUB}:sub`, `${GITHUB}:job_workflow_ref`];
/** Every token of GitHub Actions has both claims, so a set operator does not weaken the comparison. */
const COMPARISON = /^(?:For(?:AnyValue|AllValues):)?String(?:Equals|Like|EqualsIgnoreCase)$/;

/** Throws MalformedPolicyDocument if a statement of a new trust policy allows every repository on GitHub. */
export function requireLimitedTrust({ effect, principal, conditions }: Statement): void {
  const github = principal?.values.find(
    ({ kind, name }) => kind === 'Federated' && name.toLowerCase().endsWith(`:oidc-provider/${GITHUB}`),
  );
  if (effect === 'Deny' || github === undefined || conditions.some(isLimit)) return;
  throw malformedPolicy(
    `Trust policy with trusted principal ${github.name} must evaluate, using StringEquals, StringLike or ` +
      `StringEqualsIgnoreCase, ${KEYS.join(' or ')} which is not scoped to all.`,
  );
}

const isLimit = ({ operator, key, values }: Condition): boolean =>
  COMPARISON.test(operator) &&
  KEYS.includes(key.toLowerCase()) &&
  values.every((value) => /[^*?]/.test(value));

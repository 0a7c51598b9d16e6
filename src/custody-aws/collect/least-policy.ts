/** Builds the least-privilege IAM policy that allows every call of the custody report on AWS (calls.ts). */
import { type CallName, callRow, calls } from './calls.ts';

const LIST_FUNCTIONS = 'lambda:ListFunctions';
const DESCRIBE_CLUSTERS = 'cloudhsm:DescribeClusters';

export const policyWarning =
  `${LIST_FUNCTIONS} reveals the environment variables of functions, and ${DESCRIBE_CLUSTERS} the first ` +
  'password of a cluster that is not activated yet. Lockholm discards both, but anybody with this policy can read ' +
  'them. If you remove these actions, the affected answers become "Not known".';

/** Returns a policy document. It allows no call that returns stored content or uses a key. */
export function leastPolicy(): object {
  const actions = (Object.keys(calls) as CallName[]).map((name) => callRow(name).action ?? name).sort();
  const allow = (Sid: string, Action: readonly string[]) => ({ Sid, Effect: 'Allow', Action, Resource: '*' });
  return {
    Version: '2012-10-17',
    Statement: [
      allow(
        'ReadsSettings',
        actions.filter((action) => action !== LIST_FUNCTIONS && action !== DESCRIBE_CLUSTERS),
      ),
      allow('AlsoRevealsEnvironmentVariables', [LIST_FUNCTIONS]),
      allow('AlsoRevealsFirstPasswordsOfClusters', [DESCRIBE_CLUSTERS]),
    ],
  };
}

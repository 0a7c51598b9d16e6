import { secretsTagCommand } from '@lockholm/base/aws/secrets-tag';
import { callOperator } from '../../../client/operator-client.ts';

/**
 * Records for the custody report that an HSM cluster's unlock code was saved on the server's machine. The
 * call uses the server's Unix socket, so it succeeds only on that machine. Returns advice and never rejects,
 * because the code is already in effect.
 */
export const recordSavedCode = (data: string, clusterId: string): Promise<string> =>
  callOperator(data, 'RecordSavedSecrets', { ClusterId: clusterId }).then(
    () =>
      'The file is on the server’s machine, and the custody report counts it. After you have moved and erased it:\n' +
      `  ${secretsTagCommand(clusterId, 'elsewhere')}`,
    () =>
      'If this machine runs the server, record that for the custody report (Value=hsms if it runs only the HSMs):\n' +
      `  ${secretsTagCommand(clusterId, 'server')}`,
  );

/**
 * Records that the recovery folder's copy of a cluster's secrets is outdated, so that `lockholm status` fails
 * until it is updated. Does nothing on a machine other than the server's, and never rejects.
 */
export async function recordOutdatedSecrets(data: string, clusterId: string): Promise<void> {
  await callOperator(data, 'RecordSavedSecrets', { ClusterId: clusterId, NotSaved: true }).catch(
    () => undefined,
  );
}

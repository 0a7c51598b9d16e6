import { secretsTagCommand } from '../../../base/aws/secrets-tag.ts';
import { callOperator } from '../../operator-client.ts';

/**
 * Reports a saved unlock code to the cluster's server, whose socket can be reached only from its own machine.
 * Returns advice instead of rejecting, because the code is already in effect.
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

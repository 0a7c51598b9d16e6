/** Backs up an HSM cluster after its unlock code was replaced, because earlier backups need the old code. */

import { commandLine } from '../../../client/command-line.ts';
import { callOperator } from '../../../client/operator-client.ts';

export interface NewBackup {
  /** The ID of the new backup. It is absent if the backup failed. */
  readonly 'hsm-backup-id'?: string;
  readonly text: string;
}

const OLD_CODE =
  'The new code does not open earlier backups of the cluster, or the cluster’s keys in earlier backups of the\n' +
  'server. Keep the OLD code as long as you keep them. If it leaked, delete them: anyone with that code can open them.';

/**
 * Asks the server for a backup that the new unlock code decrypts. A failure is returned as advice, because
 * the code is already replaced and a tenant may have no access to the operator's socket.
 */
export async function backUpUnderNewCode(data: string, clusterId: string): Promise<NewBackup> {
  const made = await callOperator(data, 'BackUpHsmClusters', {
    ClusterId: clusterId,
  }).catch(() => undefined);
  const [cluster] = made?.HsmClusters ?? [];
  const id = cluster?.Problem === undefined ? cluster?.HsmBackupId : undefined;
  if (id === undefined)
    return {
      text:
        'NO backup opens with the new code yet. Make one on the machine of the server:\n' +
        `  lockholm hsm backup --cluster-id ${clusterId}\n${OLD_CODE}`,
    };
  return {
    'hsm-backup-id': id,
    text: `${id} was made, which opens with the new code. Back up the server too: ${commandLine({ data }, 'backup', 'create', 'FOLDER')}\n${OLD_CODE}`,
  };
}

/**
 * `lockholm key-store drill`: a restore drill. It checks that the user's secrets decrypt the newest backup of
 * a key store's HSM cluster, and that no key is newer than the backup. It changes nothing.
 */

import type { Command } from 'commander';
import { ApiClient } from '../../client/api-client.ts';
import { addTaskOptions } from '../../client/task.ts';
import { describeCluster, deviceOf } from '../../hsm-client/cluster.ts';
import { defaultSecretsFolder } from '../../hsm-client/recovery-key.ts';
import { Failure } from '../../terminal/failure.ts';
import { print, printJson } from '../../terminal/output.ts';
import { keysText, openNewestBackup } from './newest-backup.ts';
import { addBackupOptions, clusterNamed } from './restore.ts';
import { readClusterSecrets } from './secrets.ts';

const HEADER_ONLY =
  "The operator's machine holds these HSMs, so only the header of the backup was opened. That does not reveal a key that the HSMs themselves lack, such as after a restore from an older backup.";

export function registerDrill(keyStore: Command): void {
  const command = keyStore
    .command('drill')
    .argument('<name>', 'the name of the key store, or a cluster ID')
    .summary('Run a restore drill for a key store')
    .description(
      'Run a restore drill for a key store. This checks that your secrets can decrypt the newest backup, and that no key is newer than the backup. If it can read the whole backup, it also looks for each key there. The HSMs are not affected.',
    );
  addTaskOptions(addBackupOptions(command)).action(async (name, options) => {
    const api = await ApiClient.open(options);
    const clusterId = await clusterNamed(api, name);
    const secrets = await readClusterSecrets(
      options.secrets ?? defaultSecretsFolder(),
      clusterId,
      options.user,
    );
    const backup = await openNewestBackup(api, clusterId, secrets, options.from);
    const { id, source, blob, keys, missingKeys } = backup;
    const device = deviceOf(await describeCluster(api, clusterId));
    const text = `The secrets open ${clusterId} in ${source}. ${keysText(backup, device)}`;
    if (options.json)
      printJson({ ClusterId: clusterId, BackupId: id, KeyIds: keys, MissingKeyIds: missingKeys });
    if (missingKeys.length > 0)
      throw new Failure(
        `${text}\nTo create a newer backup, the operator runs: lockholm hsm backup --cluster-id ${clusterId}`,
      );
    if (!options.json) print(blob === undefined ? `${text}\n${HEADER_ONLY}` : text);
  });
}

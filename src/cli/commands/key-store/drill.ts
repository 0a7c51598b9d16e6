/**
 * `lockholm key-store drill`: a restore drill. It checks that the user's secrets decrypt the backup from
 * which a key store's HSM cluster would be restored, and that this backup and the HSMs have every KMS key of
 * the store. It changes nothing.
 */

import * as model from '@lockholm/base/aws/shapes/lockholm';
import type { Command } from 'commander';
import { ApiClient } from '../../client/api-client.ts';
import { commandLine } from '../../client/command-line.ts';
import { addTaskOptions } from '../../client/task.ts';
import { keysText, pendingText, unreadText } from '../../hsm-client/backup-report.ts';
import { describeCluster, deviceOf } from '../../hsm-client/cluster-description.ts';
import { EXIT_INCOMPLETE, Failure } from '../../terminal/failure.ts';
import type { OptionsOf } from '../../terminal/options.ts';
import { print, printJson } from '../../terminal/output.ts';
import { parsePath } from '../../terminal/path-argument.ts';
import { addLocationOptions } from './machine-options.ts';
import { lackText, requireNoRelatedKeys, revertedText } from './missing-keys.ts';
import { openBackup } from './open-backup.ts';
import { USER_HELP } from './options.ts';
import { findClusterSecrets, SECRETS_HELP } from './secrets.ts';
import { clusterNamed } from './store.ts';

const defineDrill = (keyStore: Command) =>
  addTaskOptions(
    addLocationOptions(
      keyStore
        .command('drill')
        .argument('<name>', 'the name of the key store, or a cluster ID')
        .summary('Run a restore drill for a key store')
        .description(
          'Run a restore drill for a key store. This checks that your secrets open the backup that a restore would use, and that this backup and the HSMs have every KMS key of the store. The exit code is 3 if the backup cannot be checked, or if a better backup cannot be read. The HSMs are not affected.',
        )
        .option('--secrets <path>', SECRETS_HELP, parsePath),
    )
      .option('--user <name>', USER_HELP)
      .option('--from <folder>', 'use the backups in this folder instead of the server’s', parsePath),
  );

export function registerDrill(keyStore: Command): void {
  defineDrill(keyStore).action(drill);
}

async function drill(name: string, options: OptionsOf<typeof defineDrill>): Promise<void> {
  const api = await ApiClient.open(options);
  const clusterId = await clusterNamed(api, name);
  const report = await api.call(model, 'GetHsmImage', { ClusterId: clusterId });
  await requireNoRelatedKeys(api, clusterId, report);
  const secrets = await findClusterSecrets(api, clusterId, name, options);
  const backup = await openBackup(api, clusterId, report, secrets, options.from);
  const { id, source, keys, missingKeys, isPartial } = backup;
  const { HsmMissingKeyIds, Problem } = report;
  const unread = options.from === undefined ? report.UnreadBackupId : undefined;
  const device = deviceOf(await describeCluster(api, clusterId));
  const comparison = [
    keysText(backup, device),
    pendingText('That backup is not known to have', backup.missingPendingKeys),
    pendingText('The HSMs lack', report.PendingDeletion?.HsmMissingKeyIds),
  ].join('');
  const lines = [
    `The secrets open ${clusterId} in ${source}. ${comparison}`,
    ...(Problem !== undefined && device === undefined && options.from === undefined ? [Problem] : []),
  ];
  if (options.json)
    printJson({
      ClusterId: clusterId,
      BackupId: id,
      KeyIds: keys,
      MissingKeyIds: missingKeys,
      HsmMissingKeyIds,
      UnreadBackupId: unread,
    });
  if (HsmMissingKeyIds.length > 0) {
    const next = `To restore them: ${commandLine(api.target, 'key-store', 'restore', name)}`;
    throw new Failure([...lines, lackText(clusterId, HsmMissingKeyIds), next].join('\n'));
  }
  if (report.RevertedHsmIds !== undefined)
    throw new Failure([...lines, revertedText(api, clusterId, report.RevertedHsmIds)].join('\n'));
  const renew = `To create a newer backup, the operator runs: lockholm hsm backup --cluster-id ${clusterId}`;
  if (missingKeys?.length) throw new Failure([...lines, renew].join('\n'));
  if (missingKeys === undefined) {
    process.exitCode = EXIT_INCOMPLETE;
    if (!isPartial) lines.push(renew);
  }
  if (unread !== undefined) {
    process.exitCode = EXIT_INCOMPLETE;
    lines.push(`${unreadText(unread)} ${renew}`);
  }
  if (!options.json) print(lines.join('\n'));
}

/** `lockholm hsm backup`: has the server back up its unlocked HSM clusters now. */

import type { ShownSavedCluster } from '@lockholm/cloudhsm/operator/saved-clusters';
import { HSM_CLUSTER_ID } from '@lockholm/settings/hsm-variables';
import { type Command, Option } from 'commander';
import { callOperator } from '../../client/operator-client.ts';
import { type Answer, setAnswerAction } from '../../hsm-client/answer.ts';
import { addServerOptions } from '../../program/program.ts';
import { Failure } from '../../terminal/failure.ts';
import type { OptionsOf } from '../../terminal/options.ts';

const defineCommand = (hsm: Command) =>
  addServerOptions(
    hsm
      .command('backup')
      .summary('Back up unlocked clusters now')
      .description(
        'Back up unlocked clusters now. The backups are written to the data folder of the running server.',
      )
      .addOption(
        new Option('--cluster-id <id>', 'back up only this cluster (default: all)').env(HSM_CLUSTER_ID),
      ),
  );

type Options = OptionsOf<typeof defineCommand>;

/**
 * Registers the command, which calls the server instead of an HSM. The server stores the backups, but cannot
 * decrypt the backups of clusters in manual unlock mode.
 */
export function registerBackup(hsm: Command): void {
  setAnswerAction(defineCommand(hsm), backUp);
}

async function backUp({ data, clusterId }: Options): Promise<Answer> {
  const input = clusterId === undefined ? {} : { ClusterId: clusterId };
  const { HsmClusters: clusters } = await callOperator(data, 'BackUpHsmClusters', input);
  const lines = clusters.map(lineOf);
  if (clusters.some(({ Problem: problem }) => problem !== undefined)) throw new Failure(lines.join('\n'));
  return { data: { clusters }, text: lines.length === 0 ? 'There is no HSM cluster.' : lines.join('\n') };
}

function lineOf({
  ClusterId: id,
  Problem: problem,
  HsmBackupId: backup,
  Device: device,
}: ShownSavedCluster): string {
  if (problem !== undefined) return `${id} made NO backup: ${problem}`;
  if (backup === undefined) return `${id}: not active yet, so there is nothing to back up`;
  return `${id}: ${backup}${device === undefined ? '' : `, WITHOUT its keys, which are only in the hardware HSM ${device}`}`;
}

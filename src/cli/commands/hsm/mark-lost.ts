/**
 * `lockholm hsm mark-lost`: removes an HSM from its cluster without a final backup. This file also has the
 * steps that mark all HSMs of a tenant's machine as lost. See docs/internals/design.md#lost-hsms.
 */

import * as model from '@lockholm/base/aws/shapes/lockholm';
import { isDeadHsm } from '@lockholm/base/aws/usability';
import type { Command } from 'commander';
import { ApiClient, ApiFailure } from '../../client/api-client.ts';
import { commandLine } from '../../client/command-line.ts';
import { addTaskOptions, type TaskOptions } from '../../client/task.ts';
import {
  comparisonIn,
  hasCompleteHsm,
  keysText,
  pendingText,
  sourceText,
} from '../../hsm-client/backup-report.ts';
import { awaitCluster, describeCluster, listClusters } from '../../hsm-client/cluster-description.ts';
import { confirm } from '../../terminal/confirm.ts';
import { EXIT_INCOMPLETE, Failure } from '../../terminal/failure.ts';
import type { OptionsOf } from '../../terminal/options.ts';
import { print, printJson } from '../../terminal/output.ts';
import { recordChange } from '../../terminal/partial-changes.ts';

const UNKNOWN = 'The custody report counts it as still having the keys, and its last exports as unknown.';

const defineMarkLost = (hsm: Command) =>
  addTaskOptions(
    hsm
      .command('mark-lost')
      .argument('<hsm-id>', 'the HSM ID (hsm-...)')
      .summary('Mark an HSM as lost, and remove it without a final backup')
      .description(
        'Mark an HSM as lost, and remove it without a final backup. Use this command for an HSM that is permanently lost or cannot be unlocked.',
      )
      .option('--erase', 'also erase the HSM’s files; exits with code 3 if its machine is unreachable')
      .option('--yes', 'do not ask for confirmation'),
  );

type Options = OptionsOf<typeof defineMarkLost>;

export function registerMarkLost(hsm: Command): void {
  defineMarkLost(hsm).action(markHsmLost);
}

async function markHsmLost(HsmId: string, options: Options): Promise<void> {
  const api = await ApiClient.open(options);
  const clusters = await listClusters(api);
  const ClusterId = clusters.find(({ Hsms }) => Hsms?.some((hsm) => hsm.HsmId === HsmId))?.ClusterId;
  if (ClusterId === undefined)
    throw new Failure(`No cluster in ${api.region} has the HSM ${HsmId} any more.`);
  const effects = [
    options.erase ? `This ERASES ${HsmId} without a last backup.` : `This marks ${HsmId} as lost. ${UNKNOWN}`,
    await lossText(api, ClusterId, [HsmId]),
  ];
  await confirm(effects, 'Mark it as lost?', options.yes);
  const input = { ClusterId, HsmId, ...(options.erase && { Erase: true }) };
  const { IsErasing } = await api.call(model, 'MarkHsmLost', input);
  if (IsErasing) await awaitErasure(api, ClusterId, HsmId);
  const isIncomplete = options.erase === true && !IsErasing;
  if (isIncomplete) process.exitCode = EXIT_INCOMPLETE;
  if (options.json) return printJson({ ClusterId, HsmId, IsErased: IsErasing });
  if (isIncomplete)
    print(`${HsmId} was NOT erased, because its machine is unreachable. Destroy its files on that machine.`);
  const outcome = IsErasing ? 'is erased and deleted' : 'was marked as lost';
  print(
    `${HsmId} ${outcome}. If you want to replace it:\n  ${commandLine(options, 'key-store', 'restore', ClusterId)}`,
  );
}

/** Waits until the cluster no longer lists the HSM, which a background job of the server erases. */
async function awaitErasure(api: ApiClient, clusterId: string, hsmId: string): Promise<void> {
  recordChange(`The HSM ${hsmId}`, 'is being deleted, and may not be erased yet.');
  await awaitCluster(api, clusterId, ({ Hsms = [] }) => Hsms.every(({ HsmId }) => HsmId !== hsmId));
}

/** Describes what a cluster loses if the HSMs in `lost` are removed. */
export async function lossText(api: ApiClient, ClusterId: string, lost: readonly string[]): Promise<string> {
  const { Hsms = [], State } = await describeCluster(api, ClusterId);
  if (State !== 'ACTIVE' && State !== 'DEGRADED') return `${ClusterId} has no keys yet.`;
  const left = Hsms.filter(
    ({ HsmId = '', State, StateCode }) =>
      !lost.includes(HsmId) && (State === 'ACTIVE' || State === 'DEGRADED') && !isDeadHsm(StateCode),
  );
  // A damaged backup must not prevent the erasure of an HSM.
  const found = await api.call(model, 'GetHsmImage', { ClusterId }).catch((error: unknown) => {
    if (error instanceof ApiFailure) return error;
    throw error;
  });
  if (left.length === 0) return backupLossText(ClusterId, found);
  const only = `${ClusterId} then has its keys only in ${left.map(({ HsmId }) => HsmId).join(', ')}.`;
  if (!(found instanceof ApiFailure) && hasCompleteHsm(left, found))
    return only + pendingText('Its HSMs lack', found.PendingDeletion?.HsmMissingKeyIds);
  return `${only} No such HSM is known to have every KMS key. If they lack keys, the following applies. ${backupLossText(ClusterId, found)}`;
}

/** Describes what a cluster loses if it must be restored from its backup. */
function backupLossText(ClusterId: string, found: model.BackupReport | ApiFailure): string {
  if (found instanceof ApiFailure)
    return `The backup of ${ClusterId} could not be checked, so assume that it LOSES every key. ${found.message}`;
  const { Image, KeyIds, IsPartial, PendingDeletion } = found;
  const count = IsPartial ? `${KeyIds.length} or more, because a record is damaged` : KeyIds.length;
  if (Image === undefined)
    return `${ClusterId} has no backup, so it LOSES every key (KMS keys: ${count}).${pendingText('It also loses', PendingDeletion?.NewerKeyIds)}`;
  const changes = `${ClusterId} loses all changes since ${sourceText(Image)}.`;
  const needsCopy =
    ' That backup cannot be reached, so unless you have a copy of its file, every key is LOST.';
  const pending = pendingText('That backup is not known to have', PendingDeletion?.NewerKeyIds);
  return `${changes} ${keysText(comparisonIn(found))}${pending}${Image.Target === 'unreachable' ? needsCopy : ''}`;
}

/** Opens a client for the Region of one of a machine's clusters. */
export const clientFor = (
  options: TaskOptions,
  { Region: region }: model.MachineCluster,
): Promise<ApiClient> => ApiClient.open({ ...options, region });

export const machineText = ({ MachineId, Address }: model.HsmMachine): string =>
  `This marks the machine ${MachineId} at ${Address} as lost. If it returns it is refused, and its files are not erased.\n${UNKNOWN}`;

/** Marks a machine and its HSMs as lost, after the user has confirmed it. It is safe to repeat. */
export async function markLostConfirmed(
  api: ApiClient,
  machine: model.HsmMachine,
  options: TaskOptions,
): Promise<void> {
  for (const cluster of machine.Clusters ?? []) {
    const regional = await clientFor(options, cluster);
    for (const HsmId of cluster.HsmIds) {
      await regional.call(model, 'MarkHsmLost', { ClusterId: cluster.ClusterId, HsmId });
      recordChange(`The HSM ${HsmId}`, 'is marked as lost.');
    }
  }
  await api.call(model, 'MarkHsmMachineLost', { MachineId: machine.MachineId });
  recordChange(`The machine ${machine.MachineId}`, 'is marked as lost.');
}

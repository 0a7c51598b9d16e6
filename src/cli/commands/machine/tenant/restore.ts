/**
 * Restores a tenant's HSM host: this machine takes the place of a lost host, with all of its HSM clusters, or
 * replaces its own dead or reverted HSMs.
 * The *secrets* of a cluster are the file with which the tenant can decrypt its backups and log in.
 */

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { Cluster } from '@lockholm/base/aws/shapes/cloudhsmv2';
import * as model from '@lockholm/base/aws/shapes/lockholm';
import { replaceFileDurably } from '@lockholm/base/files/durable-file';
import { splitList } from '@lockholm/base/text/comma-list';
import { hsmBackupsPath } from '@lockholm/keys/hsm-host/files';
import type { HostFolder } from '@lockholm/server/supervisor/served-hsms';
import { ApiClient, ApiFailure } from '../../../client/api-client.ts';
import { commandLine } from '../../../client/command-line.ts';
import { showStep } from '../../../client/task.ts';
import type { AddOptions } from '../../../enrollment/tenant-host.ts';
import { ApprovalNeeded } from '../../../hsm-client/approval-needed.ts';
import { describeCluster, listClusters } from '../../../hsm-client/cluster-description.ts';
import { readClusterProfile } from '../../../hsm-client/cluster-profile.ts';
import { isSameMachine } from '../../../hsm-client/own-host.ts';
import { openSecretsReader } from '../../../hsm-client/secrets-reader.ts';
import { createPrivateFolder } from '../../../installation/user-state.ts';
import { confirm } from '../../../terminal/confirm.ts';
import { EXIT_USAGE, Failure } from '../../../terminal/failure.ts';
import { quoteForShell } from '../../../terminal/output.ts';
import { isSecretsFile } from '../../../terminal/secrets-file.ts';
import { clientFor, machineText, markLostConfirmed } from '../../hsm/mark-lost.ts';
import { isBackupId, isIssuedBy } from '../../key-store/open-backup.ts';
import { restoreCluster, unlockWithSecrets } from '../../key-store/restore-cluster.ts';
import {
  diagnose,
  isActivated,
  needsConfirmation,
  planRestore,
  planText,
  type RestorePlan,
  type RestoreRequest,
  readReport,
} from '../../key-store/restore-plan.ts';
import { readClusterSecrets } from '../../key-store/secrets.ts';
import type { RecoveryOptions } from './options.ts';

export type MachineRestoreOptions = AddOptions & RecoveryOptions & Required<Pick<RecoveryOptions, 'restore'>>;

/** The server detects within this time that a host has lost power. */
const SILENCE_MS = 30_000;
const POLL_MS = 500;

/**
 * Opens the backups and asks for confirmation, before anything is replaced here or on the server. Returns the
 * steps that follow once the host runs: `markLost` marks the old hosts as lost before this host is
 * registered, and `restore` restores the HSMs afterwards.
 */
export async function planMachineRestore(
  options: MachineRestoreOptions,
  { data, hostId }: Pick<HostFolder, 'data' | 'hostId'>,
) {
  if (!existsSync(options.restore)) throw new Failure(`The folder ${options.restore} does not exist.`);
  if (isSecretsFile(options.restore))
    throw new Failure(`Give --restore the folder that has ${options.restore}.`, EXIT_USAGE);
  const api = await ApiClient.open(options);
  const zones = options.zones === undefined ? undefined : splitList(options.zones);
  const { own, replaced } = await findMachines(api, hostId, zones);
  const { plans, skipped } = await planClusters(api, options, own, replaced);
  for (const plan of plans) await requireNoBetterFile(plan, data);
  const lost = replaced.filter(({ MarkedLost }) => MarkedLost === undefined);
  const effects = [...lost.map(machineText), ...plans.map(planText), ...skipped];
  const losesKeys = plans.some(needsConfirmation);
  await confirm(effects, 'Continue?', options.yes || (lost.length === 0 && !losesKeys));
  return {
    recoveryKeyFile: plans
      .map(({ backup, secrets }) => backup?.recoveryKeyFile ?? secrets.recoveryKeys[0]?.file)
      .find(Boolean),
    async markLost(): Promise<void> {
      for (const machine of lost) await markLostConfirmed(api, machine, options);
    },
    /** Restores the clusters, and returns the text to print. */
    async restore(): Promise<string> {
      const given = { ...options, zones };
      const texts: string[] = [];
      for (const plan of plans) {
        await storeBackup(plan, data);
        try {
          const { lines, secretsAdvice } = await restoreCluster(plan, given);
          texts.push(...lines, ...secretsAdvice);
        } catch (error) {
          texts.push(awaitingApproval(error, plan, given));
        }
      }
      return texts.join('\n');
    },
  };
}

/**
 * Returns instructions for finishing a restore that needs the approval of several HSM administrators, and
 * rethrows any other error. Pending requests are in the restored HSM's memory, so the host must keep running
 * while they are approved.
 */
function awaitingApproval(
  error: unknown,
  { api, clusterId, secrets }: RestorePlan,
  { restore }: { readonly restore: string },
): string {
  if (!(error instanceof ApprovalNeeded)) throw error;
  const flags = ['--secrets', restore, '--user', secrets.user];
  return (
    `${clusterId} has its keys, but the rest of the restore needs its quorum.\n${error.message}\n` +
    'Leave this host running, and run this on the same machine instead:\n' +
    `  ${commandLine(api.target, 'key-store', 'restore', clusterId, ...flags)}`
  );
}

/**
 * Returns this host, if an earlier run has registered it, and the other hosts that had its Availability
 * Zones.
 */
async function findMachines(
  api: ApiClient,
  hostId: string | undefined,
  zones: readonly string[] | undefined,
) {
  const isOwn = (machine: model.HsmMachine): boolean => isSameMachine(machine, hostId);
  const hasZones = ({ Zones }: model.HsmMachine): boolean =>
    zones === undefined ? Zones.length === 0 : Zones.some((zone) => zones.includes(zone));
  for (let waited = 0; ; waited += POLL_MS) {
    const { Machines } = await api.call(model, 'ListHsmMachines', {});
    const own = Machines.find(isOwn);
    const replaced = Machines.filter((each) => !isOwn(each) && hasZones(each));
    if (own?.MarkedLost !== undefined)
      throw new Failure('This machine was marked as lost: use a new data folder.');
    const answering = replaced.find(({ Connected }) => Connected);
    if (answering === undefined) {
      if (zones === undefined)
        requireOneLost(
          replaced,
          Machines.filter((each) => !isOwn(each)),
        );
      return { own, replaced };
    }
    if (waited >= SILENCE_MS)
      throw new Failure(`The machine at ${answering.Address} still answers, so it is not replaced.`);
    if (waited === 0) showStep(`Waiting to see whether the machine at ${answering.Address} still answers`);
    await delay(POLL_MS);
  }
}

/**
 * Throws Failure if several hosts are unreachable. Without `--zones`, the restore could otherwise mark a host
 * as lost that is only switched off.
 */
function requireOneLost(replaced: readonly model.HsmMachine[], all: readonly model.HsmMachine[]): void {
  const silent = all.filter(({ Connected, MarkedLost }) => !Connected && MarkedLost === undefined);
  if (silent.length < 2 || !silent.some((each) => replaced.includes(each))) return;
  throw new Failure(
    `Several machines do not answer: ${silent.map(({ Address }) => Address).join(', ')}. Give the --zones of the lost one, ` +
      'as in lockholm machine list. If it has none, first run lockholm machine mark-lost for it. Nothing was changed.',
    EXIT_USAGE,
  );
}

/**
 * Plans the restore of each cluster. A cluster whose secrets are missing is skipped, so that it does not
 * block the others. A later run can restore it.
 */
async function planClusters(
  home: ApiClient,
  options: MachineRestoreOptions,
  own: model.HsmMachine | undefined,
  replaced: readonly model.HsmMachine[],
) {
  const lost = replaced.flatMap(({ Clusters = [] }) => Clusters.flatMap(({ HsmIds }) => HsmIds));
  const clusters = [...replaced, ...(own ? [own] : [])].flatMap(({ Clusters = [] }) => Clusters);
  if (clusters.length === 0) clusters.push(...(await clustersWithoutHsms(home)));
  const from = options.from ?? options.backupFolder;
  const [plans, skipped]: [RestorePlan[], string[]] = [[], []];
  for (const [id, cluster] of new Map(clusters.map((each) => [each.ClusterId, each]))) {
    const api = await clientFor(options, cluster);
    const described = await describeCluster(api, id);
    if (!isActivated(described)) continue;
    const gone = lost.filter((hsmId) => described.Hsms?.some(({ HsmId }) => HsmId === hsmId));
    const reader = await openSecretsReader({ api, clusterId: id }, options);
    const secrets = await readClusterSecrets(reader, options.restore, id, options.user);
    if (secrets === undefined) {
      skipped.push(`${id} is NOT restored, because ${options.restore} does not have its secrets.`);
      continue;
    }
    const request = { api, clusterId: id, secrets, lost: gone, from };
    const refused = await unlockOwnHsms(request, described, own, options.data);
    plans.push(await planRestore(await diagnose({ ...request, refused })));
  }
  if (plans.length === 0)
    throw new Failure(
      skipped[0] ?? 'No machine of these zones had a cluster: give --zones as in lockholm machine list.',
    );
  return { plans, skipped };
}

/**
 * Unlocks the cluster if this host has locked HSMs of it, because they may prove damaged or reverted. Returns
 * the ids of those that the client refuses as reverted.
 */
async function unlockOwnHsms(
  request: RestoreRequest,
  { Hsms = [], Certificates }: Cluster,
  own: model.HsmMachine | undefined,
  data: string,
): Promise<readonly string[]> {
  const { clusterId, secrets } = request;
  const ownIds = own?.Clusters?.flatMap(({ HsmIds }) => HsmIds) ?? [];
  const isLocked = Hsms.some(({ HsmId = '', StateCode }) => StateCode === 'LOCKED' && ownIds.includes(HsmId));
  if (!isLocked || !isIssuedBy(Certificates?.ClusterCertificate ?? '', secrets.trustAnchor)) return [];
  return unlockWithSecrets(request, data, (await readClusterProfile(clusterId))?.host);
}

/**
 * Returns the clusters that have no HSMs. This finds the clusters of a host that was removed from the
 * account.
 */
const clustersWithoutHsms = async (api: ApiClient): Promise<readonly model.MachineCluster[]> =>
  (await listClusters(api)).flatMap(({ ClusterId = '', Hsms = [] }) =>
    Hsms.length === 0 ? { Region: api.region, ClusterId, HsmIds: [] } : [],
  );

/**
 * Rejects with a Failure if `storeBackup` would overwrite a file that may have a KMS key which the plan's
 * backup lacks. The file in a backup folder takes the id of the newest backup, although it can be older.
 */
async function requireNoBetterFile({ api, clusterId, backup }: RestorePlan, data: string): Promise<void> {
  if (backup?.blob === undefined || !isBackupId(backup.id)) return;
  const { id, blob, source, isPartial, missingKeys = [], missingPendingKeys } = backup;
  const lacking = [...missingKeys, ...missingPendingKeys];
  const folder = hsmBackupsPath(data);
  const path = join(folder, id);
  const isComplete = lacking.length === 0 && !isPartial;
  if (isComplete || !existsSync(path) || blob.equals(await readFile(path))) return;
  const report = await readReport(api, clusterId, id);
  if (report instanceof ApiFailure) {
    // The server has found that the file is damaged.
    if (report.code === 'CloudHsmResourceNotFoundException') return;
    throw report;
  }
  const alsoLacking = new Set([...report.NewerKeyIds, ...(report.PendingDeletion?.NewerKeyIds ?? [])]);
  const isCompared = !isPartial && report.Image?.MissingKeys !== undefined;
  if (isCompared && lacking.every((key) => alsoLacking.has(key))) return;
  throw new Failure(
    `Nothing was changed, because ${source} would overwrite ${path}, which may have further KMS keys. ` +
      `To restore that file, use --from ${quoteForShell(folder)}. Otherwise move it to another folder.`,
  );
}

async function storeBackup({ backup }: RestorePlan, data: string): Promise<void> {
  if (backup?.blob === undefined) return;
  if (!isBackupId(backup.id)) throw new Failure(`${backup.id} is not the id of a backup.`);
  await createPrivateFolder(hsmBackupsPath(data));
  await replaceFileDurably(join(hsmBackupsPath(data), backup.id), backup.blob, 0o600);
}

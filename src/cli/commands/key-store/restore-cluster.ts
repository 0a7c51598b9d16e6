/**
 * Carries out the plan of a restore: it removes the HSMs that are replaced, restores the first new HSM,
 * unlocks and adds HSMs, and reconnects the key store. Each step reads the current state first, so an
 * interrupted run can be resumed.
 */

import { rm } from 'node:fs/promises';
import { resolve } from 'node:path';
import { SECRETS_TAG } from '@lockholm/base/aws/secrets-tag';
import * as cloudhsm from '@lockholm/base/aws/shapes/cloudhsmv2';
import * as model from '@lockholm/base/aws/shapes/lockholm';
import { isDeadHsm } from '@lockholm/base/aws/usability';
import { addressText } from '@lockholm/base/net/address';
import { retry } from '@lockholm/base/scheduling/retry';
import { type ApiClient, ApiFailure } from '../../client/api-client.ts';
import { commandLine } from '../../client/command-line.ts';
import { showStep, type TaskOptions, withTaskLock } from '../../client/task.ts';
import { ApprovalNeeded } from '../../hsm-client/approval-needed.ts';
import { type AsAdmin, reportedAddress, requireProfile, selectHsms } from '../../hsm-client/cluster.ts';
import { awaitCluster, describeCluster, hsmText } from '../../hsm-client/cluster-description.ts';
import { anchorPath, readClusterProfile, saveClusterProfile } from '../../hsm-client/cluster-profile.ts';
import { withSession } from '../../hsm-client/login.ts';
import { locateThisMachine } from '../../hsm-client/secrets-location.ts';
import { readState, writePrivateFile, writeState } from '../../installation/user-state.ts';
import { EXIT_INCOMPLETE, Failure } from '../../terminal/failure.ts';
import { printNotice } from '../../terminal/output.ts';
import { recordChange } from '../../terminal/partial-changes.ts';
import { activateHsms, type HsmActivation, unlockHsms } from './activate-hsms.ts';
import { reconnectStore, rotatePassword } from './connect.ts';
import type { MachineOptions } from './machine-options.ts';
import { giveUpText, isInBackup, lackText, revertedText, withoutFileText } from './missing-keys.ts';
import type { OpenedBackup } from './open-backup.ts';
import { checkRecoveryCopy } from './recovery-copy.ts';
import {
  isUnreachable,
  type Progress,
  type RestorePlan,
  type RestoreRequest,
  readReport,
  taskOf,
} from './restore-plan.ts';
import { recordCopy, removalCommand } from './secrets-disk.ts';
import { findServerKeeping } from './secrets-folder.ts';
import { findStoreOf, requireStore } from './store.ts';

export type RestoreOptions = TaskOptions &
  MachineOptions & {
    /** The Availability Zones in which the backup can be restored. By default, that is all zones. */
    readonly zones?: readonly string[] | undefined;
  };

/** The text to print. `secretsAdvice` says how to record that the secrets have left a machine. */
export interface RestoreOutcome {
  readonly lines: readonly string[];
  readonly secretsAdvice: readonly string[];
}

/**
 * Carries out a plan, and returns the text to print. The HSMs in `plan.lost` MUST already be marked as lost,
 * and the backup's bytes (`blob`), if the plan has them, MUST be stored on the HSMs' machine. It sets the
 * exit code EXIT_INCOMPLETE if an HSM or a recoverable key is still missing afterwards.
 */
export const restoreCluster = (plan: RestorePlan, options: RestoreOptions): Promise<RestoreOutcome> =>
  withTaskLock(plan.api, taskOf(plan.clusterId), async (progressFile) => {
    const { api, clusterId, cluster, secrets, backup } = plan;
    const store = await findStoreOf(api, clusterId);
    const name = store?.CustomKeyStoreName;
    const before = await readState<Progress>(progressFile);
    const progress = {
      hsms: Math.max(before?.hsms ?? 1, cluster.Hsms?.length ?? 0, store ? 2 : 1),
      reconnects: before?.reconnects === true || needsNewPassword(plan, store?.ConnectionState),
      isRestored: before?.isRestored === true && backup === undefined,
    };
    await writeState(progressFile, progress);
    const asAdmin: AsAdmin = async (work) => {
      const selection = await selectHsms(api, await requireProfile(clusterId), options.data);
      return withSession(selection, { user: secrets.user, password: await secrets.password() }, work);
    };
    const { data, hsmsOn } = options;
    const opening = { api, clusterId, data, hsmsOn, code: secrets.unlockCode, asAdmin };
    await saveProfile(plan, name, hsmsOn);
    await removeHsms(plan);
    if (backup !== undefined) {
      await restoreFirstHsm(plan, backup, options.zones);
      await writeState(progressFile, { ...progress, isRestored: true });
    }
    const file = secrets.unlockCodeFile ?? secrets.passwordFile;
    const keeper = file === undefined ? undefined : await findServerKeeping(file, api, data);
    const secretsAdvice = keeper === undefined ? await recordSecrets(plan, file, options) : [];
    const reconnect = async (): Promise<void> => {
      if (name === undefined || !progress.reconnects) return;
      // HSMs from a backup may have an earlier password, which only an administrator can replace.
      const isFromBackup = backup !== undefined || progress.isRestored;
      if (isFromBackup || !(await rotatePassword(api, await requireStore(api, name))))
        await reconnectStore(api, await requireStore(api, name), asAdmin);
    };
    await runTogether([() => activateHsms(opening), reconnect, () => addHsms(opening, progress.hsms)]);
    await saveProfile(plan, name, hsmsOn);
    await rm(progressFile, { force: true });
    const lines = [
      await outcomeText(api, clusterId, name),
      ...(await describeRemainingFaults(api, clusterId)),
      ...(file && keeper ? await checkRecoveryCopy(plan, file, keeper) : []),
    ];
    return { lines, secretsAdvice };
  });

/**
 * Removes the HSMs that the plan replaces, and waits until they are gone. A working HSM is backed up first.
 */
async function removeHsms({ api, clusterId: ClusterId, replaced }: RestorePlan): Promise<void> {
  if (replaced.length === 0) return;
  for (const hsm of replaced) {
    const { HsmId = '' } = hsm;
    showStep(`Removing ${HsmId}`);
    if (hsm.State === 'ACTIVE') await api.call(cloudhsm, 'DeleteHsm', { ClusterId, HsmId });
    else
      await api.call(model, 'MarkHsmLost', { ClusterId, HsmId, ...(!isUnreachable(hsm) && { Erase: true }) });
    recordChange(`The HSM ${HsmId}`, 'is being removed. Run the command again to continue.');
  }
  const isReplaced = ({ HsmId }: cloudhsm.Hsm) => replaced.some((hsm) => hsm.HsmId === HsmId);
  await awaitCluster(api, ClusterId, ({ Hsms = [] }) => !Hsms.some(isReplaced));
}

/** Describes the HSMs and keys that are still lost, and sets the exit code if they can be recovered. */
async function describeRemainingFaults(api: ApiClient, clusterId: string): Promise<readonly string[]> {
  const { Hsms = [] } = await describeCluster(api, clusterId);
  const lines = Hsms.filter((hsm) => isDeadHsm(hsm.StateCode) || isUnreachable(hsm)).map((hsm) =>
    isUnreachable(hsm)
      ? `${hsmText(hsm)}\nIf its machine is permanently lost: ${commandLine(api.target, 'hsm', 'mark-lost', hsm.HsmId ?? '')}`
      : `${hsm.HsmId} cannot be used. To replace it: ${commandLine(api.target, 'key-store', 'restore', clusterId)}`,
  );
  const report = await readReport(api, clusterId);
  if (!(report instanceof ApiFailure) && report.RevertedHsmIds !== undefined)
    lines.push(revertedText(api, clusterId, report.RevertedHsmIds));
  if (lines.length > 0) process.exitCode = EXIT_INCOMPLETE;
  const missing = (await findStoreOf(api, clusterId))?.MissingKeys?.map(({ KeyId = '' }) => KeyId);
  if (missing === undefined) return lines;
  const lacks = lackText(clusterId, missing);
  const isRestorable =
    !(report instanceof ApiFailure) && (isInBackup(report) || report.Related !== undefined);
  const obstacles = report instanceof ApiFailure ? [report.message] : withoutFileText(report);
  if (!isRestorable && obstacles.length === 0)
    return [...lines, `${lacks} No backup has them.`, giveUpText(api, missing)];
  process.exitCode = EXIT_INCOMPLETE;
  const restore = `To restore them: ${commandLine(api.target, 'key-store', 'restore', clusterId)}`;
  return [
    ...lines,
    `${lacks} The store takes no new keys until you restore them or give them up.`,
    ...(isRestorable ? [restore] : obstacles),
    ...(isRestorable || report instanceof ApiFailure ? [] : [giveUpText(api, missing)]),
  ];
}

/**
 * Runs the steps in turn. If a step needs the approval of other HSM administrators, it continues with the
 * next step, so that they can approve all requests in one round. It then rejects with ApprovalNeeded if any
 * step needed approval.
 */
async function runTogether(steps: readonly (() => Promise<void>)[]): Promise<void> {
  const refusals = new Set<string>();
  for (const step of steps) {
    try {
      await step();
    } catch (error) {
      if (!(error instanceof ApprovalNeeded)) throw error;
      refusals.add(error.message);
    }
  }
  if (refusals.size > 0) throw new ApprovalNeeded([...refusals].join('\n'));
}

/**
 * Whether the store needs a new password for KMS's HSM user, `kmsuser`. A restored backup
 * may have an outdated password, and a lost HSM could leak the current password. A store that its tenant
 * disconnected stays disconnected.
 */
function needsNewPassword(
  { cluster, lost = [], replaced, backup }: RestorePlan,
  state: string | undefined,
): boolean {
  const isReplaced =
    backup !== undefined ||
    lost.length + replaced.length > 0 ||
    cluster.Hsms?.some(({ State }) => State === 'CREATE_IN_PROGRESS');
  return state === 'FAILED' || (isReplaced === true && (state === 'CONNECTED' || state === 'CONNECTING'));
}

/**
 * Saves the cluster's profile, and unlocks its HSMs. Returns the ids of those that are refused as reverted.
 * The caller MUST have checked that the CA in the secrets is the cluster's.
 */
export async function unlockWithSecrets(
  { api, clusterId, secrets }: RestoreRequest,
  data: string,
  hsmsOn: string | undefined,
): Promise<readonly string[]> {
  const store = await findStoreOf(api, clusterId);
  await saveProfile({ api, clusterId, secrets, backup: undefined }, store?.CustomKeyStoreName, hsmsOn);
  return unlockHsms({ api, clusterId, data, hsmsOn, code: secrets.unlockCode });
}

/**
 * Saves the cluster's connection details (its profile) on this machine, so that later commands, such as `hsm
 * unlock`, need no options.
 */
async function saveProfile(
  { api, clusterId, secrets, backup }: Pick<RestorePlan, 'api' | 'clusterId' | 'secrets' | 'backup'>,
  keyStore: string | undefined,
  host: string | undefined,
): Promise<void> {
  const saved = await readClusterProfile(clusterId);
  await writePrivateFile(anchorPath(clusterId), backup?.trustAnchor ?? secrets.trustAnchor);
  const { Hsms = [] } = await describeCluster(api, clusterId);
  await saveClusterProfile({
    ...saved,
    clusterId,
    ...(keyStore !== undefined && { keyStore }),
    server: api.endpoint.origin,
    host,
    hsms: Hsms.map((hsm) => addressText(reportedAddress(hsm, host))),
    passwordFile: secrets.passwordFile ? resolve(secrets.passwordFile) : saved?.passwordFile,
    unlockCodeFile: secrets.unlockCodeFile ? resolve(secrets.unlockCodeFile) : saved?.unlockCodeFile,
    sourceClusterId: secrets.sourceClusterId ?? saved?.sourceClusterId,
  });
}

/**
 * Repeats a refused call for ten seconds, because each of the server's nodes takes a moment to reach a
 * replaced machine.
 */
const onceConnected = <T>(call: () => Promise<T>): Promise<T> =>
  retry(call, {
    isTransient: (error) => error instanceof ApiFailure && error.code === 'CloudHsmInvalidRequestException',
    attempts: 10,
    pauseMs: 1000,
  });

async function restoreFirstHsm(
  { api, clusterId, cluster }: RestorePlan,
  { id, source, zone: ofFile }: OpenedBackup,
  zones: readonly string[] | undefined,
): Promise<void> {
  const zone =
    ofFile ?? Object.keys(cluster.SubnetMapping ?? {}).find((each) => zones?.includes(each) ?? true);
  if (zone === undefined) throw new Failure(`${clusterId} has no subnet in the zones of this machine.`);
  showStep(`Restoring ${clusterId} from ${source}`);
  await onceConnected(() =>
    api.call(model, 'RestoreHsm', { ClusterId: clusterId, AvailabilityZone: zone, BackupId: id }),
  );
  recordChange(
    `An HSM of ${clusterId} in ${zone}`,
    `was restored from ${source}. Run the command again to continue.`,
  );
}

/**
 * Tags the cluster for the custody report if the secrets file is on the server's or the HSMs' machine.
 * Returns the lines that tell the user how to reset the tag.
 */
async function recordSecrets(
  { api, clusterId, secrets }: RestorePlan,
  file: string | undefined,
  options: RestoreOptions,
): Promise<readonly string[]> {
  // The reader has recorded an exposure already.
  if (secrets.reader.isExposed)
    return file === undefined ? [] : [secretsText(api, clusterId, 'this machine')];
  const { Hsms = [], TagList = [] } = await describeCluster(api, clusterId);
  // Leave the tag unchanged. A copy of the secrets on another machine does not prove that the copies which
  // the tag records are gone.
  if (options.secretsOn === 'elsewhere') {
    const tagged = TagList.find(({ Key }) => Key === SECRETS_TAG)?.Value;
    if (tagged !== 'server' && tagged !== 'hsms') return [];
    return [
      `The tag ${SECRETS_TAG} is still ${tagged}, because a copy of the secrets may remain on that machine.`,
      secretsText(api, clusterId, 'that machine'),
    ];
  }
  if (file === undefined) return [];
  const locations = await Promise.all(
    Hsms.map((hsm) =>
      locateThisMachine(api.endpoint.hostname, reportedAddress(hsm).host).catch(() => undefined),
    ),
  );
  const Value = options.secretsOn ?? locations.find((each) => each !== undefined);
  if (Value === undefined) return [];
  await recordCopy(api, clusterId, file, Value);
  return [secretsText(api, clusterId, 'this machine')];
}

/**
 * Adds HSMs until the cluster has `wanted` of them. If an Availability Zone has no machine for an HSM, it
 * only prints a notice, because the keys work with one HSM.
 */
async function addHsms(opening: HsmActivation, wanted: number): Promise<void> {
  const { api, clusterId } = opening;
  const { SubnetMapping = {}, Hsms = [] } = await describeCluster(api, clusterId);
  const free = Object.keys(SubnetMapping).filter((zone) =>
    Hsms.every((hsm) => hsm.AvailabilityZone !== zone),
  );
  for (const zone of free.slice(0, Math.max(0, wanted - Hsms.length))) {
    showStep(`Creating an HSM in ${zone}`);
    try {
      await onceConnected(() =>
        api.call(cloudhsm, 'CreateHsm', { ClusterId: clusterId, AvailabilityZone: zone }),
      );
      recordChange(`An HSM of ${clusterId} in ${zone}`, 'was created. Run the command again to continue.');
    } catch (error) {
      if (!(error instanceof ApiFailure && error.code === 'CloudHsmInvalidRequestException')) throw error;
      printNotice(`New keys need an HSM in ${zone} too, which could not be created. ${error.message}`);
    }
  }
  await activateHsms(opening);
}

async function outcomeText(api: ApiClient, clusterId: string, name: string | undefined): Promise<string> {
  if (name === undefined) return `The HSMs of ${clusterId} are active.`;
  const { ConnectionState: state } = await requireStore(api, name);
  if (state === 'CONNECTED') return `The key store ${name} is CONNECTED.`;
  return `The HSMs of ${name} are active, and the store is still ${state}. To connect it:\n  ${commandLine(api.target, 'key-store', 'connect', name)}`;
}

const secretsText = (api: ApiClient, clusterId: string, machine: string): string =>
  `Once the secrets are off ${machine}, record that for the custody report:\n  ${removalCommand(api, clusterId)}`;

/**
 * `lockholm key-store unlock` and `restore`: bring an HSM cluster and its custom key store back into service,
 * using only the store's secrets. Both unlock locked HSMs, and add missing ones. Only `restore` goes back to
 * a backup, if no HSM is left.
 *
 * Planning checks the secrets and changes nothing. Each later step reads the current state first, so an
 * interrupted run can be resumed.
 *
 * The secrets are the *unlock code*, which decrypts the HSMs' files and backups, an administrator's password,
 * and the CA's certificate (the trust anchor).
 */

import { rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { SECRETS_TAG, secretsTagCommand } from '@lockholm/base/aws/secrets-tag';
import * as cloudhsm from '@lockholm/base/aws/shapes/cloudhsmv2';
import * as model from '@lockholm/base/aws/shapes/lockholm';
import { addressText } from '@lockholm/base/net/address';
import { retry } from '@lockholm/base/scheduling/retry';
import type { Command } from 'commander';
import { ApiClient, ApiFailure } from '../../client/api-client.ts';
import { commandLine, withTarget } from '../../client/command-line.ts';
import { addTaskOptions, showStep, type TaskOptions, withTaskLock } from '../../client/task.ts';
import { ApprovalNeeded } from '../../hsm-client/approval-needed.ts';
import {
  type AsAdmin,
  describeCluster,
  deviceOf,
  requireProfile,
  selectHsms,
} from '../../hsm-client/cluster.ts';
import {
  anchorPath,
  existingFile,
  readClusterProfile,
  requireClusterId,
  saveClusterProfile,
} from '../../hsm-client/cluster-profile.ts';
import { withSession } from '../../hsm-client/login.ts';
import { defaultSecretsFolder } from '../../hsm-client/recovery-key.ts';
import { parseAddress } from '../../hsm-client/selection.ts';
import { readState, writePrivateFile, writeState } from '../../installation/user-state.ts';
import { confirm } from '../../terminal/confirm.ts';
import { Failure } from '../../terminal/failure.ts';
import { type OptionsOf, optionGroup } from '../../terminal/options.ts';
import { print, printJson, printNotice } from '../../terminal/output.ts';
import { recordChange } from '../../terminal/partial-changes.ts';
import { parsePath } from '../../terminal/path-argument.ts';
import { readSecretsFile } from '../../terminal/secrets-file.ts';
import { activateHsms, type HsmActivation } from './activate-hsms.ts';
import { reconnectStore } from './connect.ts';
import { addMachineOptions, type MachineOptions } from './machine-options.ts';
import { isIssuedBy, keysText, type OpenedBackup, openNewestBackup } from './newest-backup.ts';
import { USER_HELP } from './options.ts';
import { type ClusterSecrets, readClusterSecrets, SECRETS_HELP } from './secrets.ts';
import { locateThisMachine } from './secrets-location.ts';
import { listStores, requireStore } from './store.ts';

export interface RestorePlan {
  readonly api: ApiClient;
  readonly clusterId: string;
  /** The cluster before any HSM was marked as lost. */
  readonly cluster: cloudhsm.Cluster;
  readonly secrets: ClusterSecrets;
  /** The ids of the HSMs to mark as lost first. */
  readonly lost: readonly string[];
  /** The backup to restore. It is undefined if an HSM with the keys remains. */
  readonly backup: OpenedBackup | undefined;
}

/** The goal of a run, saved so that an interrupted run can be resumed. */
interface Progress {
  /** The number of HSMs that the cluster should have. */
  readonly hsms: number;
  /** Whether the key store must be reconnected with a new password. */
  readonly reconnects: boolean;
}

export const addBackupOptions = optionGroup((command) =>
  command
    .option('--secrets <path>', SECRETS_HELP, parsePath)
    .option('--user <name>', USER_HELP)
    .option('--from <folder>', 'use the backups in this folder instead of the server’s', parsePath),
);

const addOptions = optionGroup((command) =>
  addTaskOptions(
    addMachineOptions(
      command.option('--secrets <path>', SECRETS_HELP, parsePath).option('--user <name>', USER_HELP),
    ),
  ),
);

const STORE_HELP = 'the name of the key store, or a cluster ID';

const defineUnlock = (keyStore: Command) =>
  addOptions(
    keyStore
      .command('unlock')
      .argument('<name>', STORE_HELP)
      .description('Unlock a key store’s HSMs after a restart, and reconnect it'),
  );

const defineRestore = (keyStore: Command) =>
  addOptions(
    keyStore
      .command('restore')
      .argument('<name>', STORE_HELP)
      .summary('Replace a key store’s lost HSMs from the backup, and reconnect it')
      .description(
        'Replace a key store’s lost HSMs from the backup, and reconnect it. HSMs that are only locked are unlocked.',
      ),
  ).option('--yes', 'do not ask for confirmation if keys are missing from the backup');

export type RestoreOptions = TaskOptions &
  MachineOptions &
  Pick<OptionsOf<typeof defineRestore>, 'secrets' | 'yes'> &
  OptionsOf<typeof addBackupOptions> & {
    /** The Availability Zones whose HSMs run on this machine. By default, that is all zones. */
    readonly zones?: readonly string[] | undefined;
  };

export function registerRestore(keyStore: Command): void {
  defineUnlock(keyStore).action(unlock);
  defineRestore(keyStore).action(restore);
}

async function unlock(name: string, options: OptionsOf<typeof defineUnlock>): Promise<void> {
  const api = await ApiClient.open(options);
  const plan = await planRestore(api, await clusterNamed(api, name), [], options);
  if (plan.backup !== undefined) {
    const secrets = options.secrets === undefined ? [] : ['--secrets', options.secrets];
    throw new Failure(
      `${plan.clusterId} has no HSM to unlock. To restore its HSMs from the backup:\n` +
        `  ${commandLine(api.target, 'key-store', 'restore', name, ...secrets)}`,
    );
  }
  await carryOut(plan, options);
}

async function restore(name: string, options: OptionsOf<typeof defineRestore>): Promise<void> {
  const api = await ApiClient.open(options);
  const clusterId = await clusterNamed(api, name);
  const plan = await planRestore(api, clusterId, [], options);
  const { backup } = plan;
  // The backup's bytes are available only for a tenant's own HSM host, which `init --restore` must replace.
  if (backup?.blob !== undefined)
    throw new Failure(
      `${clusterId} was on a machine of yours. Run this on the new one: ${commandLine({ profile: options.profile ?? 'default' }, 'init', '--as', 'tenant-hsm-host', '--restore', folderOf(options.secrets ?? defaultSecretsFolder()))}`,
    );
  if (backup?.missingKeys.length) await confirm([planText(plan)], 'Restore it?', options.yes);
  await carryOut(plan, options);
}

async function carryOut(plan: RestorePlan, options: RestoreOptions): Promise<void> {
  const { api, clusterId } = plan;
  const hsmsOn = options.hsmsOn ?? (await readClusterProfile(clusterId))?.host;
  const text = await restoreCluster(plan, { ...options, hsmsOn });
  if (options.json) printJson(await describeCluster(api, clusterId));
  else print(text);
}

const folderOf = (secrets: string): string => (readSecretsFile(secrets) ? dirname(secrets) : secrets);

/** Returns the cluster id for a key store's name. A cluster id is returned unchanged. */
export const clusterNamed = async (api: ApiClient, name: string): Promise<string> =>
  /^cluster-[2-7a-zA-Z]{11,16}$/.test(name) ? name : (await requireStore(api, name)).CloudHsmClusterId;

/**
 * Reads and checks the secrets. If no HSM remains besides those in `lost`, also opens the newest backup.
 * Rejects with a Failure.
 */
export async function planRestore(
  api: ApiClient,
  clusterId: string,
  lost: readonly string[],
  { secrets: folder, from, user }: Pick<RestoreOptions, 'secrets' | 'from' | 'user'>,
): Promise<RestorePlan> {
  const cluster = await describeCluster(api, requireClusterId(clusterId));
  if (!isActivated(cluster))
    throw new Failure(`The cluster ${clusterId} is ${cluster.State}, so it has no keys.`);
  const secrets = await readClusterSecrets(folder ?? (await usualSecrets(clusterId)), clusterId, user);
  const hasHsm = cluster.Hsms?.some(({ HsmId = '' }) => !lost.includes(HsmId));
  const backup = hasHsm ? undefined : await openNewestBackup(api, clusterId, secrets, from);
  const certificate = cluster.Certificates?.ClusterCertificate ?? '';
  if (backup?.blob === undefined && !isIssuedBy(certificate, secrets.trustAnchor))
    throw new Failure(`The certificate in the secrets is not the CA that ${clusterId} has now.`);
  return { api, clusterId, cluster, secrets, lost, backup };
}

/** Returns where `key-store create` wrote the secrets, which may not be the default folder. */
async function usualSecrets(clusterId: string): Promise<string> {
  const saved = existingFile((await readClusterProfile(clusterId))?.unlockCodeFile);
  if (saved === undefined) return defaultSecretsFolder();
  return readSecretsFile(saved) === undefined ? dirname(saved) : saved;
}

export const isActivated = ({ State }: cloudhsm.Cluster): boolean =>
  State === 'ACTIVE' || State === 'DEGRADED';

/** Describes where the cluster's keys will come from, and which keys are lost. */
export const planText = ({ clusterId, cluster, backup }: RestorePlan): string =>
  backup === undefined
    ? `${clusterId} gets its keys from the HSMs that are left.`
    : `${clusterId} will be restored from ${backup.source}. ${keysText(backup, deviceOf(cluster))}`;

/**
 * Carries out a plan, and returns the text to print. The HSMs in `plan.lost` MUST already be marked as lost,
 * and the backup's bytes (`blob`), if the plan has them, MUST be stored on the HSMs' machine.
 */
export const restoreCluster = (plan: RestorePlan, options: RestoreOptions): Promise<string> =>
  withTaskLock(plan.api, `the cluster ${plan.clusterId}`, async (progressFile) => {
    const { api, clusterId, cluster, secrets, backup } = plan;
    const store = (await listStores(api)).find(({ CloudHsmClusterId }) => CloudHsmClusterId === clusterId);
    const name = store?.CustomKeyStoreName;
    const before = await readState<Progress>(progressFile);
    const progress = {
      hsms: Math.max(before?.hsms ?? 1, cluster.Hsms?.length ?? 0, store ? 2 : 1),
      reconnects: before?.reconnects === true || needsNewPassword(plan, store?.ConnectionState),
    };
    await writeState(progressFile, progress);
    const asAdmin: AsAdmin = async (work) => {
      const selection = await selectHsms(api, await requireProfile(clusterId), options.data);
      return withSession(selection, { user: secrets.user, password: await secrets.password() }, work);
    };
    const opening = {
      api,
      clusterId,
      data: options.data,
      hsmsOn: options.hsmsOn,
      code: secrets.unlockCode,
      asAdmin,
    };
    await saveProfile(plan, name, options.hsmsOn);
    if (backup !== undefined) await restoreFirstHsm(plan, backup, options.zones);
    const isLocal = await recordSecrets(plan, options);
    const reconnect = async (): Promise<void> => {
      if (name !== undefined && progress.reconnects)
        await reconnectStore(api, await requireStore(api, name), asAdmin);
    };
    await runTogether([() => activateHsms(opening), reconnect, () => addHsms(opening, progress.hsms)]);
    await saveProfile(plan, name, options.hsmsOn);
    await rm(progressFile, { force: true });
    return [await outcomeText(api, clusterId, name), ...(isLocal ? [secretsText(api, clusterId)] : [])].join(
      '\n',
    );
  });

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
 * Whether the store must be reconnected with a new password for KMS's HSM user, `kmsuser`. A restored backup
 * may have an outdated password, and a lost HSM could leak the current password. A store that its tenant
 * disconnected stays disconnected.
 */
function needsNewPassword({ cluster, lost, backup }: RestorePlan, state: string | undefined): boolean {
  const isReplaced =
    backup !== undefined ||
    lost.length > 0 ||
    cluster.Hsms?.some(({ State }) => State === 'CREATE_IN_PROGRESS');
  return state === 'FAILED' || (isReplaced === true && (state === 'CONNECTED' || state === 'CONNECTING'));
}

/**
 * Saves the cluster's connection details (its profile) on this machine, so that later commands, such as `hsm
 * unlock`, need no options.
 */
async function saveProfile(
  { api, clusterId, secrets, backup }: RestorePlan,
  keyStore: string | undefined,
  host: string | undefined,
): Promise<void> {
  const saved = await readClusterProfile(clusterId);
  await writePrivateFile(anchorPath(clusterId), backup?.trustAnchor ?? secrets.trustAnchor);
  const { Hsms = [] } = await describeCluster(api, clusterId);
  const named = host?.includes(',') === false && { host };
  await saveClusterProfile({
    ...saved,
    clusterId,
    ...(keyStore !== undefined && { keyStore }),
    server: api.endpoint.origin,
    host,
    hsms: Hsms.map(({ EniIp = '' }) => addressText({ ...parseAddress(EniIp), ...named })),
    passwordFile: secrets.passwordFile ?? saved?.passwordFile,
    unlockCodeFile: secrets.unlockCodeFile ?? saved?.unlockCodeFile,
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
  { id, source }: OpenedBackup,
  zones: readonly string[] | undefined,
): Promise<void> {
  const zone = Object.keys(cluster.SubnetMapping ?? {}).find((each) => zones?.includes(each) ?? true);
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
 * Tags the cluster for the custody report if the secrets are on the server's or the HSMs' machine. Returns
 * whether they are.
 */
async function recordSecrets(
  { api, clusterId, secrets }: RestorePlan,
  options: RestoreOptions,
): Promise<boolean> {
  if ((secrets.unlockCodeFile ?? secrets.passwordFile) === undefined) return false;
  const { Hsms = [] } = await describeCluster(api, clusterId);
  const locations = await Promise.all(
    Hsms.map(({ EniIp = '' }) =>
      locateThisMachine(api.endpoint.hostname, parseAddress(EniIp).host).catch(() => undefined),
    ),
  );
  const Value = options.secretsOn ?? locations.find((each) => each !== undefined);
  // Leave the tag unchanged. A copy of the secrets on another machine does not prove that the copies which
  // the tag records are gone.
  if (Value === undefined || Value === 'elsewhere') return false;
  await api.call(cloudhsm, 'TagResource', { ResourceId: clusterId, TagList: [{ Key: SECRETS_TAG, Value }] });
  return true;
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

const secretsText = ({ region, target }: ApiClient, clusterId: string): string =>
  'Once you have deleted the secrets from this machine, record that for the custody report:\n' +
  `  ${withTarget(secretsTagCommand(clusterId, 'elsewhere', region), { ...target, region: undefined })}`;

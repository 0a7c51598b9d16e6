/**
 * `lockholm key-store unlock` and `restore`: bring an HSM cluster and its custom key store back into service,
 * using only the store's secrets. Both unlock locked HSMs, and add missing ones. Only `restore` removes an
 * HSM, or goes back to a backup.
 *
 * Both begin by unlocking, because only an unlocked HSM can verify its files and list its keys.
 *
 * The secrets are the *unlock code*, which decrypts the HSMs' files and backups, an administrator's password,
 * and the CA's certificate (the trust anchor).
 */

import { dirname } from 'node:path';
import type { Cluster } from '@lockholm/base/aws/shapes/cloudhsmv2';
import * as model from '@lockholm/base/aws/shapes/lockholm';
import { isDeadHsm } from '@lockholm/base/aws/usability';
import { type Command, Option } from 'commander';
import { ApiClient, ApiFailure } from '../../client/api-client.ts';
import { commandLine } from '../../client/command-line.ts';
import { addTaskOptions } from '../../client/task.ts';
import { sourceText } from '../../hsm-client/backup-report.ts';
import { trustedAddress } from '../../hsm-client/cluster.ts';
import { describeCluster, hsmText } from '../../hsm-client/cluster-description.ts';
import { readClusterProfile } from '../../hsm-client/cluster-profile.ts';
import { forgetGeneration } from '../../hsm-client/generations.ts';
import { defaultSecretsFolder } from '../../hsm-client/recovery-key.ts';
import { confirm } from '../../terminal/confirm.ts';
import { Failure } from '../../terminal/failure.ts';
import { type OptionsOf, optionGroup } from '../../terminal/options.ts';
import { print, printJson } from '../../terminal/output.ts';
import { parsePath } from '../../terminal/path-argument.ts';
import { isSecretsFile } from '../../terminal/secrets-file.ts';
import { requireNoneRefused } from './activate-hsms.ts';
import { addMachineOptions, listHsmMachines } from './machine-options.ts';
import { backupsText, giveUpText, lackText, requireNoRelatedKeys, withoutFileText } from './missing-keys.ts';
import { isIssuedBy } from './open-backup.ts';
import { USER_HELP } from './options.ts';
import { type RestoreOptions, restoreCluster, unlockWithSecrets } from './restore-cluster.ts';
import {
  type Diagnosis,
  diagnose,
  isActivated,
  isUnreachable,
  needsConfirmation,
  planRestore,
  planText,
  type RestorePlan,
  type RestoreRequest,
  readReport,
  readSettled,
} from './restore-plan.ts';
import { findClusterSecrets, SECRETS_HELP } from './secrets.ts';
import { offerToAwaitDisconnection } from './secrets-disk.ts';
import { clusterNamed } from './store.ts';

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
      .summary('Replace a key store’s lost HSMs, and reconnect it')
      .description(
        'Replace a key store’s erased, halted, missing, deleted or reverted HSMs, and reconnect it. The keys come from an HSM that has them, or else from the newest backup that has every KMS key. The command first says what would be lost. HSMs that are only locked are unlocked.',
      ),
  )
    .option('--backup <id>', 'the backup to restore, if no backup has every KMS key')
    .addOption(
      new Option(
        '--accept-reverted',
        'keep reverted HSMs as they are, and give up their lost changes',
      ).conflicts('backup'),
    )
    .option('--yes', 'do not ask for confirmation before erasing HSMs or losing keys');

type UnlockOptions = OptionsOf<typeof defineUnlock>;
type Options = OptionsOf<typeof defineRestore>;

export function registerRestore(keyStore: Command): void {
  defineUnlock(keyStore).action(unlock);
  defineRestore(keyStore).action(restore);
}

async function unlock(name: string, options: UnlockOptions): Promise<void> {
  const api = await ApiClient.open(options);
  const { request, hsmsOn } = await unlockCluster(api, await clusterNamed(api, name), name, options);
  requireNoneRefused(request, request.refused);
  const cluster = await describeCluster(api, request.clusterId);
  const { Hsms = [] } = cluster;
  if (Hsms.every((hsm) => isDeadHsm(hsm.StateCode) || isUnreachable(hsm) || hsm.StateCode === 'JOINING'))
    throw new Failure(
      [
        ...Hsms.map(hsmText),
        `${request.clusterId} has no HSM to unlock. To restore its HSMs from a backup:`,
        `  ${restoreLine(api, name, options)}`,
      ].join('\n'),
    );
  await carryOut(withoutReplacing(request, cluster), { ...options, hsmsOn });
}

const withoutReplacing = (request: RestoreRequest, cluster: Cluster): RestorePlan => ({
  ...request,
  cluster,
  reverted: [],
  replaced: [],
  report: undefined,
  backup: undefined,
});

/** Makes this client and the server accept the present state of reverted HSMs, and unlocks them. */
async function acceptReverted(
  api: ApiClient,
  clusterId: string,
  name: string,
  options: Options,
): Promise<void> {
  const { request, hsmsOn } = await unlockCluster(api, clusterId, name, options);
  const { reverted } = await readSettled(request);
  if (reverted.length === 0) throw new Failure(`No HSM of ${clusterId} is known to be reverted.`);
  const effects = [
    `These HSMs were reverted to an earlier state, and will keep it: ${reverted.join(', ')}.`,
    'Users and keys that were created after that state are LOST once their backups are replaced or expire. KMS keys stay in the backups until you delete them.',
    'Users, passwords and keys that were removed after that state are valid again.',
  ];
  const instead = `Nothing was changed. To continue, add --yes:\n  ${restoreLine(api, name, options, '--accept-reverted', '--yes')}`;
  await confirm(effects, 'Accept that state?', options.yes, instead);
  for (const hsmId of reverted) await forgetGeneration(hsmId);
  // The server can find that an HSM was reverted only once it is unlocked.
  requireNoneRefused(request, await unlockWithSecrets(request, options.data, hsmsOn));
  const { cluster } = await readSettled({ ...request, refused: [] });
  await api.call(model, 'AcceptRevertedHsms', { ClusterId: clusterId });
  await carryOut(withoutReplacing(request, cluster), { ...options, hsmsOn });
}

async function restore(name: string, options: Options): Promise<void> {
  const api = await ApiClient.open(options);
  const clusterId = await clusterNamed(api, name);
  if (options.acceptReverted) return acceptReverted(api, clusterId, name, options);
  // Check this before reading the secrets, because a cluster that was created from a backup has no file of
  // them.
  const report = options.backup === undefined ? await readReport(api, clusterId) : undefined;
  if (!(report instanceof ApiFailure)) await requireNoRelatedKeys(api, clusterId, report);
  const { request, hsmsOn } = await unlockCluster(api, clusterId, name, options);
  const diagnosis = await diagnose({ ...request, backupId: options.backup });
  if (diagnosis.needsBackup) {
    if (options.backup === undefined) {
      requireLostChanges(diagnosis, name, options);
      requireNoChoice(diagnosis, name, options);
    }
    await requireBackupOnServer(diagnosis, options);
  }
  const plan = await planRestore(diagnosis);
  // The new HSMs will run on the same machines, so find out now whether the user trusts those.
  for (const hsm of plan.replaced) if (!isUnreachable(hsm)) trustedAddress(hsm, hsmsOn);
  const zones = await findZones(plan);
  if (plan.backup !== undefined || plan.replaced.length > 0) {
    const instead = `Nothing was changed. To continue, add --yes:\n  ${restoreLine(api, name, options, '--yes')}`;
    await confirm([planText(plan)], 'Restore it?', options.yes || !needsConfirmation(plan), instead);
  }
  await carryOut(plan, { ...options, hsmsOn, zones });
}

/** Reads and checks the secrets, and unlocks the HSMs that are locked. Rejects with a Failure. */
async function unlockCluster(api: ApiClient, clusterId: string, name: string, options: UnlockOptions) {
  const cluster = await describeCluster(api, clusterId);
  if (cluster.State === 'DELETED')
    throw new Failure(
      `The cluster ${clusterId} is deleted. To recover its keys, create a cluster from one of its backups: docs/operations/recovery.md#the-key-stores-cluster-was-deleted`,
    );
  if (!isActivated(cluster))
    throw new Failure(`The cluster ${clusterId} is ${cluster.State}, so it has no keys.`);
  const secrets = await findClusterSecrets(api, clusterId, name, options);
  const request: RestoreRequest = { api, clusterId, secrets };
  const hsmsOn = options.hsmsOn ?? (await readClusterProfile(clusterId))?.host;
  if (!cluster.Hsms?.length) return { request: { ...request, refused: [] }, hsmsOn };
  if (!isIssuedBy(cluster.Certificates?.ClusterCertificate ?? '', secrets.trustAnchor))
    throw new Failure(`The certificate in the secrets is not the CA that ${clusterId} has now.`);
  return { request: { ...request, refused: await unlockWithSecrets(request, options.data, hsmsOn) }, hsmsOn };
}

async function carryOut(plan: RestorePlan, options: RestoreOptions): Promise<void> {
  const { api, clusterId } = plan;
  const { lines, secretsAdvice } = await restoreCluster(plan, options);
  if (options.json) return printJson(await describeCluster(api, clusterId));
  print(lines.join('\n'));
  if (secretsAdvice.length > 0 && !(await offerToAwaitDisconnection(api, clusterId, options)))
    print(secretsAdvice.join('\n'));
}

/** Returns the `restore` command with the options that the user has given. */
function restoreLine(api: ApiClient, name: string, options: Options, ...more: readonly string[]): string {
  const { secrets, user, hsmsOn, secretsOn, backup } = options;
  const given = { secrets, user, 'hsms-on': hsmsOn, 'secrets-on': secretsOn, backup };
  const flags = Object.entries(given).flatMap(([flag, value]) =>
    value === undefined ? [] : [`--${flag}`, value],
  );
  if (options.exposeSecrets) flags.push('--expose-secrets');
  return commandLine(api.target, 'key-store', 'restore', name, ...flags, ...more);
}

const acceptText = (api: ApiClient, name: string, options: Options): string =>
  `To keep the HSMs as they are, and give up their lost changes:\n  ${restoreLine(api, name, options, '--accept-reverted')}`;

/** Throws a Failure if reverted HSMs would be replaced from a backup that has none of their lost changes. */
function requireLostChanges(
  { api, clusterId, report, reverted }: Diagnosis,
  name: string,
  options: Options,
): void {
  if (reverted.length === 0 || report === undefined) return;
  const { Image: proposed, IsOlderThanHsms, HsmMissingKeyIds: missing, Alternatives = [] } = report;
  if (proposed !== undefined && (!IsOlderThanHsms || (missing.length > 0 && Alternatives.length > 0))) return;
  throw new Failure(
    [
      `The HSMs of ${clusterId} were reverted to an earlier state, and no intact backup of a later state is known.`,
      ...(missing.length > 0 ? [lackText(clusterId, missing), ...withoutFileText(report)] : []),
      acceptText(api, name, options),
      ...(proposed === undefined
        ? []
        : [
            `To go back further, to ${sourceText(proposed)}:`,
            `  ${restoreLine(api, name, options, '--backup', proposed.BackupId)}`,
          ]),
    ].join('\n'),
  );
}

/**
 * Throws a Failure that lists the backups, if the owner must choose one. That is so if each backup would
 * leave behind a key that another backup, or the present HSMs, may have.
 */
function requireNoChoice(
  { api, clusterId, report, replaced, reverted }: Diagnosis,
  name: string,
  options: Options,
): void {
  const { Image: proposed, Alternatives = [], HsmMissingKeyIds: missing = [] } = report ?? {};
  if (proposed === undefined || proposed.MissingKeys === 0) return;
  const others = Alternatives.filter(({ BackupId }) => BackupId !== proposed.BackupId);
  const hasWorkingHsm = reverted.length > 0 || replaced.some(({ State }) => State === 'ACTIVE');
  if (others.length === 0 && !hasWorkingHsm) return;
  const isLacking = hasWorkingHsm && missing.length > 0;
  throw new Failure(
    [
      ...(isLacking ? [lackText(clusterId, missing)] : []),
      `No backup of ${clusterId} is known to have every KMS key, and backups cannot be merged:`,
      backupsText([proposed, ...others]),
      'Choose one. This command names the keys that would be lost, and asks before it changes anything:',
      `  ${restoreLine(api, name, options, '--backup', proposed.BackupId)}`,
      ...(reverted.length > 0 ? [acceptText(api, name, options)] : []),
      ...(isLacking ? [giveUpText(api, missing)] : []),
    ].join('\n'),
  );
}

/**
 * Rejects with a Failure unless the server can supply the backup. Only the owner of a tenant's HSM host can
 * read its images, and `init --restore` puts them on that host or on its replacement.
 */
async function requireBackupOnServer(diagnosis: Diagnosis, options: Options): Promise<void> {
  const { api, clusterId, report } = diagnosis;
  const target = report?.Image?.Target;
  if (target === 'server' || target === 'machine') return;
  const listed = await listHsmMachines(api);
  const isOwn = listed?.Machines.some(({ Clusters }) =>
    Clusters?.some((each) => each.ClusterId === clusterId),
  );
  if (!isOwn && target !== 'recovery-key' && target !== 'folder') return;
  const secrets = options.secrets ?? diagnosis.secrets.unlockCodeFile ?? defaultSecretsFolder();
  const folder = isSecretsFile(secrets) ? dirname(secrets) : secrets;
  const { AWS_PROFILE = 'default' } = process.env;
  const words = ['init', '--as', 'tenant-hsm-host', '--restore', folder];
  const from = target === 'folder' ? 'its --backup-folder' : 'your copy of its folder hsm-backups';
  throw new Failure(
    [
      `${clusterId} must be restored on a machine of yours. Run this on the HSMs’ machine, with the flags of its first lockholm init, or on a new machine if that one is lost:`,
      `  ${commandLine({ profile: options.profile ?? AWS_PROFILE }, ...words)}`,
      ...(target === 'recovery-key'
        ? []
        : [`The server cannot supply a backup, so add --from with ${from}.`]),
      ...(options.backup === undefined ? [] : choiceSteps(options.backup, target)),
    ].join('\n'),
  );
}

/** Says how to make `init --restore` take the backup that the owner has chosen. It has no option for that. */
function choiceSteps(backupId: string, target: string | undefined): readonly string[] {
  // A --backup-folder has only one backup of each cluster.
  if (target === 'folder') return [];
  const step =
    target === 'recovery-key'
      ? 'first move the files in hsm-backups, in the data folder of the HSMs’ machine, to another folder. Put them back afterwards'
      : 'use a copy of that folder which has no other backup of this cluster';
  return [
    `That command prefers the backup that lacks the fewest KMS keys. To make it take ${backupId}, ${step}.`,
  ];
}

/**
 * Returns the first zone in which the server would restore the plan's backup, as a list. It rejects if there
 * is none, so that no HSM is removed for a restore that cannot follow.
 */
async function findZones({ api, clusterId, cluster, backup, replaced }: RestorePlan) {
  if (backup === undefined || replaced.length === 0) return undefined;
  const refusals = new Set<string>();
  for (const zone of backup.zone === undefined ? Object.keys(cluster.SubnetMapping ?? {}) : [backup.zone]) {
    try {
      const request = { ClusterId: clusterId, AvailabilityZone: zone, BackupId: backup.id, DryRun: true };
      await api.call(model, 'RestoreHsm', request);
      return [zone];
    } catch (error) {
      if (!(error instanceof ApiFailure && error.code === 'CloudHsmInvalidRequestException')) throw error;
      refusals.add(error.message);
    }
  }
  throw new Failure(
    [
      `Nothing was changed, because no machine can take a new HSM of ${clusterId}.`,
      ...refusals,
      'Start the machine, or have the operator replace it (docs/deployment/hosts.md), and run this command again.',
    ].join('\n'),
  );
}

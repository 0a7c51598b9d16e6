/**
 * Decides whether a key store or an HSM cluster can be used, from the API's descriptions of them.
 *
 * AWS's states do not answer that: a key stays Enabled, and its store stays CONNECTED, while their HSMs are
 * locked or erased. So a store inherits the fault of its cluster, and a key inherits that of its store
 * (lockholm-api/keys/usability.ts). The console applies these functions to stores and clusters, and so does
 * the server, for `lockholm status` and the alerts (cloudhsm/operator/outages.ts).
 */
import { onTenantHosts } from '../text/hsm-commands.ts';
import { quoteLinesForShell as quote } from '../text/printable.ts';
import type { Cluster, Hsm, HsmStateCode } from './shapes/cloudhsmv2.ts';
import type { CustomKeyStoresListEntry as Store } from './shapes/kms.ts';

export interface Fault {
  /** A `degraded` resource still works. */
  readonly kind: 'unusable' | 'degraded';
  /** A few words for a table cell, such as `HSMs locked`. */
  readonly reason: string;
  /** Sentences that give the cause, and say what to do. */
  readonly advice: string;
  readonly command?: string | undefined;
}

/** The Region of a cluster, and the key stores that may use the cluster. */
interface Surroundings {
  readonly region: string;
  readonly stores: readonly Store[];
}

export const unusable = (reason: string, advice: string, command?: string): Fault => ({
  kind: 'unusable',
  reason,
  advice,
  command,
});

/** Returns a `lockholm` command for a Region, as in `commandIn(region, 'key-store connect', name)`. */
export const commandIn = (region: string, command: string, argument: string): string =>
  `lockholm ${command} --region ${quote(region)} ${argument.startsWith('-') ? '-- ' : ''}${quote(argument)}`;

/** Whether the owner has disconnected a key store. Its keys cannot be used, but that is not a problem. */
export const isDisconnected = (state: Store['ConnectionState']): boolean =>
  state === 'DISCONNECTED' || state === 'DISCONNECTING';

/** The fault of a key store whose cluster KMS cannot find. */
export const noClusterFault = unusable(
  'no HSM cluster',
  'The cluster was deleted, or this server is a restore drill. To recover the keys from a backup of the cluster, see docs/operations/recovery.md#the-key-stores-cluster-was-deleted.',
);

/** Whether an HSM with this code never serves again, unless someone puts back its files. */
export const isDeadHsm = (code: HsmStateCode | undefined): boolean =>
  code === 'ZEROIZED' || code === 'HALTED' || code === 'FILES_MISSING';

const hsmCauses: Readonly<Record<HsmStateCode, string>> = {
  LOCKED: 'HSMs locked',
  ZEROIZED: 'HSMs zeroized',
  HALTED: 'HSMs halted',
  FILES_MISSING: 'HSM files missing',
  REVERTED: 'HSMs reverted',
  STARTING: 'HSMs starting',
  RESTORING: 'HSMs restoring',
  SYNCHRONIZING: 'HSMs synchronizing',
  JOINING: 'HSMs awaiting approval',
  PROCESS_FAILED: 'HSMs failed',
  MACHINE_UNAVAILABLE: 'HSM machine unavailable',
  DEVICE_UNAVAILABLE: 'hardware HSM unavailable',
  CERTIFICATE_EXPIRED: 'certificate expired',
  MEMBER_UNREACHABLE: 'HSMs unreachable',
};

/**
 * Returns the command that gives a cluster's HSMs their unlock code, with a hint on running it. For a cluster
 * with a key store, or from a backup, that is `key-store unlock`, because `hsm unlock` needs the cluster's
 * addresses saved on the user's machine, and does not reconnect a failed key store.
 */
export function unlockStep(cluster: Cluster, { region, stores }: Surroundings) {
  const { ClusterId = '', SourceBackupId, TenantHosts } = cluster;
  const step = (command: string, hint: string) => ({ command: onTenantHosts(command, TenantHosts), hint });
  if (stores.some((store) => store.CloudHsmClusterId === ClusterId))
    return step(
      commandIn(region, 'key-store unlock', ClusterId),
      'If you have moved the key store’s secrets file, add --secrets FILE.',
    );
  if (SourceBackupId !== undefined)
    return step(
      commandIn(region, 'key-store unlock --secrets FILE', ClusterId),
      'FILE is the secrets file of the cluster that the backup was made of. If that cluster had no such file, see docs/reference/hsm.md#restore-a-cluster-from-an-older-backup.',
    );
  return step(
    `lockholm hsm unlock --cluster-id ${quote(ClusterId)}`,
    'The command needs the cluster’s saved profile on your machine.',
  );
}

const restoreStep = ({ ClusterId = '', TenantHosts }: Cluster, region: string): string =>
  onTenantHosts(commandIn(region, 'key-store restore', ClusterId), TenantHosts);

/** Describes the faults of a cluster's HSMs, as if no other HSM were working. */
function hsmFault(cluster: Cluster, around: Surroundings): Fault | undefined {
  const { Hsms = [] } = cluster;
  const having = (code: HsmStateCode) => Hsms.filter(({ StateCode }) => StateCode === code);
  const namesOf = (hsms: readonly Hsm[]) => hsms.map(({ HsmId }) => HsmId).join(', ');
  const locked = having('LOCKED');
  if (locked.length > 0) {
    const { command, hint } = unlockStep(cluster, around);
    const advice = `These HSMs are locked after a restart or a restore: ${namesOf(locked)}. The command below supplies the unlock code. ${hint}`;
    return unusable(hsmCauses.LOCKED, advice, command);
  }
  // An HSM that may still work comes before the advice to go back to a backup.
  const faulty = Hsms.filter(({ StateCode }) => StateCode !== undefined);
  const hsm = faulty.find(({ StateCode }) => !isDeadHsm(StateCode)) ?? faulty[0];
  if (hsm?.StateCode === undefined) return undefined;
  const cause = hsmCauses[hsm.StateCode];
  if (!isDeadHsm(hsm.StateCode)) return unusable(cause, `${hsm.HsmId}: ${hsm.StateMessage}`);
  return unusable(
    cause,
    `The files of these HSMs were altered, lost or erased: ${namesOf(faulty)}. If you still need their keys, the command below replaces the HSMs. It first names any keys that would be lost.`,
    restoreStep(cluster, around.region),
  );
}

export function clusterFault(cluster: Cluster, around: Surroundings): Fault | undefined {
  const { State = 'UNINITIALIZED', StateMessage = '', Hsms = [] } = cluster;
  const fault = hsmFault(cluster, around);
  if (State === 'DEGRADED') return fault ?? unusable('no active HSM', StateMessage);
  if (State !== 'ACTIVE') return unusable(State.toLowerCase().replaceAll('_', ' '), inactiveAdvice(State));
  // A cluster also stays ACTIVE without HSMs, and while its only HSMs are being created or deleted.
  if (Hsms.length === 0)
    return unusable(
      'no HSMs',
      'The cluster has no HSMs. The command below restores them from a backup, and first names any keys that would be lost.',
      restoreStep(cluster, around.region),
    );
  if (Hsms.every((hsm) => hsm.State === 'CREATE_IN_PROGRESS' || hsm.State === 'DELETE_IN_PROGRESS'))
    return (
      fault ??
      unusable(
        'no active HSM',
        'All HSMs are being created or deleted. The cluster’s page shows their progress.',
      )
    );
  return fault && { ...fault, kind: 'degraded', reason: 'an HSM needs attention' };
}

function inactiveAdvice(state: Cluster['State']): string {
  if (state === 'DELETED' || state === 'DELETE_IN_PROGRESS')
    return 'To use the cluster’s keys again, create a cluster from one of its backups.';
  return 'The cluster’s setup is not complete. If lockholm key-store create was interrupted, run it again. Otherwise see docs/kms/cloudhsm-clusters.md.';
}

function connectionFault(store: Store, cluster: Cluster | undefined, region: string): Fault | undefined {
  const connect = commandIn(region, 'key-store connect', store.CustomKeyStoreName ?? '');
  const command = onTenantHosts(connect, cluster?.TenantHosts);
  switch (store.ConnectionState ?? 'FAILED') {
    case 'CONNECTED':
      if (store.XksProxyFailure === undefined) return undefined;
      return unusable(
        'proxy failing',
        `The latest use of one of the store’s keys failed. ${store.XksProxyFailure} The next successful use clears this state.`,
      );
    case 'CONNECTING':
      return unusable('key store connecting', 'KMS is logging in to the HSMs. Wait until it has finished.');
    case 'DISCONNECTING':
      return unusable(
        'key store disconnecting',
        'KMS is logging out of the HSMs. If that does not finish, check that every HSM is running and unlocked.',
      );
    case 'DISCONNECTED':
      return unusable(
        'key store disconnected',
        'KMS cannot use the store’s keys until you connect it.',
        command,
      );
    case 'FAILED':
      return unusable(
        'connection failed',
        `KMS could not connect to the key store. Look up ${store.ConnectionErrorCode ?? 'the error'} in docs/reference/hsm.md, fix the cause, and connect the store again.`,
        command,
      );
  }
}

/** Returns the fault of a key that the HSMs of this cluster lack. */
export const missingKeyFault = (cluster: Cluster, region: string): Fault =>
  unusable(
    'missing from the HSMs',
    'The HSMs lack this key, for example because they were reverted or restored from an older backup. The command below recovers the key if a backup or a related cluster has it.',
    restoreStep(cluster, region),
  );

const missingKeysFault = (
  { MissingKeys, CloudHsmClusterId: ClusterId }: Store,
  cluster: Cluster | undefined,
  region: string,
): Fault | undefined =>
  MissingKeys && {
    kind: 'degraded',
    reason: 'keys missing',
    advice:
      'The HSMs lack at least one key, which the list of keys marks. The command below recovers such keys if a backup or a related cluster has them.',
    command: restoreStep(cluster ?? { ClusterId }, region),
  };

/** Returns the fault of a key store. Without its `cluster`, only the store itself is checked. */
export function storeFault(store: Store, cluster: Cluster | undefined, region: string): Fault | undefined {
  const ofCluster = cluster && clusterFault(cluster, { region, stores: [store] });
  // A store can connect only once its HSMs work.
  if (ofCluster?.kind === 'unusable') return ofCluster;
  return connectionFault(store, cluster, region) ?? ofCluster ?? missingKeysFault(store, cluster, region);
}

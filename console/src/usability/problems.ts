/**
 * Decides whether a key, a key store or a cluster can be used.
 *
 * AWS's states do not answer that: a key stays Enabled, and its store stays CONNECTED, while their HSMs are
 * locked or erased. So a key inherits the problem of its store, and a store inherits that of its cluster.
 * Each function returns undefined only if it has seen every link of that chain, and found no problem.
 */
import type { UseQueryResult } from '@tanstack/react-query';
import { type Cluster, cloudhsm, type Hsm, type HsmStateCode } from '../api/cloudhsm.ts';
import { lockholmCommand, quote } from '../api/command.ts';
import { hasCode } from '../api/error.ts';
import type { KeyState, CustomKeyStoresListEntry as Store } from '../api/kms.ts';
import { inWords, isChanging } from '../components/state.tsx';

export interface Problem {
  /** A `degraded` resource still works. The last two kinds mean that the console cannot tell. */
  readonly kind: 'unusable' | 'degraded' | 'unknown' | 'loading';
  /** A few words for a table cell. */
  readonly title: string;
  /** Sentences that give the cause, and say what to do. */
  readonly advice: string;
  readonly command?: string | undefined;
}

/** The Region's key stores and clusters, on which keys depend. */
export interface Backends {
  readonly stores: UseQueryResult<readonly Store[]>;
  readonly clusters: UseQueryResult<readonly Cluster[]>;
}

const unusable = (cause: string, advice: string, command?: string): Problem => ({
  kind: 'unusable',
  title: `Unusable: ${cause}`,
  advice,
  command,
});

export const unknown = (advice: string): Problem => ({ kind: 'unknown', title: 'Usability unknown', advice });

export const LOADING: Problem = { kind: 'loading', title: 'Loading', advice: '' };

/** Explains why a query has not returned a resource. `what` names the resource, such as `The key store`. */
function notLoaded(what: string, { error, isFetching }: UseQueryResult): Problem {
  if (error) return unknown(`${what} could not be checked. ${error.message}`);
  return isFetching ? LOADING : unknown(`${what} was not found in this account and Region.`);
}

const hsmCauses: Readonly<Record<HsmStateCode, string>> = {
  LOCKED: 'HSMs locked',
  ZEROIZED: 'HSMs zeroized',
  HALTED: 'HSMs halted',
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
 * with a key store, that is `key-store unlock`, because `hsm unlock` needs the cluster's addresses saved on
 * the user's machine, and does not reconnect a failed key store.
 */
export const unlockStep = (clusterId: string, stores: readonly Store[] = []) =>
  stores.some((store) => store.CloudHsmClusterId === clusterId)
    ? {
        command: lockholmCommand('key-store unlock', clusterId),
        hint: 'If the key store’s secrets file is not in ~/lockholm-secrets, add --secrets FILE.',
      }
    : {
        command: `lockholm hsm unlock --cluster-id ${quote(clusterId)}`,
        hint: 'The command needs the cluster’s saved profile on your machine.',
      };

/** Describes the faults of a cluster's HSMs, as if no other HSM were working. */
function hsmProblem({ ClusterId = '', Hsms = [] }: Cluster, { stores }: Backends): Problem | undefined {
  const having = (code: HsmStateCode) => Hsms.filter(({ StateCode }) => StateCode === code);
  const namesOf = (hsms: readonly Hsm[]) => hsms.map(({ HsmId }) => HsmId).join(', ');
  const locked = having('LOCKED');
  if (locked.length > 0) {
    const { command, hint } = unlockStep(ClusterId, stores.data);
    const advice = `A restart has locked ${namesOf(locked)}. The command below supplies the unlock code. ${hint}`;
    return unusable(hsmCauses.LOCKED, advice, command);
  }
  // An HSM that may still have the keys comes before the advice to go back to a backup.
  const other = Hsms.find(({ StateCode }) => StateCode !== undefined && StateCode !== 'ZEROIZED');
  if (other?.StateCode) return unusable(hsmCauses[other.StateCode], `${other.HsmId}: ${other.StateMessage}`);
  const erased = having('ZEROIZED');
  if (erased.length === 0) return undefined;
  return unusable(
    hsmCauses.ZEROIZED,
    `The keys in these HSMs were erased: ${namesOf(erased)}. Only keys that another HSM or a backup has can be recovered. Delete the erased HSMs, so that you can replace them.`,
    erased.map(({ HsmId }) => cloudhsm.command('DeleteHsm', { ClusterId, HsmId })).join('\n'),
  );
}

export function clusterProblem(cluster: Cluster, backends: Backends): Problem | undefined {
  const { ClusterId = '', State, StateMessage = '', Hsms = [] } = cluster;
  if (backends.clusters.error) return notLoaded('The HSM cluster', backends.clusters);
  const fault = hsmProblem(cluster, backends);
  if (State === 'DEGRADED') return fault ?? unusable('no active HSM', StateMessage);
  if (State !== 'ACTIVE') return unusable(inWords(State).toLowerCase(), inactiveAdvice(State));
  // A cluster also stays ACTIVE without HSMs, and while its only HSMs are being created or deleted.
  if (Hsms.length === 0)
    return unusable(
      'no HSMs',
      'The cluster has no HSMs. The command below restores them from the server’s backup. If the server has none, run aws cloudhsmv2 create-hsm, which restores the cluster’s own newest backup. A backup may lack recent keys.',
      lockholmCommand('key-store restore', ClusterId),
    );
  if (Hsms.every((hsm) => isChanging(hsm.State)))
    return (
      fault ??
      unusable(
        'no active HSM',
        'All HSMs are being created or deleted. The cluster’s page shows their progress.',
      )
    );
  return fault && { ...fault, kind: 'degraded', title: 'Degraded: an HSM needs attention' };
}

function inactiveAdvice(state: Cluster['State']): string {
  if (state === 'DELETED' || state === 'DELETE_IN_PROGRESS')
    return 'To use the cluster’s keys again, create a cluster from one of its backups.';
  return 'The cluster’s setup is not complete. If lockholm key-store create was interrupted, run it again. Otherwise see docs/kms/cloudhsm-clusters.md.';
}

function connectionProblem(store: Store): Problem | undefined {
  const command = lockholmCommand('key-store connect', store.CustomKeyStoreName ?? '');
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

const MISSING_KEY_ADVICE =
  'That happens after a restore from a backup that is older than the key. Only a backup that has the key can recover it: see docs/kms/custom-key-stores.md.';

const missingKeysProblem = ({ MissingKeys }: Store): Problem | undefined =>
  MissingKeys && {
    kind: 'degraded',
    title: 'Degraded: keys missing',
    advice: `The HSMs lack at least one key, which the list of keys marks. ${MISSING_KEY_ADVICE}`,
  };

export function storeProblem(store: Store, backends: Backends): Problem | undefined {
  const { stores, clusters } = backends;
  if (stores.error) return notLoaded('The key store', stores);
  const ofConnection = connectionProblem(store);
  if (store.CloudHsmClusterId === undefined) return ofConnection;
  const cluster = clusters.data?.find(({ ClusterId }) => ClusterId === store.CloudHsmClusterId);
  const ofCluster = cluster ? clusterProblem(cluster, backends) : notLoaded('The HSM cluster', clusters);
  // A store can connect only once its HSMs work.
  return ofCluster?.kind === 'unusable'
    ? ofCluster
    : (ofConnection ?? ofCluster ?? missingKeysProblem(store));
}

const pendingDeletion = (id: string): Problem =>
  unusable(
    'pending deletion',
    'The key is scheduled for deletion. To keep the key and its data, cancel the deletion and enable the key.',
    lockholmCommand('key enable', id),
  );

const problemsByKeyState: Readonly<Record<KeyState, (id: string) => Problem | undefined>> = {
  Enabled: () => undefined,
  Updating: () => undefined,
  Creating: () => unusable('being created', 'Wait until KMS has created the key.'),
  Disabled: (id) =>
    unusable(
      'disabled',
      'KMS refuses to use the key until you enable it.',
      lockholmCommand('key enable', id),
    ),
  PendingDeletion: pendingDeletion,
  PendingReplicaDeletion: pendingDeletion,
  PendingImport: () =>
    unusable(
      'pending import',
      'The key’s material was never imported, has expired or was deleted. Import it on the key’s page.',
    ),
  Unavailable: () =>
    unusable(
      'key store not connected',
      'KMS cannot use the key until an administrator connects its key store.',
    ),
};

/** The members that DescribeKey and ListKeyInventory both return. */
interface KeyFacts {
  readonly KeyState?: string | undefined;
  readonly CustomKeyStoreId?: string | undefined;
}

/** Returns the problem of a key. `key` is undefined if the inventory has withheld the key's details. */
export function keyProblem(id: string, key: KeyFacts | undefined, backends: Backends): Problem | undefined {
  if (key?.KeyState === undefined)
    return unknown('You lack the permission kms:DescribeKey on this key, or its records are damaged.');
  const own = problemsByKeyState[key.KeyState as KeyState](id);
  if (key.CustomKeyStoreId === undefined || (own && key.KeyState !== 'Unavailable')) return own;
  const store = backends.stores.data?.find((each) => each.CustomKeyStoreId === key.CustomKeyStoreId);
  const ofStore = store ? storeProblem(store, backends) : notLoaded('The key store', backends.stores);
  if (ofStore?.kind === 'unusable') return ofStore;
  if (store?.MissingKeys?.some(({ KeyArn }) => KeyArn?.endsWith(`/${id}`)))
    return unusable(
      'missing from the HSMs',
      `The HSMs did not have this key when it was last used. ${MISSING_KEY_ADVICE}`,
    );
  return ofStore?.kind === 'degraded' ? own : (own ?? ofStore);
}

/** Returns the problem of a key for which DescribeKey has failed. */
export const undescribedKeyProblem = (error: Error): Problem =>
  hasCode(error, 'NotFoundException')
    ? unusable(
        'key not found',
        'The key does not exist in this Region. KMS cannot decrypt data under a deleted key. Choose another key for new data.',
      )
    : unknown(`The key could not be checked. ${error.message}`);

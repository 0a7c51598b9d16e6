/**
 * Cluster profiles: a user's saved addresses, trust anchor (the CA certificate that authenticates the HSMs)
 * and file paths for an HSM cluster, so that `lockholm hsm` commands need fewer options. A profile contains
 * no secret. See docs/kms/cloudhsm-clusters.md, "Saved profiles".
 */
import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import type { SecretsLocation } from '@lockholm/base/aws/secrets-tag';
import { readFileIfExists } from '@lockholm/base/files/durable-file';
import { ignoreMissing } from '@lockholm/base/files/missing-files';
import type { HsmClusters } from '@lockholm/cloudhsm/operator/list-hsm-clusters';
import { callOperator } from '../client/operator-client.ts';
import { readState, statePath, writePrivateFile, writeState } from '../installation/user-state.ts';
import { Failure } from '../terminal/failure.ts';

export interface ClusterProfile {
  readonly clusterId: string;
  /** Addresses, as `host:port`. */
  readonly hsms: readonly string[];
  /** The name of the cluster's custom key store, and the URL of that store's server. */
  readonly keyStore?: string;
  readonly server?: string;
  /** The HSMs' host name as the user gave it. It overrides the one that the server reports. */
  readonly host?: string | undefined;
  /**
   * The absolute paths of the files with the administrator's password and the unlock code. The files may be
   * missing, because the user can store them offline.
   */
  readonly passwordFile?: string | undefined;
  readonly unlockCodeFile?: string | undefined;
  /** The secrets file that is the only reason why the custody report counts the secrets on a machine. */
  readonly onlyCopy?: { readonly file: string; readonly place: SecretsLocation } | undefined;
  /** For a cluster that was created from a backup, the cluster whose secrets file the user gave for it. */
  readonly sourceClusterId?: string | undefined;
  /** The address of the HSM that holds the user's latest request for approval. It is tried first. */
  readonly preferredHsm?: string;
  /** Set just before the cluster is activated, and cleared once its unlock code is stored. */
  readonly isActivating?: boolean;
}

export const ADMIN = 'admin';
const CLUSTER_ID = /^cluster-[0-9a-zA-Z]+$/;

/** Returns the id, or throws a Failure if it is malformed. Ids come from servers and become file names. */
export function requireClusterId(id: string | undefined): string {
  if (id === undefined || !CLUSTER_ID.test(id)) throw new Failure(`${id} is not the id of a cluster.`);
  return id;
}

const pathOf = (clusterId: string, name: string): string =>
  statePath('clusters', requireClusterId(clusterId), name);
export const anchorPath = (clusterId: string): string => pathOf(clusterId, 'customerCA.crt');

export const readClusterProfile = (clusterId: string): Promise<ClusterProfile | undefined> =>
  readState(pathOf(clusterId, 'profile.json'));

export async function saveClusterProfile(profile: ClusterProfile): Promise<ClusterProfile> {
  await writeState(pathOf(profile.clusterId, 'profile.json'), profile);
  return profile;
}

/** Changes the profile, if the cluster has one. */
export async function updateClusterProfile(
  clusterId: string,
  change: Partial<ClusterProfile>,
): Promise<void> {
  const profile = await readClusterProfile(clusterId).catch(() => undefined);
  if (profile !== undefined) await saveClusterProfile({ ...profile, ...change });
}

/** Returns the saved profiles, and the errors of those that cannot be read. */
export async function listClusterProfiles(): Promise<{
  readonly profiles: readonly ClusterProfile[];
  readonly errors: readonly unknown[];
}> {
  const names = (await readdir(statePath('clusters')).catch(ignoreMissing)) ?? [];
  const errors: unknown[] = [];
  const read = (id: string) => readClusterProfile(id).catch((error: unknown) => void errors.push(error));
  const found = await Promise.all(names.filter((name) => CLUSTER_ID.test(name)).map(read));
  return { profiles: found.flatMap((profile) => profile ?? []), errors };
}

/**
 * Saves the address of an HSM that the CA certificate `anchor` has authenticated. This never replaces a saved
 * trust anchor, because any CA can claim any cluster id.
 */
export async function rememberHsm(clusterId: string, anchor: string, address: string): Promise<void> {
  try {
    const saved = await readFileIfExists(anchorPath(clusterId));
    if (saved === undefined) await writePrivateFile(anchorPath(clusterId), anchor);
    else if (saved !== anchor) return;
    const profile: ClusterProfile = (await readClusterProfile(clusterId)) ?? { clusterId, hsms: [] };
    if (!profile.hsms.includes(address))
      await saveClusterProfile({ ...profile, hsms: [...profile.hsms, address] });
  } catch {
    // Ignore the error. Without a writable home folder, the user has to repeat the options.
  }
}

/**
 * Replaces the saved trust anchor after a renewal, if it equals `former`. The former anchor is kept beside
 * it.
 */
export async function replaceSavedAnchor(clusterId: string, former: string, next: string): Promise<void> {
  if ((await readFileIfExists(anchorPath(clusterId)).catch(() => undefined)) !== former) return;
  await writePrivateFile(pathOf(clusterId, `customerCA-until-${Date.now()}.crt`), former);
  await writePrivateFile(anchorPath(clusterId), next);
}

/** Returns the path if there is such a file. */
export const existingFile = (path: string | undefined): string | undefined =>
  path !== undefined && existsSync(path) ? path : undefined;

export type LocalCluster = HsmClusters['Clusters'][number];

/**
 * The clusters of the server on the folder `data`. The list is empty if this user cannot reach its socket, if
 * the server cannot answer, or if a host runs on that folder. HSMs can be used without their server.
 */
export const localClusters = (data: string): Promise<readonly LocalCluster[]> =>
  callOperator(data, 'ListHsmClusters', {}).then(
    ({ Clusters }) => Clusters,
    (error: unknown) => {
      if (error instanceof Failure) return [];
      throw error;
    },
  );

/** Returns the cluster with this id among `localClusters`, if there is one. */
export const findLocalCluster = async (
  data: string,
  clusterId: string | undefined,
): Promise<LocalCluster | undefined> =>
  clusterId === undefined
    ? undefined
    : (await localClusters(data)).find(({ ClusterId }) => ClusterId === clusterId);

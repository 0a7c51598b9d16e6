/**
 * Finds the KMS keys that a cluster's HSMs lack, and where else they may be.
 *
 * A missing key is *recoverable* if a backup or a related cluster has it or may have it. While a cluster has
 * a recoverable key, none of its backups expires or is overwritten, and its key store takes no new keys: a
 * new key would be in the HSMs but not in that backup, and backups are never merged. This lasts until the
 * owner restores the key, or gives it up by scheduling its deletion.
 */

import type { KeyList } from '@lockholm/keys/hsm/protocol/key-list';
import type { NeededKeys, StoreKey } from '@lockholm/kms';
import type { CloudHsm } from '../dependencies.ts';
import { findMissing, joinLists, listHsmKeys, mayHaveAny, readNeededKeys } from '../key-lists/compare.ts';
import type { ClusterRecord } from '../model/cluster.ts';
import { restoreCommandOf } from '../model/tenant-hosts.ts';
import { compareBackups, listBackups } from './hsm-backups.ts';

export interface HsmKeys {
  readonly needed: NeededKeys;
  /** The keys in the HSMs, or undefined if they are not checked. A cluster without HSMs has none. */
  readonly list: KeyList | undefined;
  /** The needed keys that the HSMs are known to lack. */
  readonly missing: readonly StoreKey[];
  /** The ids of the HSMs that are known to have every needed key. */
  readonly complete: readonly string[];
}

export async function compareHsms(cluster: ClusterRecord, parts: CloudHsm): Promise<HsmKeys> {
  const needed = await readNeededKeys(cluster, parts.keyStores);
  const lists = await listHsmKeys(cluster, parts.host);
  const list = joinLists(cluster, lists);
  const complete = cluster.hsms
    .map(({ id }) => id)
    .filter((id) => findMissing(needed, lists.get(id))?.length === 0);
  return { needed, list, missing: findMissing(needed, list) ?? [], complete };
}

/** A cluster whose HSMs or backups have or may have a missing key. */
export interface KeySource {
  readonly cluster: ClusterRecord;
  /** Set if the key is in a backup, and not in the HSMs. */
  readonly backupId?: string;
  /** Whether the source is known to have a missing key. */
  readonly isChecked: boolean;
}

/**
 * Returns where any of the missing keys can be recovered, or undefined if nowhere. It prefers a source that
 * is known to have a key, and then the cluster's own backups.
 */
export async function findKeySource(
  cluster: ClusterRecord,
  missing: readonly StoreKey[],
  parts: CloudHsm,
): Promise<KeySource | undefined> {
  if (missing.length === 0) return undefined;
  let unchecked: KeySource | undefined;
  for await (const { list, ...source } of listSources(cluster, parts)) {
    if (list === undefined) unchecked ??= { ...source, isChecked: false };
    else if (mayHaveAny(missing, list)) return { ...source, isChecked: true };
  }
  return unchecked;
}

/** Yields the cluster's backups, and then the HSMs and backups of the clusters that share its history. */
async function* listSources(
  own: ClusterRecord,
  parts: CloudHsm,
): AsyncGenerator<Omit<KeySource, 'isChecked'> & { readonly list: KeyList | undefined }> {
  async function* backupsOf(cluster: ClusterRecord) {
    const backups = await listBackups(cluster, parts);
    for await (const { id, list } of compareBackups(backups, { keys: [], isPartial: false }, parts))
      yield { cluster, backupId: id, list };
  }
  yield* backupsOf(own);
  if (parts.images.isUnread) yield { cluster: own, list: undefined };
  for await (const { value: cluster } of parts.clusters.intact(own)) {
    if (cluster.family !== own.family || cluster.id === own.id) continue;
    yield { cluster, list: joinLists(cluster, await listHsmKeys(cluster, parts.host)) };
    yield* backupsOf(cluster);
  }
}

/** Whether the cluster's HSMs lack a KMS key that can be recovered. */
export async function hasRecoverableKeys(cluster: ClusterRecord, parts: CloudHsm): Promise<boolean> {
  const { missing } = await compareHsms(cluster, parts);
  return (await findKeySource(cluster, missing, parts)) !== undefined;
}

export const recoverableKeysAdvice = (cluster: ClusterRecord): string =>
  `The HSMs of ${cluster.id} lack KMS keys that can be recovered. Schedule the deletion of those keys, or restore them: ${restoreCommandOf(cluster)}`;

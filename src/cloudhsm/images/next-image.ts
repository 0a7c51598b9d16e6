/**
 * Decides whether a cluster's image is replaced, wherever its HSMs run.
 *
 * The repository has one current image of each cluster, which may be the last copy of a key. HSMs can lose
 * keys, for example if their machine is reverted, or if they are restored from an older backup. So the HSMs'
 * keys are compared before an image is requested. While they lack a KMS key that the image has or may have,
 * the image stays. It also stays while they are reverted, because they may then lack any user or key.
 */

import type { KeyList } from '@lockholm/keys/hsm/protocol/key-list';
import type { HsmHosts } from '@lockholm/keys/hsm-host/hosts';
import type { KeyStores } from '@lockholm/kms';
import { findMissing, listHsmKeys, mayHaveAny } from '../key-lists/compare.ts';
import { includesAll, isLastCopy, readProtectedKeys } from '../key-lists/last-copy.ts';
import { ownerOf, type StoredLists } from '../key-lists/stored-lists.ts';
import type { ClusterRecord } from '../model/cluster.ts';
import type { Clusters } from '../model/cluster-lookup.ts';
import { restoreCommandOf } from '../model/tenant-hosts.ts';
import { type ChangeCounts, hasSameChanges } from './change-counts.ts';
import type { ClusterImage } from './image.ts';
import { type Reverts, revertedAdvice } from './reverts.ts';

export interface ImageParts {
  readonly host: HsmHosts;
  readonly clusters: Clusters;
  readonly keyStores: KeyStores;
  readonly lists: StoredLists;
  readonly reverts: Reverts;
}

export interface ImageRequest {
  readonly cluster: ClusterRecord;
  readonly previous: ClusterImage | undefined;
  /** The ids of the active HSMs that can make an image. */
  readonly sources: readonly string[];
  readonly changes: ChangeCounts;
  /** Whether to replace an image that is current. */
  readonly renew: boolean;
}

export interface NextImage {
  /** Whether the previous image has all that the HSMs are known to have. */
  readonly isCurrent: boolean;
  /** The key list of a current image, if an HSM has just confirmed it. */
  readonly list?: KeyList | undefined;
  /** The HSMs from which to request a new image. It is empty if the previous image stays. */
  readonly sources: readonly string[];
  /** Why active HSMs may not replace an image that is not current. */
  readonly refusal?: string;
}

export async function planNextImage(request: ImageRequest, parts: ImageParts): Promise<NextImage> {
  const { cluster, previous, sources, changes, renew } = request;
  const { reverted, isSuspected } = await parts.reverts.find(cluster, previous);
  if (reverted.size > 0) return { isCurrent: false, sources: [], refusal: revertedAdvice(cluster) };
  if (isSuspected) return { isCurrent: false, sources: [], refusal: suspicionAdvice(cluster) };
  if (previous === undefined) return { isCurrent: false, sources };
  const { content } = previous;
  const listed = await listHsmKeys(cluster, parts.host);
  const lists = [...listed.values()];
  const isSilent = lists.length === 0 && sources.length > 0;
  // HSMs that were reverted can reach the image's counts again with other changes.
  const isBeforeRevert = previous.created <= (cluster.revertAccepted ?? -Infinity);
  const isCurrent =
    !isSilent &&
    !isBeforeRevert &&
    !previous.isLeftBehind &&
    hasSameChanges(content, changes) &&
    lists.every(({ id }) => id === content.keyList);
  const confirmed = { isCurrent, list: isCurrent ? lists[0] : undefined };
  if (sources.length === 0 || (isCurrent && !renew)) return { ...confirmed, sources: [] };
  const saved = await parts.lists.read(ownerOf(cluster), content);
  // In the usual case no key has disappeared, and no KMS row needs to be read.
  const complete = sources.filter((hsmId) => includesAll(listed.get(hsmId), saved));
  if (complete.length > 0) return { ...confirmed, sources: complete };
  const refusals = await findRefusals(request, saved, parts);
  const allowed = sources.filter((_, index) => refusals[index] === undefined);
  const refusal = allowed.length === 0 && refusals[0];
  return { ...confirmed, sources: allowed, ...(refusal && { refusal }) };
}

const suspicionAdvice = (cluster: ClusterRecord): string =>
  `An HSM may have been reverted, so the earlier backup is kept. To check it: ${restoreCommandOf(cluster)}`;

/** Returns for each source why it may not replace the image, or undefined if it may. */
async function findRefusals(
  { cluster, sources }: ImageRequest,
  saved: KeyList | undefined,
  parts: ImageParts,
): Promise<readonly (string | undefined)[]> {
  const { host } = parts;
  const keys = await readProtectedKeys(cluster, parts);
  // List the keys again, because the rows must be read first.
  const listed = await listHsmKeys(cluster, host);
  return sources.map((hsmId) => {
    const list = listed.get(hsmId);
    if (list === undefined) return 'An HSM does not respond.';
    if (mayHaveAny(findMissing(keys.needed, list) ?? [], saved))
      return `The HSMs lack KMS keys, so the earlier backup is kept. To restore them: ${restoreCommandOf(cluster)}`;
    if (!isLastCopy(keys, list, saved)) return undefined;
    return keys.needed.isPartial
      ? 'A database row of the account’s KMS keys or key stores is damaged, so the earlier backup is kept. The operator can find the row with: lockholm admin scrub'
      : 'The HSMs lack KMS keys of a key store that now uses a related cluster, so the earlier backup is kept.';
  });
}

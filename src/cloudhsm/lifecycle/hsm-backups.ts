/**
 * Lists the backups from which a cluster can be restored, and chooses among them. To users, a cluster's image
 * in the server's backup and its CloudHSM backups are all just HSM backups. `status`, the drill, CreateHsm
 * and `lockholm key-store restore` get their backup from `chooseBackup`, so they agree.
 */
import { ServiceError } from '@lockholm/base/errors';
import { retry } from '@lockholm/base/scheduling/retry';
import { yieldIfDue } from '@lockholm/base/scheduling/time-slice';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import type { KeyList } from '@lockholm/keys/hsm/protocol/key-list';
import type { HostClient } from '@lockholm/keys/hsm-host/client';
import type { NeededKeys, StoreKey } from '@lockholm/kms';
import { ignoreDamage } from '@lockholm/platform/database/damage';
import type { CloudHsm } from '../dependencies.ts';
import type { StoredImage } from '../images/image.ts';
import { findMissing, withinDeadline } from '../key-lists/compare.ts';
import type { ListOwner } from '../key-lists/stored-lists.ts';
import { type BackupContent, type BackupRecord, remoteCopiesOf } from '../model/backup.ts';
import { type ClusterRecord, hasHadHsms } from '../model/cluster.ts';

/** A backup of a cluster's HSMs. It has a `row`, an `image`, or both if a restore has used the image. */
export interface HsmBackup extends ListOwner {
  readonly id: string;
  /** Milliseconds since the epoch. */
  readonly created: number;
  readonly content: BackupContent | undefined;
  readonly row?: BackupRecord;
  readonly image?: StoredImage;
}

export interface ComparedBackup extends HsmBackup {
  readonly list: KeyList | undefined;
  /** The needed keys that the backup lacks, or undefined if that is not checked. */
  readonly missing: readonly StoreKey[] | undefined;
}

/** A backup, and from where a restore would get it. */
export interface LocatedBackup extends ComparedBackup {
  readonly place:
    | { readonly kind: 'image'; readonly image: StoredImage }
    | { readonly kind: 'machine'; readonly zone: string; readonly header: Uint8Array }
    | { readonly kind: 'unreachable' };
  /** The best backup, if `chooseBackup` has passed over it because it cannot be read. */
  readonly passedOver?: ComparedBackup | undefined;
}

/**
 * Returns the cluster's backups, newest first: its image, its own CloudHSM backups, and the backup from which
 * it was created. A backup that its owner has deleted is never listed, and neither is one with a damaged row.
 */
export async function listBackups(cluster: ClusterRecord, parts: CloudHsm): Promise<readonly HsmBackup[]> {
  const { account, region, id: clusterId, sourceBackupId, sourceAccount = account } = cluster;
  const rows = await parts.backups.intactOf(cluster);
  const source =
    sourceBackupId &&
    (await parts.backups.get({ account: sourceAccount, region }, sourceBackupId).catch(ignoreDamage));
  const image = cluster.state === 'ACTIVE' ? parts.images.newestOf(clusterId) : undefined;
  const backups: HsmBackup[] = [...rows, ...(source ? [source.value] : [])]
    .filter(({ state }) => state === 'READY')
    .map((row) => ({ ...row, content: row.content, row, ...(row.id === image?.backupId && { image }) }));
  if (image !== undefined && rows.every(({ id }) => id !== image.backupId))
    backups.push({ ...image, account, id: image.backupId, image });
  return backups.sort((a, b) => b.created - a.created);
}

/** Yields each backup with the needed keys that it lacks. Backups with the same list are compared once. */
export async function* compareBackups(
  backups: readonly HsmBackup[],
  needed: NeededKeys,
  { lists }: Pick<CloudHsm, 'lists'>,
): AsyncGenerator<ComparedBackup> {
  let last: Pick<ComparedBackup, 'list' | 'missing'> | undefined;
  for (const backup of backups) {
    if (last?.list === undefined || last.list.id !== backup.content?.keyList) {
      await yieldIfDue();
      const list = await lists.read(backup, backup.content);
      last = { list, missing: findMissing(needed, list) };
    }
    yield { ...backup, ...last };
  }
}

/**
 * Yields the backups in the order in which a restore prefers them. First come those that have every needed
 * key, and then those that lack the fewest, each newest first. Backups that are not checked come last, unless
 * they are newer than all that are known to lack a key. A backup of reverted HSMs counts as older than all
 * others.
 */
export async function* rankBackups(
  backups: readonly HsmBackup[],
  needed: NeededKeys,
  parts: Pick<CloudHsm, 'lists'>,
): AsyncGenerator<ComparedBackup> {
  const later: { readonly backup: HsmBackup; readonly rank: number }[] = [];
  let isAnyLacking = false;
  for await (const compared of compareBackups(withRevertedLast(backups), needed, parts)) {
    const { list: _list, missing, ...backup } = compared;
    if (missing?.length === 0) {
      yield compared;
      continue;
    }
    isAnyLacking ||= missing !== undefined;
    later.push({ backup, rank: missing?.length ?? (isAnyLacking ? Number.MAX_SAFE_INTEGER : 0) });
  }
  // Compare again, because keeping the lists of all backups would take too much memory.
  const sorted = later.sort((a, b) => a.rank - b.rank).map(({ backup }) => backup);
  yield* compareBackups(sorted, needed, parts);
}

export const withRevertedLast = (backups: readonly HsmBackup[]): readonly HsmBackup[] => [
  ...backups.filter(({ content }) => !content?.isReverted),
  ...backups.filter(({ content }) => content?.isReverted),
];

/** How long all checks of files may take in one search. A tenant's machine can be slow on purpose. */
const SEARCH_MS = 10_000;

/** Yields the backups with their places. It omits those whose file is known to be missing or damaged. */
export async function* locateBackups(
  cluster: ClusterRecord,
  backups: AsyncIterable<ComparedBackup>,
  parts: CloudHsm,
): AsyncGenerator<LocatedBackup> {
  const end = performance.now() + SEARCH_MS;
  for await (const backup of backups) {
    const { row, image } = backup;
    const file = row && (performance.now() < end ? await locateFile(cluster, row, parts) : UNREACHABLE);
    const isImageUsed = image && file?.kind !== 'machine' && (await isIntact(image, cluster, parts));
    const place = isImageUsed ? ({ kind: 'image', image } as const) : (file ?? (image && UNREACHABLE));
    if (place !== undefined) yield { ...backup, place };
  }
}

/** Returns the backup that a restore would use: the first in rank that can be reached, or else the first. */
export async function chooseBackup(
  cluster: ClusterRecord,
  backups: readonly HsmBackup[],
  needed: NeededKeys,
  parts: CloudHsm,
): Promise<LocatedBackup | undefined> {
  // `locateBackups` omits the best backup if its file is missing or damaged, so note it beforehand.
  let best: ComparedBackup | undefined;
  async function* ranked() {
    for await (const backup of rankBackups(backups, needed, parts)) {
      best ??= backup;
      yield backup;
    }
  }
  let unreachable: LocatedBackup | undefined;
  for await (const backup of locateBackups(cluster, ranked(), parts)) {
    if (backup.place.kind !== 'unreachable')
      return { ...backup, passedOver: best?.id === backup.id ? undefined : best };
    unreachable ??= backup;
  }
  return unreachable;
}

const UNREACHABLE = { kind: 'unreachable' } as const;

/**
 * Returns false if an image is damaged or cannot be read. The repository verifies the checksum of the whole
 * copy. An account that is reading too many images at once gets no check.
 */
async function isIntact(
  image: StoredImage,
  { account }: ClusterRecord,
  { images }: CloudHsm,
): Promise<boolean> {
  try {
    return (await images.read(account, image, 0, 0)) !== undefined;
  } catch (error) {
    if (error instanceof ServiceError && error.code === 'ThrottlingException') return true;
    throw error;
  }
}

/** Finds a zone whose machine has the backup's file. Returns undefined if no machine can have it. */
async function locateFile(
  cluster: ClusterRecord,
  row: BackupRecord,
  { host: hosts }: CloudHsm,
): Promise<LocatedBackup['place'] | undefined> {
  const isLocal = hasHadHsms(cluster) && cluster.elsewhere === undefined;
  const without = new Set<string | undefined>();
  for (const zone of Object.keys(cluster.subnets)) {
    const host = isLocal ? hosts.local : hosts.forZone(cluster.account, zone);
    const isConnected = host !== undefined && (host === hosts.local || host.machineId !== undefined);
    if (!isConnected || without.has(host.machineId)) continue;
    const checked = checkFile(host, row);
    const header = await (host === hosts.local ? checked : withinDeadline(checked));
    if (header === 'absent') without.add(host.machineId);
    else if (header !== undefined) return { kind: 'machine', zone, header };
  }
  const holders = [...(row.elsewhere === undefined ? [undefined] : []), ...remoteCopiesOf(row)];
  return holders.every((machine) => without.has(machine)) ? undefined : UNREACHABLE;
}

/** Returns the header of a backup's file, `absent` if it is missing or damaged, or undefined if unknown. */
async function checkFile(host: HostClient, row: BackupRecord): Promise<Uint8Array | 'absent' | undefined> {
  const request = { backupId: row.id };
  try {
    const { sha256, header } = await onceStarted(host, () => host.call('checkBackup', request));
    // Each machine writes a file of its own, and the row has the hash of only one. The row of an image that a
    // tenant has decrypted has the hash of the encrypted image.
    const hasKnownHash = row.content?.completed !== undefined && remoteCopiesOf(row).length <= 1;
    const isUnchanged = !hasKnownHash || Buffer.from(sha256).toString('hex') === row.content?.sha256;
    return header.length > 0 && isUnchanged ? Buffer.from(header) : 'absent';
  } catch (error) {
    if (!(error instanceof HsmError)) throw error;
    return error.code === 'not-found' || error.code === 'refused' ? 'absent' : undefined;
  }
}

/** Repeats a call while the host on the server's own machine starts, which it does when first needed. */
export const onceStarted = <T>(host: HostClient, call: () => Promise<T>): Promise<T> =>
  retry(call, {
    isTransient: (error) =>
      host.machine === undefined &&
      host.isOpened &&
      error instanceof HsmError &&
      error.code === 'unavailable',
    attempts: 50,
    pauseMs: 200,
  });

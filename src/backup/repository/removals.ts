/**
 * Makes removals from a backup repository safe when its writer changes. Every removal goes through this file.
 *
 * A leader can freeze just before a removal, and carry it out much later, when another leader has taken over.
 * That must never destroy a file that the new leader relies on. So all writers follow one rule:
 *
 * **A name that a writer may have decided to remove is never needed again.**
 *
 * Most names are unique, and so meet the rule anyway. The name of a *copy* (a file with one object or volume
 * block) is not unique: the same block can be written again. So a writer first stores a list of the copies
 * that it is about to remove, and deletes the list afterwards. A later writer that finds such a list retires
 * those names permanently, and uses aliases instead.
 */

import { hash } from 'node:crypto';
import { randomUUID } from '@lockholm/base/crypto/random';
import { BackupError, damagedFile, ignoreDamage } from '../errors.ts';
import { type CopySource, type ReadChunk, readCopy, storedCopies, writeCopy } from './copies.ts';
import type { RecoveryPoint } from './recovery-point.ts';
import type { WritableRepository } from './repository.ts';
import {
  aliasName,
  endName,
  isObjectCopy,
  listIds,
  listNumbered,
  pointName,
  pointNumberOf,
  putFile,
  RETIRED,
  startName,
} from './repository.ts';
import { isRefusedWrite } from './reserve.ts';

/** The calls that the repository's child process offers, without the protection of `guardRemovals`. */
export interface UnguardedAccess extends WritableRepository {
  /** Copies content to the repository, unless it is there. Returns false if the source lacks it too. */
  copy(name: string, source: CopySource, replaces?: boolean): Promise<boolean>;
}

export interface RepositoryAccess extends Omit<WritableRepository, 'remove' | 'moveMarker'> {
  /**
   * Copies content to the repository, unless it is there. Returns false if the source lacks it too. If an
   * unfinished removal has listed the name, the copy gets an alias instead.
   */
  copy(name: string, source: CopySource | ReadChunk): Promise<boolean>;
  /**
   * Like `copy`, but replaces a damaged copy. The damaged copy stays unless the source matches its checksum.
   */
  replaceCopy(name: string, source: CopySource | ReadChunk): Promise<boolean>;
  /** Removes unfinished uploads. Their names are random, so none is needed again. */
  removeUploads(): Promise<void>;
  /** Removes a file whose name is never used again: an upload, an archive or the copy of an object. */
  removeUnique(name: string): Promise<void>;
  /**
   * Durably writes the end marker, the empty file that records the newest number, and removes the earlier
   * ones. Recovery point `number` MUST be durable, so that later writers use higher numbers.
   */
  markEnd(number: number): Promise<void>;
  /**
   * Removes earlier recovery points. Unless the repository refuses the write, the start marker of `kept` (an
   * empty file that names the oldest retained point) MUST be written first, so that readers already ignore
   * those points. Files that pass `isSpared` stay. `afterEach` runs after each removal.
   */
  removePointsBefore(
    kept: RecoveryPoint,
    afterEach?: () => Promise<void>,
    isSpared?: (name: string) => boolean,
  ): Promise<void>;
  /** Removes copies. Their names can be needed again, so they are first listed for later writers. */
  removeCopies(names: readonly string[], checks: RemovalChecks): Promise<void>;
  /**
   * Makes the next copy read the lists of unfinished removals again. It MUST NOT overlap with `removeCopies`.
   */
  rereadRemovals(): void;
}

interface RemovalChecks {
  /**
   * MUST reject if another writer has added a recovery point. Confirming that this node still leads is not
   * enough, because a promoted server has another database.
   */
  readonly requireSoleWriter: () => Promise<void>;
  readonly isNeeded?: (name: string) => boolean;
}

const REMOVING = 'removing';
const FINGERPRINT_SIZE = 6;
const NAMES_PER_LIST = 1000;
/** Each interrupted pruning adds one list. This bounds the memory that a hostile repository can take. */
const MAX_RETIRED = 4000;

/**
 * Returns a short hash of a name, so that a million fit in memory. A collision is harmless: a file is only
 * kept for longer, or gets an alias.
 */
export const fingerprintOf = (data: string | Buffer): number =>
  hash('sha256', data, 'buffer').readUIntBE(0, FINGERPRINT_SIZE);

/**
 * Wraps the access, so that it removes files only by the rule above. In a high-availability cluster,
 * `access.remove` MUST confirm that this node still leads. That ensures that a list was stored before any
 * successor began.
 */
export function guardRemovals(access: UnguardedAccess): RepositoryAccess {
  const { remove, moveMarker, ...rest } = access;
  let hasRemovedEnds = false;
  // The cached lists of retired names. `reload` drops the cache and rethrows.
  let loading: ReturnType<typeof loadRetired> | undefined;
  const reload = (error: unknown): never => {
    loading = undefined;
    throw error;
  };
  const retired = () => (loading ??= loadRetired(access).catch(reload));
  const running = new Set<Promise<void>>();

  async function removeListed(names: readonly string[], { requireSoleWriter, isNeeded }: RemovalChecks) {
    const { fingerprints } = await retired();
    const listed = names.map(fingerprintOf).filter((each) => !fingerprints.has(each));
    const list = `${REMOVING}/${randomUUID()}`;
    if (listed.length > 0)
      await access.copy(list, encodeList(listed)).catch(async (error: unknown) => {
        if (!isRefusedWrite(error)) throw error;
        // The copies of objects need no list, so their removal can make space for it.
        for (const name of names.filter(isObjectCopy)) if (!isNeeded?.(name)) await remove(name);
        await access.copy(list, encodeList(listed));
      });
    // Check again, because a successor that started before the list was stored has not read it.
    await requireSoleWriter();
    for (const name of names) {
      if (isNeeded?.(name)) continue;
      // A failed removal may still take effect. Reloading the lists retires this one, as if a former leader
      // had left it.
      const removal = remove(name).catch(reload);
      running.add(removal);
      await removal.finally(() => running.delete(removal));
    }
    if (listed.length > 0) await remove(list);
  }

  async function usableName(name: string): Promise<string> {
    await Promise.allSettled(running);
    const { ids, fingerprints } = await retired();
    const isUsable = (each: string): boolean => !fingerprints.has(fingerprintOf(each));
    if (isUsable(name)) return name;
    const aliases = ids.map((id) => aliasName(name, id)).filter(isUsable);
    // Prefer an alias that exists. A new list can sort first, and copying again may be impossible, because
    // the server may no longer have the content.
    for (const alias of aliases) if ((await access.size(alias)) !== undefined) return alias;
    // The alias for the newest list cannot be in any list, so one is always usable unless the lists are
    // damaged.
    if (aliases[0] === undefined) throw damagedFile(RETIRED);
    return aliases[0];
  }

  return {
    ...rest,
    async copy(wanted, source) {
      const name = wanted.startsWith('files/') ? await usableName(wanted) : wanted;
      if (typeof source !== 'function') return access.copy(name, source);
      return (await access.copy(name, null)) || writeCopy(access, name, source, () => undefined);
    },
    async replaceCopy(wanted, source) {
      const name = await usableName(wanted);
      const isReplaced = await (typeof source === 'function'
        ? writeCopy(access, name, source, () => undefined, true)
        : access.copy(name, source, true));
      if (!isReplaced) return false;
      // Readers take the first name that exists. Those before the usable one are retired, and so can be
      // removed.
      const { fingerprints } = await retired();
      for await (const stored of storedCopies(access, wanted))
        if (fingerprints.has(fingerprintOf(stored.name))) await remove(stored.name);
      return true;
    },
    async removeUploads() {
      for (const id of await listIds(access, 'partial')) await remove(`partial/${id}`);
    },
    removeUnique: (name) => remove(name),
    async markEnd(number) {
      // The first call lists the folder, because an interrupted writer may have left several markers.
      if (hasRemovedEnds && (await moveMarker(endName(number - 1), endName(number)))) return;
      await putFile(access, endName(number), '');
      for (const name of await listNumbered(access, 'end')) if (name < endName(number)) await remove(name);
      hasRemovedEnds = true;
    },
    async removePointsBefore({ number, id, clusters }, afterEach, isSpared) {
      const kept = [pointName(number), startName(number), ...clusters.map(({ copy }) => copy)];
      // Files with the same number but another id come from failed attempts before the snapshot.
      const isKept = (name: string) =>
        pointNumberOf(name) > number || name.includes(id) || kept.includes(name);
      // The newest go first, so that the remaining recovery points can be restored even without the start
      // marker.
      for (const folder of ['points', 'snapshots', 'content', 'ranges', 'clusters', 'thinned', 'start'])
        for (const name of (await listNumbered(access, folder)).toReversed())
          if (!isKept(name) && !isSpared?.(name)) await remove(name).then(afterEach);
    },
    async removeCopies(names, checks) {
      // Check before listing anything, because the names could belong to a successor's new copies.
      await checks.requireSoleWriter();
      for (let at = 0; at < names.length; at += NAMES_PER_LIST)
        await removeListed(names.slice(at, at + NAMES_PER_LIST), checks);
    },
    rereadRemovals() {
      loading = undefined;
    },
  };
}

/**
 * Moves the lists of unfinished removals to `retired/`, where their writers will not delete them. Returns the
 * ids and the fingerprints (hashed names) of all retired lists.
 */
async function loadRetired(access: UnguardedAccess) {
  const known = await listIds(access, RETIRED);
  for (const id of await listIds(access, REMOVING)) {
    const list = known.includes(id) ? [] : await readList(access, `${REMOVING}/${id}`);
    if (list.length > 0) await access.copy(`${RETIRED}/${id}`, encodeList(list));
    await access.remove(`${REMOVING}/${id}`);
  }
  const ids = await listIds(access, RETIRED);
  if (ids.length > MAX_RETIRED)
    throw new BackupError('damaged', `${RETIRED} has more than ${MAX_RETIRED} lists: use a new repository`);
  const lists = await Array.fromAsync(ids, (id) => readList(access, `${RETIRED}/${id}`));
  return { ids, fingerprints: new Set(lists.flat()) };
}

function encodeList(fingerprints: readonly number[]): Buffer {
  const bytes = Buffer.alloc(fingerprints.length * FINGERPRINT_SIZE);
  for (const [i, each] of fingerprints.entries())
    bytes.writeUIntBE(each, i * FINGERPRINT_SIZE, FINGERPRINT_SIZE);
  return bytes;
}

/**
 * Returns the fingerprints in a removal list. Returns none for a missing list, because its removal has
 * finished. In a bucket, a list of an earlier seal cannot be read. It is skipped too, because it names only
 * copies of that seal.
 */
async function readList(access: UnguardedAccess, name: string): Promise<readonly number[]> {
  let bytes: Buffer = Buffer.alloc(0);
  const isWhole = await readCopy(access, name, (chunk) => {
    bytes = chunk;
  }).then(() => true, ignoreDamage);
  const length = isWhole ? Math.min(Math.floor(bytes.length / FINGERPRINT_SIZE), NAMES_PER_LIST) : 0;
  return Array.from({ length }, (_, i) => bytes.readUIntBE(i * FINGERPRINT_SIZE, FINGERPRINT_SIZE));
}

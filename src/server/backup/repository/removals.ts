/**
 * Every removal from a repository. A leader can freeze just before one, and make it at any later time, so:
 *
 * **A name that a writer may have decided to remove is never needed again.**
 *
 * Writers get no other way to remove a file. Each method here states why its names meet that rule.
 */

import { hash, randomUUID } from 'node:crypto';
import { BackupError, damagedFile, ignoreDamage } from '../errors.ts';
import { type CopySource, type ReadChunk, readCopy, writeCopy } from './copies.ts';
import type { Point } from './point.ts';
import type { WritableRepository } from './repository.ts';
import {
  aliasName,
  endName,
  listIds,
  listNumbered,
  pointName,
  pointNumberOf,
  RETIRED,
  startName,
} from './repository.ts';

/** The process of a repository offers these calls. */
export interface UnguardedAccess extends WritableRepository {
  /** See `writeCopy`. */
  copy(name: string, source: CopySource): Promise<boolean>;
}

export interface RepositoryAccess extends Omit<WritableRepository, 'remove'> {
  /** See `writeCopy`. It neither uses nor writes a name that an unfinished removal has listed. */
  copy(name: string, source: CopySource | ReadChunk): Promise<boolean>;
  /** Each upload has a random name. */
  removeUploads(): Promise<void>;
  /** Point `number` MUST exist, so that every later writer writes a later end. */
  removeEndsBefore(number: number): Promise<void>;
  /** The start of `kept` MUST exist. Readers then ignore these files, and writers use later numbers. */
  removePointsBefore(kept: Point): Promise<void>;
  /** The name of a copy can be needed again, as when a block returns. So it is first listed for later writers. */
  removeCopies(names: readonly string[], checks: RemovalChecks): Promise<void>;
  /** Makes the next copy read the lists of unfinished removals again. It MUST NOT overlap with `removeCopies`. */
  rereadRemovals(): void;
}

interface RemovalChecks {
  /** MUST reject if another writer has added a point. A promoted server has another database, so no term shows that. */
  readonly requireSoleWriter: () => Promise<void>;
  readonly isNeeded?: (name: string) => boolean;
}

const REMOVING = 'removing';
const FINGERPRINT_SIZE = 6;
const NAMES_PER_LIST = 1000;
/** Each interrupted pruning adds one list. This bounds the memory that a hostile repository can take. */
const MAX_RETIRED = 4000;

/** A million of these fit in memory. A collision of names only keeps a file for longer, or gives it an alias. */
export const fingerprintOf = (data: string | Buffer): number =>
  hash('sha256', data, 'buffer').readUIntBE(0, FINGERPRINT_SIZE);

/** On several nodes, `access.remove` MUST confirm the term. A successor then sees each list that precedes a removal. */
export function guardRemovals(access: UnguardedAccess): RepositoryAccess {
  const { remove, ...rest } = access;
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
    if (listed.length > 0) await access.copy(list, encodeList(listed));
    // A successor that has begun before this would not know the list.
    await requireSoleWriter();
    for (const name of names) {
      if (isNeeded?.(name)) continue;
      // A removal that has failed may still take effect, so its list is then treated like that of a former leader.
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
    // A later list can sort first, and must not cause another copy: the server may no longer have the content.
    for (const alias of aliases) if ((await access.size(alias)) !== undefined) return alias;
    // No list has the alias of the newest one.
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
    async removeUploads() {
      for (const id of await listIds(access, 'partial')) await remove(`partial/${id}`);
    },
    async removeEndsBefore(number) {
      for (const name of await listNumbered(access, 'end')) if (name < endName(number)) await remove(name);
    },
    async removePointsBefore({ number, id, clusters }) {
      const kept = [pointName(number), startName(number), ...clusters.map(({ copy }) => copy)];
      // Failed attempts with the same number are older than the snapshot.
      const isKept = (name: string) =>
        pointNumberOf(name) > number || name.includes(id) || kept.includes(name);
      for (const folder of ['points', 'snapshots', 'content', 'ranges', 'clusters', 'start'])
        for (const name of await listNumbered(access, folder)) if (!isKept(name)) await remove(name);
    },
    async removeCopies(names, checks) {
      // The names may be those of a successor's new copies, which no list should have.
      await checks.requireSoleWriter();
      for (let at = 0; at < names.length; at += NAMES_PER_LIST)
        await removeListed(names.slice(at, at + NAMES_PER_LIST), checks);
    },
    rereadRemovals() {
      loading = undefined;
    },
  };
}

/** Keeps the lists of unfinished removals for ever, under names that their writers do not remove. Returns all such lists. */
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

/** A missing list was finished. In a bucket, that of an earlier seal is unreadable, and names only that seal's copies. */
async function readList(access: UnguardedAccess, name: string): Promise<readonly number[]> {
  let bytes: Buffer = Buffer.alloc(0);
  const isWhole = await readCopy(access, name, (chunk) => {
    bytes = chunk;
  }).then(() => true, ignoreDamage);
  const length = isWhole ? Math.min(Math.floor(bytes.length / FINGERPRINT_SIZE), NAMES_PER_LIST) : 0;
  return Array.from({ length }, (_, i) => bytes.readUIntBE(i * FINGERPRINT_SIZE, FINGERPRINT_SIZE));
}

/**
 * The operator's check of the whole audit log. It compares every stored entry with its leaf in the log's
 * Merkle tree, in constant memory. A tile is a stored group of the tree's hashes.
 *
 * An entry consists of an *envelope*, whose hash is the leaf, and a *body* with the details, which may have
 * been erased. *Retention* is the removal of expired entries from the start of the log.
 */

import { hash } from 'node:crypto';
import { TlogError } from '@lockholm/base/tlog/error';
import { HASH_SIZE } from '@lockholm/base/tlog/merkle';
import { type ReadTile, TILE_WIDTH, type TileTree } from '@lockholm/base/tlog/tiles';
import {
  type EntryBytes,
  entryTime,
  envelopeIncludes,
  type IndexedEntry,
  isLostEntry,
  leafText,
  type ParsedEvent,
  parseEvent,
} from './entry.ts';

export interface StoredLog {
  readonly readTile: ReadTile;
  /** Yields the entries from an index on, or from the oldest that remains. */
  read(from: number): AsyncIterable<IndexedEntry>;
  /** Returns the index before which retention has removed the entries. */
  firstRetained(): Promise<number>;
}

export interface VerifiedEntries {
  readonly checked: number;
  /** Entries that retention has removed. Only their hashes were checked. */
  readonly removed: number;
  readonly erasedBodies: number;
  /** Placeholders that a repair has put in place of damaged entries. */
  readonly lost: number;
  /** The times of the first and the last entry that was checked, in milliseconds since the Unix epoch. */
  readonly times: readonly [number, number] | undefined;
  /** Entries that are not in the tree yet, and so were not checked. */
  readonly later: number;
}

/**
 * Checks every tile, and every entry from index `first` on.
 * @param progress Called with the index of the first entry of each tile that is loaded.
 * @param onEntry Called with each intact entry.
 * @throws TlogError, which names the first wrong entry or tile. Read errors are passed on.
 */
export async function verifyEntries(
  tree: TileTree,
  first: number,
  log: StoredLog,
  progress: (index: number) => void,
  onEntry: (entry: IndexedEntry) => void,
): Promise<VerifiedEntries> {
  const counts = { checked: 0, removed: 0, erasedBodies: 0, lost: 0, later: 0 };
  let next = first;
  let tile: { index: number; hashes: Buffer } = { index: -1, hashes: Buffer.alloc(0) };
  let [oldest, newest]: (IndexedEntry | undefined)[] = [];
  const loadTile = async (index: number) => {
    tile = { index, hashes: await tree.tile(0, index) };
    progress(index * TILE_WIDTH);
  };
  const skipRemoved = async (end: number) => {
    const retained = Math.max(next, await log.firstRetained());
    if (retained < end) throw new TlogError('mismatch', `entry ${retained} is missing from the audit log`);
    for (let index = Math.floor(next / TILE_WIDTH); index * TILE_WIDTH < end; index += 1)
      await loadTile(index);
    counts.removed += end - next;
    next = end;
  };
  for await (const entry of log.read(first)) {
    if (entry.index >= tree.size) {
      counts.later += 1;
      continue;
    }
    if (entry.index < next) throw new TlogError('mismatch', `entry ${entry.index} is in the audit log twice`);
    if (entry.index > next) await skipRemoved(entry.index);
    if (tile.index !== Math.floor(next / TILE_WIDTH)) await loadTile(Math.floor(next / TILE_WIDTH));
    checkLeaf(entry, tile.hashes);
    checkBody(entry);
    onEntry(entry);
    if (entry.body.length === 0) counts.erasedBodies += 1;
    if (isLostEntry(entry)) counts.lost += 1;
    [oldest, newest] = [oldest ?? entry, entry];
    counts.checked += 1;
    next += 1;
  }
  // Retention keeps the last entry of a tree, so that no claim of retention can hide a shortened log.
  if (next < tree.size && newest === undefined && (await log.firstRetained()) > next)
    throw new TlogError('mismatch', `the audit log has none of the ${tree.size} entries of the checkpoint`);
  if (next < tree.size) throw new TlogError('mismatch', `entry ${next} is missing from the audit log`);
  return { ...counts, times: oldest && newest && [entryTime(oldest), entryTime(newest)] };
}

/** Parses an entry that is not trusted, and names it for messages. Throws TlogError. */
export function parseEntry(
  index: number,
  bytes: EntryBytes,
): { readonly event: ParsedEvent; readonly name: string } {
  try {
    const event = parseEvent(bytes);
    const { name, time, id } = event.envelope;
    if ([name, time, id].every((text) => typeof text === 'string' && text.length <= 128))
      return { event, name: `entry ${index} (${name} at ${time}, event ${id})` };
  } catch {
    // Do not rethrow: a syntax error would quote the entry.
  }
  throw new TlogError('malformed', `entry ${index} is malformed`);
}

function checkLeaf({ index, envelope }: IndexedEntry, hashes: Buffer): void {
  const at = (index % TILE_WIDTH) * HASH_SIZE;
  if (hashes.toString('latin1', at, at + HASH_SIZE) !== leafText(envelope))
    throw new TlogError('mismatch', `entry ${index} is not the one that the checkpoint covers`);
}

function checkBody(entry: IndexedEntry): void {
  if (entry.body.length > 0 && !envelopeIncludes(entry, `"body":"${hash('sha256', entry.body, 'hex')}"`))
    throw new TlogError('mismatch', `the body of entry ${entry.index} does not match its envelope`);
}

/**
 * Records which entries of a journal in files the views were derived from, so that the tree can confirm them. The files
 * have no MACs, and may have been overwritten for the time of a start. See docs/formats/journal.md, "Derived rows".
 */
import { createHash, type Hash } from 'node:crypto';
import type { JsonObject } from '../../../core/json.ts';
import { HASH_SIZE } from '../../../core/tlog/merkle.ts';
import { TILE_WIDTH, type TileTree } from '../../../core/tlog/tiles.ts';
import type { JournalEntry } from '../contract.ts';
import { leafText } from '../entry.ts';
import { headOf, type TreeRecord } from '../tree-rows.ts';

/**
 * If the views are wrong, they fail until they are rebuilt. The first such call also rejects with TlogError, because a
 * report that waits for this checkpoint has read them already.
 */
export type CheckViews = (record: TreeRecord, tree: TileTree) => Promise<void>;

/** `hash` is the hex SHA-256 of the concatenated leaf hashes. */
type Range = [from: number, to: number, hash: string];
type Head = Pick<TreeRecord, 'origin' | 'size' | 'root'>;

export class Sources {
  /** The last head that confirmed the views. */
  #head: Head | undefined;
  /** The entries that earlier starts have read from the files since then. */
  #earlier: readonly Range[] = [];
  #own: { readonly from: number; to: number; readonly hash: Hash } | undefined;

  load(stored: unknown): void {
    const { head, read = [] } = (stored ?? {}) as { head?: Head; read?: Range[] };
    [this.#head, this.#earlier] = [head, read];
  }

  /** Notes the next entry that was read from the files. */
  add({ index, envelope }: JournalEntry): void {
    this.#own ??= { from: index, to: index, hash: createHash('sha256') };
    this.#own.hash.update(leafText(envelope), 'latin1');
    this.#own.to = index + 1;
  }

  toJson(): JsonObject {
    return { ...(this.#head && { head: this.#head }), read: this.#ranges };
  }

  /** Returns false if the tree has other entries. It MUST have all entries that were read. Rejects with TlogError. */
  async confirm({ origin, size, root, first }: TreeRecord, tree: TileTree): Promise<boolean> {
    // A new log may have a new tree.
    const head = this.#head?.origin === origin ? headOf(this.#head) : undefined;
    if (head && (head.size > size || !(await tree.rootAt(head.size)).equals(head.root))) return false;
    for (const [from, to, hash] of this.#ranges)
      if (from >= first && hash !== (await hashOfLeaves(tree, from, to))) return false;
    [this.#head, this.#earlier, this.#own] = [{ origin, size, root }, [], undefined];
    return true;
  }

  get #ranges(): Range[] {
    const own: Range[] = this.#own
      ? [[this.#own.from, this.#own.to, this.#own.hash.copy().digest('hex')]]
      : [];
    return [...this.#earlier, ...own];
  }
}

async function hashOfLeaves(tree: TileTree, from: number, to: number): Promise<string> {
  const hash = createHash('sha256');
  for (let start = from - (from % TILE_WIDTH); start < to; start += TILE_WIDTH) {
    const leaves = await tree.tile(0, start / TILE_WIDTH);
    hash.update(leaves.subarray(Math.max(from - start, 0) * HASH_SIZE, (to - start) * HASH_SIZE));
  }
  return hash.digest('hex');
}

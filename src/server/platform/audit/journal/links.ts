/**
 * Ties each head that a process accepts to the one before it.
 *
 * A MAC shows only that some node has made a head or a block. A writer of the database can show two nodes
 * different batches, and so have both number the same indexes. A node that had read the shorter branch would
 * then continue in the longer one, and never see its first entries, such as a revocation. So the blocks
 * between two heads must form a chain, and a later read must find those very blocks.
 */
import { hash } from 'node:crypto';
import type { BlockHeader, Head } from './format.ts';
import type { HeaderRow, JournalStore } from './store.ts';

const PAGE = 1000;
/** Readers follow within seconds, and this many blocks are an hour or more. */
const KEPT = 20_000;

export class Links {
  /** The hashes of the latest headers by their first index, oldest first. */
  readonly #hashes = new Map<number, string>();
  #from = Infinity;

  /**
   * Rejects with JournalError unless `next` continues `known`. Retention may have removed the blocks in
   * between.
   */
  async follow(store: JournalStore, known: Head, next: Head): Promise<void> {
    if (next.id !== known.id || next.size < known.size) throw notContinued(store, known);
    if (next.first > known.size) {
      this.#hashes.clear();
      this.#from = Infinity;
      return;
    }
    const segments = next.segment === known.segment ? [known.segment] : await store.segments();
    const found = new Map<number, string>();
    let { size, last } = known;
    for (const segment of segments.filter((first) => first >= known.segment))
      for (let isFull = true; isFull && size < next.size; ) {
        const rows = await store.headersAfter(segment, size - 1, PAGE);
        for (const row of rows.filter(({ first }) => first < next.size)) {
          const header = parseHeader(row);
          if (row.first !== size || header?.previous !== last || !(header.count > 0))
            throw notContinued(store, known);
          last = hash('sha256', row.header);
          found.set(size, last);
          size += header.count;
        }
        isFull = rows.length === PAGE;
      }
    // The head is authentic, so this vouches for every header of the chain.
    if (size !== next.size || last !== next.last) throw notContinued(store, known);
    for (const [first, link] of found) this.#hashes.set(first, link);
    for (const first of this.#hashes.keys()) {
      this.#from = first;
      if (this.#hashes.size <= KEPT) break;
      this.#hashes.delete(first);
    }
  }

  /**
   * Whether a block may belong to this history. For blocks from before the first head, only their chain shows
   * it.
   */
  readonly isKnown = ({ first, header }: HeaderRow): boolean =>
    first < this.#from || this.#hashes.get(first) === hash('sha256', header);
}

function parseHeader({ header }: HeaderRow): BlockHeader | undefined {
  try {
    return JSON.parse(header.toString());
  } catch {
    return undefined;
  }
}

const notContinued = (store: JournalStore, { size }: Head) =>
  store.damaged(`it no longer has the ${size} entries that this node has seen`);

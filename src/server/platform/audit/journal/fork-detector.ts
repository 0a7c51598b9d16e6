/**
 * Detects a fork of the audit log, by checking that each new head extends the previous head. The log is
 * stored as *blocks* of entries, each with a header. The *head* is the record of the log's size and of its
 * last header's hash.
 *
 * A MAC proves only that some node created a head or a block. An attacker with write access to the database
 * can show two nodes different batches of new events, so that both assign the same indexes to different
 * events. A node that had read the shorter branch would then continue in the longer one, and never see that
 * branch's first entries, such as a revocation. So the blocks between two heads must form a hash chain, and a
 * later read must find exactly those blocks.
 */
import { hash } from 'node:crypto';
import type { BlockHeader, Head } from './format.ts';
import type { HeaderRow, JournalStore } from './store.ts';

const PAGE = 1000;
/**
 * The number of header hashes that are kept. Readers lag by seconds, and this many blocks cover an hour or
 * more.
 */
const KEPT = 20_000;

/** Verifies the chain between consecutive heads, and keeps the hashes of the latest block headers. */
export class ForkDetector {
  /** The hashes of the latest headers by their first index, oldest first. */
  readonly #hashes = new Map<number, string>();
  /** The lowest index for which a hash is kept. */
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
    // Blocks are grouped into segments, each identified by its first index.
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
    // The head is authentic, so a match with its hash authenticates every header in the chain.
    if (size !== next.size || last !== next.last) throw notContinued(store, known);
    for (const [first, link] of found) this.#hashes.set(first, link);
    for (const first of this.#hashes.keys()) {
      this.#from = first;
      if (this.#hashes.size <= KEPT) break;
      this.#hashes.delete(first);
    }
  }

  /**
   * Returns false if a block is known to belong to a fork. Blocks older than the kept hashes pass, and are
   * checked only by their chain.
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

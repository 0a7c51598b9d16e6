/**
 * Reads the entries of the audit log, in order or by account. Entries are stored in compressed *blocks*, and
 * blocks are grouped into *segments*, which expire as a whole. The *head* records the log's extent. The
 * reader verifies each block's MAC, its digest and, in a sequential read, its link to the previous block. A
 * missing block is an error.
 *
 * One kind of block has no MAC (`isLost`): `lockholm audit repair` replaces entries that cannot be recovered
 * with *placeholders*, which are `EntryLost` events. Such a block may contain nothing else.
 */
import { hash } from 'node:crypto';
import { entryAccount, entryTime, isLostEntry } from '@lockholm/audit-verifier/log/entry';
import type { MaybePromise } from '@lockholm/base/scheduling/maybe-promise';
import type { RowAuthenticator } from '../../database/rows-contract.ts';
import {
  type AccountRange,
  type AccountStep,
  type JournalBlock,
  type JournalEntry,
  JournalError,
  type ReadFilter,
} from '../contract.ts';
import { type BlockHeader, blockFacts, decodeBlock, type Head } from './format.ts';
import type { BlockRow, BlockSource, HeaderRow } from './store.ts';

/** One step of a search reads this many blocks. */
const SEARCH_BLOCKS = 8;
/** The clocks of nodes differ by less than this. */
const SKEW_MS = 300_000;

interface ReaderParts {
  readonly store: BlockSource;
  readonly authenticator: Pick<RowAuthenticator, 'verify'>;
  /** Returns false for a block that is known to belong to a fork of the log. */
  readonly isOnKnownBranch?: (row: HeaderRow) => boolean;
  /** Called with an entry's index for each block that is found damaged or missing. */
  readonly onDamage?: (index: number) => void;
}

/** Called instead of yielding the damaged entries that begin at `index`. It may rethrow `error`. */
type GapListener = (index: number, error: JournalError) => MaybePromise<void>;

/** How far a sequential read has come. */
interface Cursor {
  /** The index of the next entry. */
  readonly next: number;
  /** The hash of the previous block's header. It is undefined at the start, and after a lost block. */
  readonly previous: string | undefined;
}

/** Reads and verifies blocks from a store that is not trusted. */
export class LogReader {
  readonly #parts: ReaderParts;
  readonly #head: () => Head;
  #segments: readonly number[] = [];

  /** `head` returns the latest head that is known. */
  constructor(parts: ReaderParts, head: () => Head) {
    this.#parts = parts;
    this.#head = head;
  }

  /** Returns the first index of each segment, in order. Expired segments may be among them. */
  async segments(): Promise<readonly number[]> {
    if (!this.#segments.includes(this.#head().segment)) this.#segments = await this.#parts.store.segments();
    return this.#segments;
  }

  /**
   * Yields the entries from `index` on, which MUST NOT have expired. It continues past damage only if `onGap`
   * is given.
   */
  async *read(index: number, filter?: ReadFilter, onGap?: GapListener): AsyncGenerator<JournalEntry> {
    for (let next = index; ; next = await this.#findBlockAfter(next))
      try {
        for await (const { segment, row } of this.#verifiedChain(next, filter)) {
          const { callsOnly, count } = headerOf(row);
          // The filter selects Lockholm's own events. A header without a MAC cannot prove that it has none.
          const isFilteredOut = filter !== undefined && callsOnly && !row.isLost;
          if (!isFilteredOut) yield* this.#entriesOf(segment, row).slice(next - row.first);
          next = row.first + count;
        }
        return;
      } catch (error) {
        if (onGap === undefined || !(error instanceof JournalError && error.code === 'corrupt')) throw error;
        await onGap(next, error);
      }
  }

  /**
   * Returns where a read can continue after damage at `index`. A wrong answer from the store can only widen
   * the gap.
   */
  async #findBlockAfter(index: number): Promise<number> {
    // Only the blocks' first indexes are needed, and the filter lets the store omit most of their data.
    const page = await this.#parts.store.blocksFrom(await this.#segmentOf(index), index, 'own');
    const starts = [...page.map(({ first }) => first), ...(await this.segments())];
    return Math.min(this.#head().size, ...starts.filter((first) => first > index));
  }

  /**
   * Yields blocks, beginning with the block that contains the entry `index`. That entry MUST NOT have
   * expired.
   */
  async *readBlocks(index: number): AsyncGenerator<JournalBlock> {
    for await (const { segment, row } of this.#verifiedChain(index)) {
      const { digest, count } = headerOf(row);
      // `#entriesOf` throws if the block was changed, or if a placeholder block contains anything but lost
      // entries.
      if (row.isLost || hash('sha256', row.data) !== digest) this.#entriesOf(segment, row);
      yield { first: row.first, count, data: row.data };
    }
  }

  /**
   * Yields blocks whose headers are authentic, and follow one another. Their data is not checked yet.
   */
  async *#verifiedChain(
    index: number,
    filter?: ReadFilter,
  ): AsyncGenerator<{ segment: number; row: BlockRow }> {
    let cursor: Cursor = { next: index, previous: undefined };
    while (cursor.next < this.#head().size) {
      const segment = await this.#segmentOf(cursor.next);
      const rows = await this.#parts.store.blocksFrom(segment, cursor.next, filter);
      const forged = await this.#findForged(rows);
      if (rows.length === 0) throw this.#damaged(`entry ${cursor.next} is missing`, segment, cursor.next);
      for (const row of rows) {
        if (cursor.next >= this.#head().size) return;
        if (row === forged)
          throw this.#damaged(`the block at entry ${row.first} is not authentic`, segment, cursor.next);
        cursor = this.#advance(cursor, segment, row);
        yield { segment, row };
      }
    }
  }

  /**
   * Returns the cursor after a block. Throws JournalError if the block lacks the cursor's next entry, or
   * belongs to a fork. The placeholder for a lost block is not part of the hash chain.
   */
  #advance({ next, previous }: Cursor, segment: number, row: BlockRow): Cursor {
    const header = headerOf(row);
    const end = row.first + header.count;
    if (row.first > next || end <= next) throw this.#damaged(`entry ${next} is missing`, segment, next);
    if (row.isLost) return { next: end, previous: undefined };
    const head = this.#head();
    const link = hash('sha256', row.header);
    const followsPrevious = previous === undefined || previous === header.previous;
    const agreesWithHead = end !== head.size || link === head.last;
    if (!followsPrevious || !agreesWithHead || this.#parts.isOnKnownBranch?.(row) === false)
      throw this.#damaged(`entry ${next} belongs to another history`, segment, next);
    return { next: end, previous: link };
  }

  /** Yields an account's entries in a range. A step without an entry reports how far the search has come. */
  async *readAccount(range: AccountRange): AsyncGenerator<AccountStep> {
    const { first, size } = this.#head();
    const segments = await this.segments();
    const ranges = segments.map((segment, i) => ({
      segment,
      from: Math.max(range.from, segment, first),
      to: Math.min(range.to, segments[i + 1] ?? size, size),
    }));
    for (const { segment, from, to } of range.newestFirst ? ranges.reverse() : ranges)
      if (from < to) yield* this.#searchSegment(segment, { ...range, from, to });
  }

  /** Returns the header of the block that has an entry. */
  async headerAt(index: number): Promise<BlockHeader & { readonly first: number }> {
    const segment = await this.#segmentOf(index);
    const found = await this.#parts.store.headerAt(segment, index);
    const [row] = await this.#verified(segment, found ? [found] : []);
    if (row === undefined || row.first + headerOf(row).count <= index)
      throw this.#damaged(`entry ${index} is missing`, segment, index);
    return { ...headerOf(row), first: row.first };
  }

  /** Returns an index before which all events are older than `time`, by binary search over the blocks. */
  async indexBefore(time: number): Promise<number> {
    let { first: low, size: high } = this.#head();
    while (low < high) {
      const block = await this.headerAt(Math.floor((low + high) / 2));
      if (block.time < time - SKEW_MS) low = block.first + block.count;
      else high = block.first;
    }
    return low;
  }

  /** Searches the store's index of accounts page by page, and reports the progress after each page. */
  async *#searchSegment(segment: number, range: AccountRange): AsyncGenerator<AccountStep> {
    const { newestFirst } = range;
    for (let { from, to } = range; from < to; ) {
      const { firsts, stoppedAt } = await this.#parts.store.findBlocks(segment, { ...range, from, to });
      for (let at = 0; at < firsts.length; at += SEARCH_BLOCKS)
        yield* this.#searchBlocks(segment, firsts.slice(at, at + SEARCH_BLOCKS), { ...range, from, to });
      if (stoppedAt === undefined) break;
      if (newestFirst) to = Math.max(from, stoppedAt);
      else {
        const { first, count } = await this.headerAt(Math.max(from, stoppedAt));
        from = Math.min(to, first + count);
      }
      yield { index: newestFirst ? to : from - 1 };
    }
    yield { index: newestFirst ? range.from : range.to - 1 };
  }

  /**
   * Yields the account's entries in these blocks. Each entry's own content determines its account, so a
   * forged account index cannot reveal another account's events.
   */
  async *#searchBlocks(segment: number, firsts: readonly number[], range: AccountRange) {
    const { account, from, to, since, until, newestFirst } = range;
    const { store } = this.#parts;
    const rows = await this.#verified(segment, await store.blocksAt(segment, firsts));
    const missing = firsts.find((first) => !rows.some((row) => row.first === first));
    if (missing !== undefined) throw this.#damaged(`entries near ${firsts[0]} are missing`, segment, missing);
    for (const row of newestFirst ? rows.toReversed() : rows) {
      const entries = this.#entriesOf(segment, row).filter(({ index }) => from <= index && index < to);
      for (const entry of newestFirst ? entries.reverse() : entries) {
        if (entryAccount(entry) !== account) continue;
        const time = entryTime(entry);
        if (since <= time && time <= until) yield { index: entry.index, entry };
      }
      const last = entries.at(-1);
      if (last !== undefined) yield { index: last.index };
    }
  }

  async #segmentOf(index: number): Promise<number> {
    return (await this.segments()).findLast((first) => first <= index) ?? index;
  }

  async #verified<T extends HeaderRow>(segment: number, rows: readonly T[]): Promise<readonly T[]> {
    const forged = await this.#findForged(rows);
    if (forged === undefined) return rows;
    throw this.#damaged(`the block at entry ${forged.first} is not authentic`, segment, forged.first);
  }

  async #findForged<T extends HeaderRow>(rows: readonly T[]): Promise<T | undefined> {
    const { id } = this.#head();
    const signed = rows.filter(({ isLost }) => !isLost);
    const inputs = signed.map(({ first, header, mac }) => ({ ...blockFacts(id, first, header), mac }));
    const valid = await this.#parts.authenticator.verify(inputs);
    return signed.find((_, i) => !valid[i]);
  }

  /** Reports the damage at `index` to `onDamage`, and returns the error to throw. */
  #damaged(what: string, segment: number, index: number): JournalError {
    this.#parts.onDamage?.(index);
    return this.#parts.store.damaged(what, segment);
  }

  /**
   * Verifies a block's digest, and decodes its entries. A block without a MAC may contain only placeholders
   * for lost entries.
   */
  #entriesOf(segment: number, row: BlockRow): JournalEntry[] {
    const { digest, count } = headerOf(row);
    const events = hash('sha256', row.data) === digest ? decodeBlock(row.data) : [];
    if (events.length !== count || (row.isLost && !events.every(isLostEntry)))
      throw this.#damaged(`the block at entry ${row.first} was changed`, segment, row.first);
    return events.map(({ id, envelope, body }, i) => ({ id, envelope, body, index: row.first + i }));
  }
}

const headerOf = ({ header }: HeaderRow): BlockHeader => JSON.parse(header.toString());

/**
 * Reads the entries of the audit log, in order or by a search. Entries are stored in compressed *blocks*, and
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
  type JournalBlock,
  type JournalEntry,
  JournalError,
  type ReadFilter,
  type SearchRange,
  type SearchStep,
} from '../contract.ts';
import { isSummaryOf, mayMatch } from '../search/block-summary.ts';
import { isWithinSpans, runsInPeriod } from '../search/time-spans.ts';
import { type BlockHeader, blockFacts, decodeBlock, type Head } from './format.ts';
import { BLOCK_PAGE, type BlockRow, type BlockSource, type DataFilter, type HeaderRow } from './store.ts';

/** A search reads the data of this many blocks at once. */
const SEARCH_BLOCKS = 8;
/**
 * The number of entries whose headers one step of the operator's search checks. The steps begin small,
 * because most searches end early.
 */
const WINDOW = { first: 2048, most: 65_536 } as const;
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

/** A block whose header is authentic, with that header parsed. Its data is not checked yet. */
interface VerifiedBlock {
  readonly segment: number;
  readonly row: BlockRow;
  readonly header: BlockHeader;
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
        for await (const { segment, row, header } of this.#verifiedChain(next, filter)) {
          const { callsOnly, count } = header;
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
   * Like `read`, but also checks that nothing by which searches skip blocks hides an entry. A reader without
   * the MAC key needs this, because the Merkle tree covers only the entries.
   */
  async *readChecked(index: number): AsyncGenerator<JournalEntry> {
    for await (const { segment, row, header } of this.#verifiedChain(index)) {
      const entries = this.#entriesOf(segment, row);
      yield* entries.slice(Math.max(0, index - row.first));
      const { spans = [] } = this.#head();
      const isFindable = (entry: JournalEntry): boolean => {
        const time = entryTime(entry);
        return time <= header.time && isWithinSpans(spans, entry.index, time);
      };
      if (row.isLost) continue;
      if (!entries.every(isFindable) || (header.summary && !isSummaryOf(header.summary, entries)))
        throw this.#damaged(`the block at entry ${row.first} is hidden from searches`, segment, row.first);
    }
  }

  /**
   * Returns where a read can continue after damage at `index`. A wrong answer from the store can only widen
   * the gap.
   */
  async #findBlockAfter(index: number): Promise<number> {
    const page = await this.#parts.store.blocksFrom(await this.#segmentOf(index), index, 'headers');
    const starts = [...page.map(({ first }) => first), ...(await this.segments())];
    return Math.min(this.#head().size, ...starts.filter((first) => first > index));
  }

  /**
   * Yields blocks, beginning with the block that contains the entry `index`. That entry MUST NOT have
   * expired.
   */
  async *readBlocks(index: number): AsyncGenerator<JournalBlock> {
    for await (const { segment, row, header } of this.#verifiedChain(index)) {
      const { digest, count, time, callsOnly, summary } = header;
      // `#entriesOf` throws if the block was changed, or if a placeholder block contains anything but lost
      // entries.
      if (row.isLost || hash('sha256', row.data) !== digest) this.#entriesOf(segment, row);
      const outline = summary && !row.isLost ? JSON.stringify({ time, callsOnly, summary }) : undefined;
      yield { first: row.first, count, data: row.data, outline };
    }
  }

  /** Yields blocks whose headers are authentic, and follow one another. */
  async *#verifiedChain(index: number, filter?: DataFilter): AsyncGenerator<VerifiedBlock> {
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
        const block = { segment, row, header: headerOf(row) };
        cursor = this.#advance(cursor, block);
        yield block;
      }
    }
  }

  /**
   * Returns the cursor after a block. Throws JournalError if the block lacks the cursor's next entry, or
   * belongs to a fork. The placeholder for a lost block is not part of the hash chain.
   */
  #advance({ next, previous }: Cursor, { segment, row, header }: VerifiedBlock): Cursor {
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

  /** Yields the entries of a range. A step without an entry reports how far the search has come. */
  async *search(range: SearchRange): AsyncGenerator<SearchStep> {
    const { first, size, spans = [] } = this.#head();
    const retained = { ...range, from: Math.max(range.from, first), to: Math.min(range.to, size) };
    const { account } = range;
    for (const run of inOrder(runsInPeriod(spans, retained), range))
      yield* account === undefined
        ? this.#searchChain({ ...range, ...run })
        : this.#searchAccount({ ...range, ...run, account });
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

  /**
   * Returns an index before which all events are older than `time`, by binary search over the blocks. Unlike
   * `search`, it assumes that the clock was never set back by more than the skew between nodes.
   */
  async indexBefore(time: number): Promise<number> {
    let { first: low, size: high } = this.#head();
    while (low < high) {
      const block = await this.headerAt(Math.floor((low + high) / 2));
      if (block.time < time - SKEW_MS) low = block.first + block.count;
      else high = block.first;
    }
    return low;
  }

  /**
   * Finds blocks by following the hash chain of their headers. This uses no index, so the store cannot
   * withhold a block.
   */
  async *#searchChain(range: SearchRange): AsyncGenerator<SearchStep> {
    let size: number = WINDOW.first;
    for (let { from, to } = range; from < to; size = Math.min(2 * size, WINDOW.most)) {
      const window = range.newestFirst
        ? { from: Math.max(from, to - size), to }
        : { from, to: Math.min(to, from + size) };
      const found: VerifiedBlock[] = [];
      // The loop ends at the block after the window, whose link confirms the window's last header.
      for await (const block of this.#verifiedChain(window.from, 'headers')) {
        if (block.row.first >= window.to) break;
        if (!isSkipped(block, range)) found.push(block);
      }
      for (const blocks of Map.groupBy(inOrder(found, range), ({ segment }) => segment).values())
        yield* this.#searchBlocks(blocks, { ...range, ...window });
      if (range.newestFirst) to = window.from;
      else from = window.to;
      yield { index: range.newestFirst ? to : from - 1 };
    }
  }

  /** Finds blocks in the store's index of accounts, so that other accounts' blocks cost nothing. */
  async *#searchAccount(range: AccountRange): AsyncGenerator<SearchStep> {
    const segments = await this.segments();
    const ranges = segments.map((segment, i) => ({
      segment,
      from: Math.max(range.from, segment),
      to: Math.min(range.to, segments[i + 1] ?? Infinity),
    }));
    for (const { segment, from, to } of inOrder(ranges, range))
      if (from < to) yield* this.#searchSegment(segment, { ...range, from, to });
  }

  /** Searches that index page by page, and reports the progress after each page. */
  async *#searchSegment(segment: number, range: AccountRange): AsyncGenerator<SearchStep> {
    const { newestFirst } = range;
    for (let { from, to } = range; from < to; ) {
      const rest = { ...range, from, to };
      const { firsts, stoppedAt } = await this.#parts.store.findBlocks(segment, rest);
      for (let at = 0; at < firsts.length; at += BLOCK_PAGE.blocks)
        yield* this.#searchListed(segment, firsts.slice(at, at + BLOCK_PAGE.blocks), rest);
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

  /** Searches blocks that the index lists. It fails only when it reaches a damaged one. */
  async *#searchListed(segment: number, firsts: readonly number[], range: AccountRange) {
    const rows = inOrder(await this.#parts.store.blocksAt(segment, firsts, 'headers'), range);
    const forged = await this.#findForged(rows);
    const end = firsts.findIndex((first, i) => rows[i]?.first !== first || rows[i] === forged);
    const blocks = rows
      .slice(0, end === -1 ? firsts.length : end)
      .map((row) => ({ segment, row, header: headerOf(row) }));
    yield* this.#searchBlocks(
      blocks.filter((block) => !isSkipped(block, range)),
      range,
    );
    const bad = firsts[end];
    if (bad !== undefined) {
      const isForged = forged?.first === bad;
      const what = isForged ? `the block at entry ${bad} is not authentic` : missingNear(firsts[0] ?? bad);
      throw this.#damaged(what, segment, bad);
    }
    const last = blocks.at(-1);
    if (last !== undefined) yield stepAfter(last, range);
  }

  /**
   * Reads the data of blocks of one segment, and yields their entries in the range. Each entry's own content
   * determines its account, so a forged account index cannot reveal another account's events.
   */
  async *#searchBlocks(blocks: readonly VerifiedBlock[], range: SearchRange): AsyncGenerator<SearchStep> {
    let rows: readonly BlockRow[] = [];
    for (const [at, block] of blocks.entries()) {
      const { segment, row } = block;
      if (at % SEARCH_BLOCKS === 0) {
        const firsts = blocks.slice(at, at + SEARCH_BLOCKS).map((each) => each.row.first);
        rows = await this.#parts.store.blocksAt(segment, firsts);
      }
      const data = rows.find(({ first }) => first === row.first)?.data;
      if (data === undefined) throw this.#damaged(missingNear(row.first), segment, row.first);
      for (const entry of inOrder(this.#entriesOf(segment, { ...row, data }), range))
        if (isInRange(entry, range)) yield { index: entry.index, entry };
      yield stepAfter(block, range);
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

const missingNear = (index: number): string => `entries near ${index} are missing`;

const inOrder = <T>(items: readonly T[], { newestFirst }: SearchRange): readonly T[] =>
  newestFirst ? items.toReversed() : items;

/** Whether a header proves that a search wants none of its entries. One without a MAC proves nothing. */
function isSkipped({ row, header: { time, summary } }: VerifiedBlock, range: SearchRange): boolean {
  if (row.isLost || range.terms === undefined) return false;
  return time < range.since || (summary !== undefined && !mayMatch(summary, range));
}

function isInRange(entry: JournalEntry, { account, from, to, since, until }: SearchRange): boolean {
  if (entry.index < from || entry.index >= to) return false;
  if (account !== undefined && entryAccount(entry) !== account) return false;
  const time = entryTime(entry);
  return since <= time && time <= until;
}

/** Returns the step which reports that a search has passed a block. */
const stepAfter = ({ row, header }: VerifiedBlock, { from, to, newestFirst }: SearchRange): SearchStep => ({
  index: newestFirst ? Math.max(from, row.first) : Math.min(to, row.first + header.count) - 1,
});

/** Reads numbered entries. Every block is verified, and a missing block is an error. */
import { hash } from 'node:crypto';
import { MIB } from '../../../core/lru-cache.ts';
import type { AccountRange, AccountStep, JournalEntry, ReadFilter } from '../contract.ts';
import { entryAccount, entryTime } from '../entry.ts';
import { BLOCK_MAX, type BlockHeader, blockFacts, damaged, decodeBlock, type Head } from './format.ts';
import { bounded, type LogParts, MAC_COLUMN } from './head.ts';

const PAGE_BLOCKS = 128;
const PAGE_BYTES = MIB;
/** One step of a search examines this many rows of the index, or reads this many blocks. */
const INDEX_ROWS = 5000;
const SEARCH_BLOCKS = 8;
/** The clocks of nodes differ by less than this. */
const SKEW_MS = 300_000;

export const HEADER_COLUMNS = `first::float8, ${bounded('header', 512)}, ${MAC_COLUMN}`;
const COLUMNS = `${HEADER_COLUMNS}, ${bounded('data', BLOCK_MAX)}`;
const IN_SEGMENT = 'FROM lockholm.log_block b WHERE lockholm.require_primary() AND segment = $1';
const CONTAINING = `(SELECT max(first) ${IN_SEGMENT} AND first <= $2)`;
const pageWith = (data: string) => `SELECT ${COLUMNS} FROM (
    SELECT *, sum(octet_length(data)) OVER (ORDER BY first) - octet_length(data) AS before
    FROM (SELECT first, header, mac, ${data} AS data ${IN_SEGMENT}
      AND first >= ${CONTAINING} ORDER BY first LIMIT ${PAGE_BLOCKS}) AS page
  ) AS sized WHERE before < ${PAGE_BYTES} ORDER BY sized.first`;
const PAGE = pageWith('data');
/** The verified header decides whether the data is needed. This only avoids sending it. */
const OWN_PAGE = pageWith(`CASE WHEN position('"callsOnly"' IN header) = 0 THEN data ELSE '' END`);
const indexPage = (order: 'ASC' | 'DESC') => `
  SELECT count(*)::int, min(first)::float8 AS low, max(first)::float8 AS high,
    array_agg(first::float8 ORDER BY first ${order}) FILTER (WHERE latest >= $5::float8 AND earliest <= $6::float8) AS found
  FROM (SELECT * FROM lockholm.log_account
    WHERE segment = $1 AND account = $4 AND first >= coalesce(${CONTAINING}, $2) AND first < $3
    ORDER BY first ${order} LIMIT ${INDEX_ROWS}) AS page`;

export interface HeaderRow {
  readonly first: number;
  readonly header: Buffer;
  readonly mac: Buffer;
}
interface BlockRow extends HeaderRow {
  readonly data: Buffer;
}
interface IndexPage {
  readonly count: number;
  readonly low: number;
  readonly high: number;
  readonly found: readonly number[] | null;
}

export class LogReader {
  readonly #parts: LogParts;
  readonly #head: () => Head;
  #segments: readonly number[] = [];

  /** `head` returns the latest head that is known. */
  constructor(parts: LogParts, head: () => Head) {
    this.#parts = parts;
    this.#head = head;
  }

  /** Returns the first index of each segment, in order. Expired segments may be among them. */
  async segments(): Promise<readonly number[]> {
    if (!this.#segments.includes(this.#head().segment)) {
      const sql =
        'SELECT first::float8 FROM lockholm.log_segment WHERE lockholm.require_primary() ORDER BY 1 LIMIT 100000';
      this.#segments = (await this.#parts.database.query<{ first: number }>(sql)).map(({ first }) => first);
    }
    return this.#segments;
  }

  /** Yields the entries from `index` on, which MUST be retained. */
  async *read(index: number, filter?: ReadFilter): AsyncGenerator<JournalEntry> {
    let previous: string | undefined;
    for (let next = index; next < this.#head().size; ) {
      const rows = await this.#blocks<BlockRow>(filter ? OWN_PAGE : PAGE, [
        await this.#segmentOf(next),
        next,
      ]);
      if (rows.length === 0) throw damaged(`entry ${next} is missing`);
      for (const row of rows) {
        const { size, last } = this.#head();
        if (next >= size) return;
        const header = headerOf(row);
        const end = row.first + header.count;
        if (row.first > next || end <= next) throw damaged(`entry ${next} is missing`);
        const link = hash('sha256', row.header);
        if ((previous ?? header.previous) !== header.previous || (end === size && link !== last))
          throw damaged(`entry ${next} belongs to another history`);
        if (!(filter && header.callsOnly)) yield* entriesOf(row).slice(next - row.first);
        [next, previous] = [end, link];
      }
    }
  }

  async *readAccount(range: AccountRange): AsyncGenerator<AccountStep> {
    const { first, size } = this.#head();
    const segments = await this.segments();
    const parts = segments.map((segment, i) => ({
      segment,
      from: Math.max(range.from, segment, first),
      to: Math.min(range.to, segments[i + 1] ?? size, size),
    }));
    for (const { segment, from, to } of range.newestFirst ? parts.reverse() : parts)
      if (from < to) yield* this.#searchSegment(segment, { ...range, from, to });
  }

  /** Returns the header of the block that has an entry. */
  async headerAt(index: number): Promise<BlockHeader & { readonly first: number }> {
    const sql = `SELECT ${HEADER_COLUMNS} ${IN_SEGMENT} AND first = ${CONTAINING}`;
    const [row] = await this.#blocks(sql, [await this.#segmentOf(index), index]);
    if (row === undefined || row.first + headerOf(row).count <= index)
      throw damaged(`entry ${index} is missing`);
    return { ...headerOf(row), first: row.first };
  }

  /** Returns an index before which all events are older than `time`. */
  async indexBefore(time: number): Promise<number> {
    let { first: low, size: high } = this.#head();
    while (low < high) {
      const block = await this.headerAt(Math.floor((low + high) / 2));
      if (block.time < time - SKEW_MS) low = block.first + block.count;
      else high = block.first;
    }
    return low;
  }

  async *#searchSegment(segment: number, range: AccountRange): AsyncGenerator<AccountStep> {
    const { account, since, until, newestFirst } = range;
    const sql = indexPage(newestFirst ? 'DESC' : 'ASC');
    for (let { from, to } = range; from < to; ) {
      const values = [segment, from, to, account, since, until];
      const [page] = await this.#parts.database.query<IndexPage>(sql, values);
      const found = page?.found ?? [];
      for (let at = 0; at < found.length; at += SEARCH_BLOCKS)
        yield* this.#searchBlocks(segment, found.slice(at, at + SEARCH_BLOCKS), { ...range, from, to });
      if (page === undefined || page.count < INDEX_ROWS) break;
      if (newestFirst) to = Math.max(from, page.low);
      else {
        const { first, count } = await this.headerAt(Math.max(from, page.high));
        from = Math.min(to, first + count);
      }
      yield { index: newestFirst ? to : from - 1 };
    }
    yield { index: newestFirst ? range.from : range.to - 1 };
  }

  /** Each record's own envelope decides whose it is, so a wrong index cannot reveal another account's. */
  async *#searchBlocks(segment: number, firsts: readonly number[], range: AccountRange) {
    const { account, from, to, since, until, newestFirst } = range;
    const sql = `SELECT ${COLUMNS} ${IN_SEGMENT} AND first = ANY ($2) ORDER BY b.first LIMIT ${SEARCH_BLOCKS}`;
    const rows = await this.#blocks<BlockRow>(sql, [segment, firsts]);
    if (rows.length < firsts.length) throw damaged(`entries near ${firsts[0]} are missing`);
    for (const row of newestFirst ? rows.reverse() : rows) {
      const entries = entriesOf(row).filter(({ index }) => from <= index && index < to);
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

  async #blocks<T extends HeaderRow>(sql: string, values: readonly unknown[]): Promise<T[]> {
    const rows = await this.#parts.database.query<T>(sql, values);
    const { id } = this.#head();
    const facts = rows.map(({ first, header, mac }) => ({ ...blockFacts(id, first, header), mac }));
    const valid = await this.#parts.authenticator.verify(facts);
    const forged = rows.find((_, i) => !valid[i]);
    if (forged !== undefined) throw damaged(`the block at entry ${forged.first} is not authentic`);
    return rows;
  }
}

const headerOf = ({ header }: HeaderRow): BlockHeader => JSON.parse(header.toString());

function entriesOf(row: BlockRow): JournalEntry[] {
  if (hash('sha256', row.data) !== headerOf(row).digest)
    throw damaged(`the block at entry ${row.first} was changed`);
  return decodeBlock(row.data).map(({ id, envelope, body }, i) => ({
    id,
    envelope,
    body,
    index: row.first + i,
  }));
}

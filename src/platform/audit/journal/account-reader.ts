/** Reads one account's entries from the blocks that the index by account names. */
import type { AccountRange, AccountStep, JournalEntry } from '../contract.ts';
import { entryAccount, entryTime, eventId } from '../entry.ts';
import { type AccountIndex, readAccountIndex, writeAccountIndex } from './account-index.ts';
import type { SegmentInfo } from './segment-index.ts';
import { type SeekOffset, SegmentReader, type Sizes } from './segment-reader.ts';
import { scanSegment } from './segment-scan.ts';

export class AccountReader {
  readonly #folder: string;
  readonly #report: (error: Error) => void;
  /** Readers share a rebuild, because it reads a whole segment. */
  readonly #loading = new Map<number, Promise<AccountIndex>>();

  constructor(folder: string, report: (error: Error) => void) {
    this.#folder = folder;
    this.#report = report;
  }

  /** Yields a segment's part of the range. The current segment has no index file, so the caller passes its index. */
  async *read(
    segment: SegmentInfo,
    range: AccountRange,
    current?: AccountIndex,
  ): AsyncGenerator<AccountStep> {
    const { account, since, until, newestFirst } = range;
    const from = Math.max(range.from, segment.first);
    const to = Math.min(range.to, segment.first + segment.count);
    if (from >= to) return;
    const inOrder = <T>(items: readonly T[]) => (newestFirst ? items.toReversed() : items);
    const { blocks, accounts } = current ?? (await this.#indexOf(segment));
    for (const number of inOrder(accounts.get(account) ?? [])) {
      const [block, next] = [blocks[number], blocks[number + 1]];
      if (block === undefined || block.index >= to || (next?.index ?? to) <= from) continue;
      if (block.latest < since || block.earliest > until) continue;
      for (const entry of inOrder(await this.#readBlock(segment.first, block, next ?? segment, account))) {
        const [index, time] = [entry.index, entryTime(entry)];
        if (from <= index && index < to) yield since <= time && time <= until ? { index, entry } : { index };
      }
    }
    yield { index: newestFirst ? from : to - 1 };
  }

  /** Each record's own envelope decides whose it is, so a wrong index cannot reveal another account's. */
  async #readBlock(
    first: number,
    start: SeekOffset,
    end: Sizes,
    account: string,
  ): Promise<readonly JournalEntry[]> {
    const reader = await SegmentReader.open(this.#folder, first, start, () => end);
    try {
      const entries: JournalEntry[] = [];
      do {
        for (let record = reader.take(); record !== undefined; record = reader.take()) {
          if (entryAccount(record) !== account) continue;
          const [envelope, body] = [Buffer.from(record.envelope), Buffer.from(record.body)];
          entries.push({ id: eventId(envelope), envelope, body, index: record.index });
        }
      } while (await reader.more());
      if (reader.mark.log < end.log) throw reader.damage();
      return entries;
    } finally {
      await reader.close();
    }
  }

  #indexOf(segment: SegmentInfo): Promise<AccountIndex> {
    return this.#loading.getOrInsertComputed(segment.first, () =>
      readAccountIndex(this.#folder, segment)
        .then((index) => index ?? this.#rebuild(segment))
        .finally(() => this.#loading.delete(segment.first)),
    );
  }

  async #rebuild(segment: SegmentInfo): Promise<AccountIndex> {
    const { byAccount } = await scanSegment(this.#folder, segment.first, false);
    await writeAccountIndex(this.#folder, segment, byAccount).catch(this.#report);
    return byAccount;
  }
}

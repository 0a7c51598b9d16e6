/**
 * Checks the blocks of the journal (the storage layer of the audit log), and rewrites a damaged block exactly
 * as it was.
 *
 * The backup has each block's data, but not its header or MAC, so a repair needs separate evidence of what
 * the original was. If the block's header is still authentic, its digest identifies the correct data.
 * Otherwise the header's hash is taken from the next block's header or from the journal's head, and
 * rebuild-block.ts searches for the header with that hash. In both cases the result can only be the original
 * block.
 *
 * A placeholder for lost entries has no MAC, so an attacker could have written it. It is never used as
 * evidence for another block. The *head* is the record of the journal's latest state, and a *segment* is a
 * part of the journal that expires as a whole.
 */

import { hash } from 'node:crypto';
import { isLostEntry } from '@lockholm/audit-verifier/log/entry';
import type { BackupCopies } from '@lockholm/backup/readers';
import type { JournalBlock } from '@lockholm/platform/audit/contract';
import { entriesOfBlock } from '@lockholm/platform/audit/journal/backup-frames';
import { type BlockHeader, blockFacts, type Head, macOf } from '@lockholm/platform/audit/journal/format';
import { type LogParts, readHead } from '@lockholm/platform/audit/journal/head';
import type { BlockJournal } from '@lockholm/platform/audit/journal/journal';
import type { InspectedBlock } from '@lockholm/platform/audit/journal/store';
import type { Check, Damage, Step } from './contract.ts';
import { type BlockEvidence, rebuildBlock } from './rebuild-block.ts';

export interface LogScrubParts extends LogParts {
  readonly journal: Pick<BlockJournal, 'noteRepair'>;
  readonly copies: Pick<BackupCopies, 'readBlocks'> | undefined;
  readonly everyMs: () => number;
}

/** A range of entries: either one block, or all entries between two authentic headers. */
interface Span extends BlockEvidence {
  readonly segment: number;
  readonly isIntact: boolean;
}

const headerOf = ({ header }: InspectedBlock): BlockHeader => JSON.parse(header.toString());

/** Returns the check that verifies the MAC and the digest of every block of the audit log. */
export const logCheck = (parts: LogScrubParts): Check => ({
  name: 'audit log',
  everyMs: parts.everyMs,
  async *walk(cursor = '0'): AsyncGenerator<Step> {
    const { head } = await readHead(parts);
    let reported: number | undefined;
    for await (const { segment, first, end, isIntact, remains } of readSpans(parts, head, Number(cursor))) {
      const step = { cursor: String(end), items: end - first, bytes: remains?.data.length ?? 0 };
      // Report each segment only once, because an examination covers the whole segment.
      yield isIntact || segment === reported ? step : { ...step, suspects: [{ kind: 'log', segment }] };
      if (!isIntact) reported = segment;
    }
  },
});

/** Returns the first index of the segment that contains the entry `index`. */
export const segmentOf = async ({ store }: Pick<LogParts, 'store'>, index: number): Promise<number> =>
  (await store.segments()).findLast((first) => first <= index) ?? index;

/** Returns the damage in the segment that begins at this index, or undefined if the segment is intact. */
export async function examineSegment(parts: LogScrubParts, segment: number): Promise<Damage | undefined> {
  const range = await findDamagedRange(parts, segment);
  if (range === undefined) return undefined;
  const repair = async (): Promise<boolean> => {
    await using backup = new BlockStream(parts.copies?.readBlocks(range.first, range.end));
    const { head } = await readHead(parts);
    for await (const span of readDamaged(parts, head, segment)) {
      const block = await rebuildBlock(span, () => backup.take(span));
      if (block === undefined) continue;
      const mac = await macOf(parts.authenticator, blockFacts(head.id, block.first, block.header));
      await parts.store.replaceBlock(span.segment, { ...block, mac });
    }
    if ((await findDamagedRange(parts, segment)) !== undefined) return false;
    parts.journal.noteRepair();
    return true;
  };
  return { name: `entries ${range.first} to ${range.end - 1} of the audit log`, repair };
}

async function findDamagedRange(parts: LogParts, segment: number) {
  let range: { readonly first: number; readonly end: number } | undefined;
  for await (const { first, end } of readDamaged(parts, (await readHead(parts)).head, segment))
    range = { first: range?.first ?? first, end };
  // Retention may have removed the segment meanwhile.
  return range && range.first >= (await readHead(parts)).head.first ? range : undefined;
}

/**
 * Yields the damaged spans of a segment. Reading begins in the previous segment, because each header contains
 * the hash of the header before it.
 */
async function* readDamaged(parts: LogParts, head: Head, segment: number): AsyncGenerator<Span> {
  if (segment < head.first) return;
  for await (const span of readSpans(parts, head, segment - 1)) {
    if (span.segment > segment) return;
    if (!span.isIntact && span.segment === segment) yield span;
  }
}

/** Yields spans that cover all entries from `from` up to the head. The first span may begin earlier. */
async function* readSpans(parts: LogParts, head: Head, from: number): AsyncGenerator<Span> {
  const segments = [...new Set([head.first, ...(await parts.store.segments()), head.segment])]
    .filter((first) => head.first <= first && first <= head.segment)
    .sort((a, b) => a - b);
  const spans = new SpanBuilder(segments, Math.max(from, head.first));
  for (const [i, segment] of segments.entries()) {
    const limit = segments[i + 1] ?? head.size;
    for (let at = Math.max(spans.next, segment); at < limit; ) {
      const page = await readPage(parts, head, { segment, at, limit });
      const nextPageAt = yield* spans.addPage(segment, at, page);
      if (nextPageAt === at) break;
      at = nextPageAt;
    }
  }
  yield* spans.gapUpTo(head.size, { link: head.last, time: head.lastTime });
}

/** A stored block, and whether its header has a valid MAC. */
interface CheckedBlock {
  readonly block: InspectedBlock;
  readonly isAuthentic: boolean;
}

/** Reads a page of a segment's blocks from the entry `at`, without those that begin at `limit` or later. */
async function readPage(
  { store, authenticator }: LogParts,
  head: Head,
  { segment, at, limit }: { readonly segment: number; readonly at: number; readonly limit: number },
): Promise<readonly CheckedBlock[]> {
  const blocks = (await store.inspectBlocks(segment, at)).filter(({ first }) => first < limit);
  const facts = blocks.map(({ first, header, mac }) => ({ ...blockFacts(head.id, first, header), mac }));
  const valid = await authenticator.verify(facts);
  return blocks.map((block, i) => ({ block, isAuthentic: Boolean(valid[i]) }));
}

/**
 * Converts stored blocks into consecutive spans. A block is *accepted*, and becomes a span, if its header is
 * authentic or it is a placeholder. The entries between two accepted blocks become damaged spans.
 */
class SpanBuilder {
  /** The index of the first entry that no accepted block has covered or passed. */
  next: number;
  /** The first index of each segment, in ascending order. */
  readonly #segments: readonly number[];
  /** The hash of the last accepted block's header. */
  #previous: string | undefined;
  /** The first block that was rejected since the last accepted one. */
  #remains: InspectedBlock | undefined;

  constructor(segments: readonly number[], from: number) {
    this.#segments = segments;
    this.next = from;
  }

  /** Yields the spans of a page that was read from the entry `at`. Returns where the next page begins. */
  *addPage(segment: number, at: number, page: readonly CheckedBlock[]): Generator<Span, number> {
    let nextPageAt = at;
    for (const { block, isAuthentic } of page) {
      const { first } = block;
      nextPageAt = Math.max(nextPageAt, first + 1);
      if (!isAuthentic && !isPlaceholder(block)) {
        this.#remains ??= block;
        continue;
      }
      const header = headerOf(block);
      const end = first + header.count;
      if (end <= this.next) continue;
      yield* this.gapUpTo(first, isAuthentic ? { link: header.previous, time: header.time } : undefined);
      const isIntact = !block.isFrameDamaged && hash('sha256', block.data) === header.digest;
      yield { segment, first, end, isIntact, header: block.header, remains: block };
      this.next = end;
      this.#previous = hash('sha256', block.header);
      this.#remains = undefined;
      nextPageAt = end;
    }
    return nextPageAt;
  }

  /** Yields the entries from `next` up to `end`, if there are any, as one damaged span for each segment. */
  *gapUpTo(end: number, successor: Span['successor']): Generator<Span> {
    const hasGap = this.next < end;
    if (!hasGap) return;
    const starts = [this.next, ...this.#segments.filter((first) => this.next < first && first < end)];
    const evidence = { previous: this.#previous, remains: this.#remains };
    for (const [i, first] of starts.entries()) {
      const segment = this.#segments.findLast((each) => each <= first) ?? first;
      const span = { segment, first, end: starts[i + 1] ?? end, isIntact: false, ...evidence };
      // A header does not contain its own index, so the successor is evidence only for the span directly
      // before it.
      yield span.end === end ? { ...span, successor } : span;
    }
  }
}

/** Returns whether the block is an intact placeholder that `lockholm audit repair` wrote for lost entries. */
function isPlaceholder(row: InspectedBlock): boolean {
  if (!row.isLost || row.isFrameDamaged) return false;
  try {
    const { digest, count } = headerOf(row);
    return hash('sha256', row.data) === digest && entriesOfBlock({ ...row, count }).every(isLostEntry);
  } catch {
    return false;
  }
}

/** Reads the backup's blocks in a single pass. Spans must be requested in ascending order. */
class BlockStream implements AsyncDisposable {
  readonly #blocks: AsyncGenerator<JournalBlock> | undefined;
  #current: JournalBlock | undefined;

  constructor(blocks: AsyncGenerator<JournalBlock> | undefined) {
    this.#blocks = blocks;
  }

  /** Yields the blocks that have entries of the span. */
  async *take({ first, end }: Span): AsyncGenerator<JournalBlock> {
    for (;;) {
      this.#current ??= (await this.#blocks?.next())?.value;
      const block = this.#current;
      if (block === undefined || block.first >= end) return;
      if (block.first + block.count > first) yield block;
      if (block.first + block.count > end) return;
      this.#current = undefined;
      if (block.first + block.count === end) return;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#blocks?.return(undefined);
  }
}

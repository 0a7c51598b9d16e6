/**
 * Reads, creates and extends the *head* of the journal, which stores the audit log. The head is an
 * authenticated record of the journal's extent and last block. Entries are added or expired only by
 * atomically replacing the head. New events first wait in *batches*. They then get their indexes, and are
 * stored in compressed *blocks*. Blocks are grouped into *segments*, which expire as a whole.
 */

import { hash } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { entryAccount, entryTime, isOwnEvent } from '@lockholm/audit-verifier/log/entry';
import { DAY_MS } from '@lockholm/base/clock';
import { randomUUID } from '@lockholm/base/crypto/random';
import { assertDefined } from '@lockholm/base/ids';
import { MIB } from '@lockholm/base/lru-cache';
import type { LogAuthenticator } from '../../database/rows-contract.ts';
import { summarizeBlock } from '../search/block-summary.ts';
import { addSpan } from '../search/time-spans.ts';
import {
  type BlockHeader,
  blockFacts,
  encodeBlock,
  type Head,
  headFacts,
  type LogRecord,
  macOf,
  parseHead,
  recordSize,
} from './format.ts';
import type { BatchRange, BatchSource, JournalStore, NewBlock } from './store.ts';

/** A block ends at this size. With one more event of the largest size, it stays below BLOCK_MAX. */
const BLOCK_BYTES = MIB / 2;

/** The storage of the journal, and the means to compute and verify MACs. Every operation needs both. */
export interface LogParts<Store = JournalStore> {
  readonly store: Store;
  readonly authenticator: LogAuthenticator;
}

export interface StoredHead {
  readonly head: Head;
  readonly mac: Uint8Array;
}

/**
 * Returns the head, and the range of ids of the waiting batches. A head that equals `known` is not verified
 * again.
 */
export async function readHead(
  { store, authenticator }: LogParts<BatchSource>,
  known?: StoredHead,
): Promise<StoredHead & { readonly waiting?: BatchRange | undefined }> {
  const row = await store.readHead();
  if (row === undefined) throw store.damaged('its head is missing');
  const { content, mac, waiting } = row;
  if (known !== undefined && Buffer.compare(mac, known.mac) === 0) return { head: known.head, mac, waiting };
  const [isValid] = await authenticator.verify([{ ...headFacts(content), mac }]);
  if (!isValid) throw store.damaged('its head is not authentic');
  return { head: parseHead(content), mac, waiting };
}

/**
 * Creates an empty journal that starts at the index `first`. Does nothing if the store has a journal, or the
 * remains of a journal.
 */
export async function createHead(
  { store, authenticator }: LogParts,
  { name, first = 0, isImporting }: Pick<Head, 'name' | 'isImporting'> & { readonly first?: number },
): Promise<void> {
  const start = { first, size: first, last: '', lastTime: 0, segment: first, segmentTime: 0, isImporting };
  const head: Head = { v: 1, id: randomUUID(), name, ...start, writers: {}, horizon: 0, tampered: 0 };
  const content = Buffer.from(JSON.stringify(head));
  await store.createHead({ content, mac: await macOf(authenticator, headFacts(content)) });
}

/** One atomic update of the journal. */
export interface Extension {
  readonly events?: readonly LogRecord[];
  /** Milliseconds since the epoch. It has no effect without `events`. */
  readonly now: number;
  /** Whether the events begin a segment. By default they do after a day, or if the store asks for it. */
  readonly isNewSegment?: boolean | undefined;
  /** The fields of the head to replace. */
  readonly changes?: Partial<
    Pick<Head, 'first' | 'writers' | 'horizon' | 'tampered' | 'isImporting' | 'imported'>
  >;
  /**
   * The ids of the batches to delete. `refused` are those among them that are kept as evidence of tampering.
   */
  readonly taken?: readonly bigint[];
  readonly refused?: readonly bigint[];
}

/**
 * Appends events as blocks, and replaces the head with a compare-and-swap on its MAC. Returns the new head,
 * or undefined if the head had changed or the database's reply was lost.
 */
export async function extendLog(
  parts: LogParts,
  stored: StoredHead,
  { events = [], ...extension }: Extension,
): Promise<StoredHead | undefined> {
  const last = events.at(-1);
  const run = last && {
    blocks: await buildBlocks(stored.head, events, extension.now),
    size: stored.head.size + events.length,
    lastTime: entryTime(last),
  };
  return appendBlocks(parts, stored, run, extension);
}

/** Blocks that continue the head's hash chain, and the fields of the head after the last of them. */
interface BlockRun extends Pick<Head, 'size' | 'lastTime'> {
  readonly blocks: readonly Block[];
}

/** Like `extendLog`, but for blocks that are already built. */
export async function appendBlocks(
  { store, authenticator }: LogParts,
  { head: before, mac: oldMac }: StoredHead,
  run: BlockRun | undefined,
  { now, changes, taken = [], refused = [], isNewSegment }: Omit<Extension, 'events'>,
): Promise<StoredHead | undefined> {
  const blocks = run?.blocks ?? [];
  const isSegmentDue = isNewSegment ?? (store.isSegmentFull || Math.abs(now - before.segmentTime) >= DAY_MS);
  const head: Head = { ...before, ...changes, ...(run && advanceHead(before, run, now, isSegmentDue)) };
  const content = Buffer.from(JSON.stringify(head));
  const [mac, macs] = await Promise.all([
    macOf(authenticator, headFacts(content)),
    authenticator.authenticate(blocks.map(({ first, header }) => blockFacts(head.id, first, header))),
  ]);
  const signed = blocks.map((block, i) => ({ ...block, mac: assertDefined(macs[i], 'MAC') }));
  const extension = { oldMac, head: { content, mac }, segment: head.segment, blocks: signed, taken, refused };
  return (await store.extend(extension)) ? { head, mac } : undefined;
}

/** Returns the fields of the head that change when these blocks are appended. */
function advanceHead(head: Head, { blocks, size, lastTime }: BlockRun, now: number, isSegmentDue: boolean) {
  const isNewSegment = head.size === head.segment || isSegmentDue;
  const times = blocks.flatMap(({ accounts }) => accounts);
  const earliest = times.reduce((least, [, time]) => Math.min(least, time), Infinity);
  const latest = times.reduce((most, [, , time]) => Math.max(most, time), -Infinity);
  return {
    size,
    spans: addSpan(head.spans ?? [], [head.size, size, earliest, latest], head.first),
    last: hash('sha256', assertDefined(blocks.at(-1), 'block').header),
    lastTime,
    ...(isNewSegment && { segment: head.size, segmentTime: now }),
  };
}

export type Block = Omit<NewBlock, 'mac'>;

/** Splits events into blocks that continue the head's hash chain. */
async function buildBlocks(head: Head, events: readonly LogRecord[], now: number): Promise<readonly Block[]> {
  const blocks: Block[] = [];
  let start = 0;
  let bytes = 0;
  let previous = head.last;
  for (const [at, event] of events.entries()) {
    bytes += recordSize(event);
    if (bytes < BLOCK_BYTES && at < events.length - 1) continue;
    // Compressing a block takes a few milliseconds, so yield to the event loop between blocks.
    if (start > 0) await nextTurn();
    const block = buildBlock(head.size + start, events.slice(start, at + 1), previous, now);
    blocks.push(block);
    [start, bytes, previous] = [at + 1, 0, hash('sha256', block.header)];
  }
  return blocks;
}

/**
 * Compresses events into a block without a MAC, and records each account's range of times for searches.
 * `first` is the index of the first event, and `previous` is the hash of the preceding block's header.
 * `data` saves the compression, if the caller has it.
 */
export function buildBlock(
  first: number,
  events: readonly LogRecord[],
  previous: string,
  now: number,
  data = encodeBlock(events),
): Block {
  const accounts = new Map<string, [account: string, earliest: number, latest: number]>();
  let latest = now;
  let bytes = 0;
  let hasLockholmEvent = false;
  for (const event of events) {
    const { facts } = event;
    const account = facts?.account ?? entryAccount(event);
    const time = facts?.time ?? entryTime(event);
    const times = accounts.get(account);
    if (times === undefined) accounts.set(account, [account, time, time]);
    else if (time < times[1]) times[1] = time;
    else if (time > times[2]) times[2] = time;
    latest = Math.max(latest, time);
    bytes += recordSize(event);
    hasLockholmEvent ||= facts === undefined ? isOwnEvent(event) : facts.type === 'LockholmEvent';
  }
  const header: BlockHeader = {
    count: events.length,
    digest: hash('sha256', data),
    previous,
    time: latest,
    ...(!hasLockholmEvent && { callsOnly: true }),
    summary: summarizeBlock(events),
  };
  return {
    first,
    header: Buffer.from(JSON.stringify(header)),
    data,
    bytes,
    accounts: [...accounts.values()],
  };
}

/** Reads and replaces the head, which is the only way in which the numbered journal changes. */
import { hash, randomUUID } from 'node:crypto';
import { DAY_MS } from '../../../core/clock.ts';
import { MIB } from '../../../core/lru-cache.ts';
import type { Queryable } from '../../database/postgres/database.ts';
import type { RowAuthenticator } from '../../database/rows-contract.ts';
import { entryAccount, entryTime, isOwnEvent } from '../entry.ts';
import {
  type BlockHeader,
  blockFacts,
  damaged,
  encodeBlock,
  type Head,
  headFacts,
  type LogRecord,
  macOf,
  recordSize,
} from './format.ts';

/** A block ends at this size. With one more event of the largest size, it stays below BLOCK_MAX. */
const BLOCK_BYTES = MIB / 2;
const HEAD_MAX = 16 * MIB;

export interface LogParts {
  readonly database: Queryable;
  readonly authenticator: RowAuthenticator;
}

export interface StoredHead {
  readonly head: Head;
  readonly mac: Uint8Array;
}

/** Returns SQL for a column that is empty if it is too long, so that a hostile row cannot exhaust the memory. */
export const bounded = (column: string, bytes: number): string =>
  `CASE WHEN octet_length(${column}) <= ${bytes} THEN ${column} ELSE '' END AS ${column}`;
export const MAC_COLUMN = bounded('mac', 64);

const READ = `SELECT ${bounded('content', HEAD_MAX)}, ${MAC_COLUMN},
  (SELECT min(id) FROM lockholm.log_batch) AS oldest, (SELECT max(id) FROM lockholm.log_batch) AS newest
  FROM lockholm.log_head WHERE lockholm.require_primary()`;

/** Returns the head, and the range of ids of the waiting batches. A head that equals `known` is not verified again. */
export async function readHead(
  { database, authenticator }: LogParts,
  known?: StoredHead,
): Promise<StoredHead & { readonly waiting?: readonly [oldest: bigint, newest: bigint] }> {
  type Found = Record<'content' | 'mac', Buffer> & Record<'oldest' | 'newest', string | null>;
  const [row] = await database.query<Found>(READ);
  if (row === undefined) throw damaged('its head is missing');
  const { content, mac, oldest, newest } = row;
  const waiting = oldest !== null &&
    newest !== null && { waiting: [BigInt(oldest), BigInt(newest)] as const };
  if (known !== undefined && mac.equals(known.mac)) return { head: known.head, mac, ...waiting };
  const [isValid] = await authenticator.verify([{ ...headFacts(content), mac }]);
  if (!isValid) throw damaged('its head is not authentic');
  return { head: JSON.parse(content.toString()), mac, ...waiting };
}

export const hasHead = async (database: Queryable): Promise<boolean> =>
  (await database.query('SELECT FROM lockholm.log_head')).length > 0;

/** Begins an empty journal at index `first`. Does nothing if the database has a journal, or what is left of one. */
export async function createHead({ database, authenticator }: LogParts, name: string, first = 0) {
  const start = { first, size: first, last: '', lastTime: 0, segment: first, segmentTime: 0 };
  const head: Head = { v: 1, id: randomUUID(), name, ...start, writers: {}, horizon: 0, tampered: 0 };
  const content = Buffer.from(JSON.stringify(head));
  await database.query(
    `INSERT INTO lockholm.log_head SELECT true, $1, $2
     WHERE NOT EXISTS (SELECT FROM lockholm.log_segment) ON CONFLICT DO NOTHING`,
    [content, await macOf(authenticator, headFacts(content))],
  );
}

export interface Extension {
  readonly events?: readonly LogRecord[];
  /** Milliseconds since the epoch. */
  readonly now: number;
  /** Whether the events begin a segment. By default they do after a day. */
  readonly isNewSegment?: boolean | undefined;
  readonly changes?: Partial<Pick<Head, 'first' | 'writers' | 'horizon' | 'tampered'>>;
  /** Ids of batches to delete, and of those among them that are kept as evidence. */
  readonly taken?: readonly string[];
  readonly refused?: readonly string[];
}

/** Appends events and replaces the head. Returns undefined if the head had changed, or the answer was lost. */
export async function extendLog(
  { database, authenticator }: LogParts,
  { head: before, mac: oldMac }: StoredHead,
  { events = [], now, changes, taken = [], refused = [], isNewSegment }: Extension,
): Promise<StoredHead | undefined> {
  const blocks = buildBlocks(before, events, now);
  const head: Head = { ...before, ...changes, ...endOf(before, blocks, events, now, isNewSegment) };
  const content = Buffer.from(JSON.stringify(head));
  const [mac, macs] = await Promise.all([
    macOf(authenticator, headFacts(content)),
    authenticator.authenticate(blocks.map(({ first, header }) => blockFacts(head.id, first, header))),
  ]);
  const column = <Name extends keyof Block>(name: Name) => blocks.map((block) => block[name]);
  const accounts = JSON.stringify(column('accounts').flat());
  const added = [column('first'), column('header'), macs, column('data'), accounts];
  const [result] = await database.query<{ done: boolean }>(
    'SELECT lockholm.log_extend($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11) AS done',
    [oldMac, content, mac, head.segment, ...added, taken, refused],
  );
  return result?.done ? { head, mac } : undefined;
}

function endOf(
  head: Head,
  blocks: readonly Block[],
  events: readonly LogRecord[],
  now: number,
  isDue = Math.abs(now - head.segmentTime) >= DAY_MS,
) {
  const [block, event] = [blocks.at(-1), events.at(-1)];
  if (block === undefined || event === undefined) return {};
  const isNewSegment = head.size === head.segment || isDue;
  return {
    size: head.size + events.length,
    last: hash('sha256', block.header),
    lastTime: entryTime(event),
    ...(isNewSegment && { segment: head.size, segmentTime: now }),
  };
}

interface AccountRow {
  readonly account: string;
  readonly first: number;
  earliest: number;
  latest: number;
}

interface Block {
  readonly first: number;
  readonly header: Buffer;
  readonly data: Buffer;
  readonly accounts: readonly AccountRow[];
}

function buildBlocks(head: Head, events: readonly LogRecord[], now: number): readonly Block[] {
  const blocks: Block[] = [];
  let [start, bytes, previous] = [0, 0, head.last];
  for (const [at, event] of events.entries()) {
    bytes += recordSize(event);
    if (bytes < BLOCK_BYTES && at < events.length - 1) continue;
    const block = buildBlock(head.size + start, events.slice(start, at + 1), previous, now);
    blocks.push(block);
    [start, bytes, previous] = [at + 1, 0, hash('sha256', block.header)];
  }
  return blocks;
}

function buildBlock(first: number, events: readonly LogRecord[], previous: string, now: number): Block {
  const accounts = new Map<string, AccountRow>();
  let latest = now;
  for (const event of events) {
    const [account, time] = [entryAccount(event), entryTime(event)];
    const row = accounts.getOrInsert(account, { account, first, earliest: time, latest: time });
    row.earliest = Math.min(row.earliest, time);
    row.latest = Math.max(row.latest, time);
    latest = Math.max(latest, time);
  }
  const data = encodeBlock(events);
  const header: BlockHeader = {
    count: events.length,
    digest: hash('sha256', data),
    previous,
    time: latest,
    ...(!events.some(isOwnEvent) && { callsOnly: true }),
  };
  return { first, header: Buffer.from(JSON.stringify(header)), data, accounts: [...accounts.values()] };
}

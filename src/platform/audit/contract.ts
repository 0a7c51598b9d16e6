/**
 * The interface of the *journal*, the append-only storage layer of the audit log. Formats:
 * docs/internals/formats/audit-log.md#events.
 *
 * An event consists of two canonical JSON texts. The *envelope* (at most 4 KiB, no personal data, immutable)
 * becomes a Merkle leaf: SHA-256(0x00 || envelope). It refers to the *body* by SHA-256(salt || body). The
 * body holds the remaining CloudTrail fields (identity, address, parameters) and can be erased without
 * changing the tree. An *entry* is an event that has been given its index in the journal.
 */

import type { EntryBytes, EventType, PolicyDecision } from '@lockholm/audit-verifier/log/entry';
import type { Caller, KeyUse } from '@lockholm/base/aws/call';
import { CodedError } from '@lockholm/base/errors';
import type { JsonObject } from '@lockholm/base/text/json';

export interface EncodedEvent extends EntryBytes {
  readonly id: string;
  /**
   * Copies for other accounts whose resources the call used, and the further parts of an event that had to be
   * split. All are appended together.
   */
  readonly copies?: readonly EncodedEvent[];
}

/**
 * The fields of an audit event before it is encoded. The request pipeline or a background task supplies them.
 */
export interface EventFacts {
  readonly id: string;
  readonly requestId: string;
  /** Milliseconds since the epoch. */
  readonly time: number;
  readonly type: EventType;
  readonly source: string;
  readonly name: string;
  /** The account whose log the event is in. */
  readonly account: string;
  /** Other accounts, each of which gets a copy of the event. */
  readonly owners?: readonly string[];
  /** The id of the caller's event. It is set in that event and in each copy, which links them. */
  readonly shared?: string | undefined;
  readonly region: string;
  readonly readOnly: boolean;
  readonly caller: Caller;
  /** The decision of the policies about the call. Absent if a fixed rule decided. */
  readonly decision?: PolicyDecision | undefined;
  readonly sourceIp: string;
  readonly userAgent: string;
  readonly resources: readonly string[];
  readonly uses: readonly KeyUse[];
  readonly errorCode?: string | undefined;
  readonly errorMessage?: string;
  readonly requestParameters: JsonObject | null;
  readonly responseElements: JsonObject | null;
  readonly additionalEventData: JsonObject | null;
}

/**
 * Whether an event is the resource owner's copy of a cross-account call. Counts of calls or key uses across
 * all accounts MUST exclude copies.
 */
export const isOwnerCopy = ({ id, shared }: Pick<EventFacts, 'id' | 'shared'>): boolean =>
  shared !== undefined && shared !== id;

export interface JournalEntry extends Omit<EncodedEvent, 'copies'> {
  /** The entry's position in the journal. Indexes are consecutive from 0. */
  readonly index: number;
}

/**
 * A filter for reads. With `own`, a read may omit every entry except Lockholm's own events, whose type is
 * LockholmEvent.
 */
export type ReadFilter = 'own';

export interface Journal {
  /**
   * Resolves when the event and its copies are durable. Rejects with JournalError when the journal cannot be
   * written.
   */
  append(event: EncodedEvent): Promise<void>;
  /**
   * Makes `size`, `lastTime` and reads include every event that any node had acknowledged before this call.
   * Until then they may lag, even behind this node's appends. Rejects with JournalError.
   */
  catchUp(): Promise<void>;
  /** Number of durable entries. */
  readonly size: number;
  /** Time of the last durable entry, ms since the epoch; 0 when empty. */
  readonly lastTime: number;
  /**
   * Yields the durable entries from `index` on, in order.
   * @param onGap If given, it is called for a damaged block (a stored group of entries), and the read
   * continues. The reader MUST then
   *   assume the worst about the entries that it has missed.
   * @throws JournalError `corrupt` at a damaged block, unless `onGap` is given.
   */
  read(index: number, filter?: ReadFilter, onGap?: () => void): AsyncIterable<JournalEntry>;
  /** Calls `listener` after each successful write of this process. Returns a function that unsubscribes. */
  subscribe(listener: () => void): () => void;
  close(): Promise<void>;
}

/** Lists of terms (search/terms.ts). An event that a search wants has at least one term of each list. */
export type SearchTerms = readonly (readonly string[])[];

/** Selects entries by account, by index and by time. */
export interface SearchRange {
  /** Undefined for the operator's search, which covers all accounts, and what is hidden from them. */
  readonly account: string | undefined;
  /** The range of entry indexes. `to` is exclusive. */
  readonly from: number;
  readonly to: number;
  /** Inclusive, in milliseconds since the epoch. Either may be infinite. */
  readonly since: number;
  readonly until: number;
  readonly newestFirst: boolean;
  /**
   * If given, the search may leave out the entries that lack these terms, and those that are hidden from
   * `account`. It also yields other entries, so the caller still has to test each one.
   */
  readonly terms?: SearchTerms;
}

export interface AccountRange extends SearchRange {
  readonly account: string;
}

/**
 * A read has covered its range up to and including `index`. A step without an entry only reports that
 * progress.
 */
export interface SearchStep {
  readonly index: number;
  readonly entry?: JournalEntry;
}

/** The journal, indexed by the `account` of its envelopes. */
export interface AccountLog extends Pick<Journal, 'size' | 'catchUp'> {
  /**
   * Yields the retained entries of a range, ordered by index. It MUST include every entry below `size`, and
   * the work between two steps MUST be bounded, so that a caller can stop and continue later. Rejects with
   * JournalError.
   */
  search(range: AccountRange): AsyncIterable<SearchStep>;
}

/** The interface that the server needs of the journal. */
export interface ServerJournal extends Journal, AccountLog {
  /** The name of the node that began the journal. */
  readonly name: string;
  /** Index of the oldest entry that is kept. */
  readonly first: number;
  /**
   * Index of the first entry of the current segment. Retention deletes the journal in whole segments, and
   * never the current one.
   */
  readonly lastSegment: number;
  /**
   * The day on which the current segment began, in days since the epoch. A quiet server begins one segment a
   * day, and a busy one may begin one every minute.
   */
  readonly lastSegmentDay: number;
  /** Why the last write failed, until one succeeds. */
  readonly failure: JournalError | undefined;
  /** Protects the entries from `index` on against retention. */
  keepFrom(index: number): void;
  /**
   * Yields verified blocks, beginning with the one that contains the entry `index`. Yields none if that entry
   * has expired.
   */
  readBlocks(index: number): AsyncIterable<JournalBlock>;
}

export type JournalErrorCode = 'full' | 'corrupt' | 'closed' | 'unavailable';
/** A failure to read or write the journal. After `full`, appends succeed again once disk space is freed. */
export class JournalError extends CodedError<JournalErrorCode> {
  override readonly name = 'JournalError';
}

/** The compressed records of `count` entries, from the index `first` on. */
export interface JournalBlock {
  readonly first: number;
  readonly count: number;
  readonly data: Buffer;
  /** The JSON of its `BlockOutline`, if its header has a MAC and a summary. */
  readonly outline?: string | undefined;
}

/**
 * The interfaces of the scrub, the background task that finds and repairs damaged data:
 * docs/internals/design.md#the-scrub.
 *
 * The scrub works in two stages. First, a *check* walks over one kind of data and reports *suspects*, which
 * are items that appear damaged. Any failed read also reports a suspect. A suspect is not proof of damage,
 * because the item may have been overwritten or deleted concurrently. Second, an *examination* reads each
 * suspect again. Only damage that the examination confirms is repaired or recorded.
 */

import { BackupError } from '@lockholm/backup/errors';
import { MIB } from '@lockholm/base/lru-cache';
import { EngineError } from '@lockholm/keys/engine/protocol/messages';
import { VolumeError } from '@lockholm/keys/volume-host/errors';
import { JournalError } from '@lockholm/platform/audit/contract';
import { BucketError } from '@lockholm/platform/bucket/errors';
import { type RowRef, StoreError } from '@lockholm/platform/database/contract';

export interface RowSuspect extends RowRef {
  readonly kind: 'row';
}

/** A content file of the S3 object or upload part that this row describes. */
export interface ContentSuspect extends RowRef {
  readonly kind: 'content';
  /** The unique id of the content. */
  readonly generation: string;
}

/** An item that appears damaged, and has not been examined yet. */
export type Suspect =
  | RowSuspect
  | ContentSuspect
  /** The segment (a part that expires as a whole) of the audit log that begins at this index. */
  | { readonly kind: 'log'; readonly segment: number }
  /** A bundle (a file of hashes) of the audit log's Merkle tree. */
  | { readonly kind: 'tiles'; readonly bundle: number }
  /** A block of an EBS volume or snapshot. */
  | { readonly kind: 'volume'; readonly disk: string; readonly index: number }
  /** A file of the backup repository. */
  | { readonly kind: 'backup'; readonly file: string };

/** An item that an examination has found damaged. */
export interface Damage {
  /** The item's name for messages, as in "... is damaged". It may contain text that a tenant chose. */
  readonly name: string;
  /**
   * Repairs the item.
   * @returns true if it did. If no good copy exists, false or a text that says why.
   * @throws If it cannot be determined whether a good copy exists, or if a write fails.
   */
  repair(): Promise<boolean | string>;
}

/**
 * Reads a suspect again to confirm that it is damaged.
 * @param batch All suspects that are examined together, so that they can share one lookup in the backup.
 * @returns The damage, or undefined if the item is intact or no longer exists.
 */
export type Examine = (suspect: Suspect, batch: readonly Suspect[]) => Promise<Damage | undefined>;

/** The result of a few milliseconds of a check's work. */
export interface Step {
  /** Passing this cursor to `walk` resumes after this step. It is absent in the middle of an item. */
  readonly cursor?: string;
  readonly items?: number;
  readonly bytes?: number;
  readonly suspects?: readonly Suspect[];
  /** Set if these suspects must be repaired before the next steps can succeed. */
  readonly isUrgent?: boolean;
}

/** A periodic scan of one kind of data. One complete scan is called a pass. */
export interface Check {
  readonly name: string;
  /** Returns the time from the start of one pass to that of the next, in milliseconds. */
  everyMs(): number;
  /**
   * Set if the check reads from a bucket, so that its bytes count against the monthly budget for such reads.
   */
  readonly isMetered?: boolean;
  /**
   * Set if the check runs often and usually finds nothing to do. Its progress is saved only in a scrub that
   * the operator has requested.
   */
  readonly isMinor?: true;
  /** Runs a pass, or resumes one at `cursor`. Its memory use MUST NOT grow with the amount of data. */
  walk(cursor: string | undefined): AsyncGenerator<Step>;
}

/** Returns whether an error means that a whole component is unavailable, not that one item is damaged. */
export const isOutage = (error: unknown): boolean =>
  [BackupError, BucketError, EngineError, JournalError, StoreError].some((kind) => error instanceof kind) ||
  (error instanceof VolumeError && error.code === 'unavailable');

/** `inBatches` delays a suspect until at most this many more items have been checked. */
export const BATCH = 500;
/**
 * `inBatches` also ends a batch after this many bytes. A delayed step has no cursor, and the monthly budget
 * can stop a check only at a cursor.
 */
const BATCH_BYTES = 256 * MIB;

/**
 * Groups the suspects of consecutive steps into batches, because damage tends to be clustered and each lookup
 * in the backup is expensive. While suspects are delayed, the cursor does not advance, so a restart finds
 * them again.
 */
export async function* inBatches(steps: AsyncIterable<Step>): AsyncGenerator<Step> {
  const suspects: Suspect[] = [];
  let waited = { items: 0, bytes: 0 };
  for await (const step of steps) {
    const { items = 0, bytes = 0 } = step;
    if (suspects.length === 0) waited = { items: 0, bytes: 0 };
    suspects.push(...(step.suspects ?? []));
    waited = { items: waited.items + items, bytes: waited.bytes + bytes };
    const isDue = waited.items >= BATCH || waited.bytes >= BATCH_BYTES || step.isUrgent;
    const isHeldBack = suspects.length > 0 && !isDue;
    yield isHeldBack ? { items, bytes } : { ...step, suspects: suspects.splice(0) };
  }
  yield { suspects };
}

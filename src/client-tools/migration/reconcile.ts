/**
 * Decides what a migration run does with one item, such as a user or a bucket setting. Before the cutover,
 * which opens the destination to applications, an item is mirrored: it follows the source, even if it was
 * changed at the destination. Once an item is in use at the destination, it is never changed, and a change at
 * the source is only reported.
 */
import { ABSENT } from './items.ts';
import type { ItemRecord } from './records.ts';

/**
 * The state of one item. `wanted` is the hash of its desired value, and `here` that of its current value at
 * the destination.
 */
export interface Facts {
  /** What an earlier run has recorded about the item. */
  readonly record: ItemRecord | undefined;
  readonly wanted: string;
  /** Undefined if the item cannot be read at the destination. */
  readonly here: string | undefined;
  /** Whether the item is a resource, rather than a setting of a resource. */
  readonly isResource: boolean;
  /** Whether the item takes several writes, so that an interrupted run can leave it with any value. */
  readonly isStepwise: boolean;
}

export type Verdict =
  /** The item is in place. */
  | 'nothing'
  /** The source and the destination agree, and only the record must be updated. */
  | 'record'
  /** The item must be written. */
  | 'write'
  /**
   * The user must accept the write. The item is new and could give access to resources that are already in
   * use, or it is an identity that is deleted because it is no longer selected.
   */
  | 'ask-write'
  /** The source has another value, but the item is in use at the destination and stays as it is. */
  | 'differs'
  /** The name belongs to a resource that this migration did not create. */
  | 'taken'
  /** The resource was deleted at the destination after its cutover, and is not copied again. */
  | 'removed-here'
  /** The item cannot be read at the destination. */
  | 'unreadable';

/** Decides about an item that still follows the source. */
export function reconcileMirrored({ record, wanted: desired, here, isResource, isStepwise }: Facts): Verdict {
  if (here === undefined) return 'unreadable';
  if (isResource && record === undefined && here !== ABSENT) return 'taken';
  if (record?.state === 'done' && record.wanted === desired && record.here === here) return 'nothing';
  return here === desired && !(isStepwise && record?.state === 'begun') ? 'record' : 'write';
}

/** Decides about an item that is in use at the destination. */
export function reconcileInUse({ record, wanted: desired, here, isResource }: Facts): Verdict {
  if (isResource && record === undefined) {
    if (here === undefined) return 'unreadable';
    return here === ABSENT ? 'ask-write' : 'taken';
  }
  if (isResource && here === ABSENT && desired !== ABSENT) return 'removed-here';
  if (desired === (record?.wanted ?? ABSENT)) return 'nothing';
  return here === desired ? 'record' : 'differs';
}

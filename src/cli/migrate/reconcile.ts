/**
 * Decides what a run does with one item. A mirrored item follows the source, even if it was changed here. An
 * item that is in use here is never changed, and a change at the source is only reported.
 */
import { ABSENT } from './items.ts';
import type { ItemRecord } from './records.ts';

/** The texts are digests. */
export interface Facts {
  readonly record: ItemRecord | undefined;
  readonly wanted: string;
  /** It is undefined if the item cannot be read here. */
  readonly here: string | undefined;
  /** Whether the item is a resource, and not a part of one. */
  readonly isResource: boolean;
  /** Whether the item takes several writes, so that a kill can leave it with any value. */
  readonly isStepwise: boolean;
}

export type Verdict =
  /** The item is in place. */
  | 'nothing'
  /** Both sides agree, and only the record is missing or old. */
  | 'record'
  | 'write'
  /** The item is new, and could give access to what is cut over. It is written if the user agrees. */
  | 'ask-write'
  /** The source has another value, but the item is in use here and stays as it is. */
  | 'differs'
  /** The name belongs to a resource that this migration did not create. */
  | 'taken'
  | 'removed-here'
  | 'unreadable';

export function reconcileMirrored({ record, wanted, here, isResource, isStepwise }: Facts): Verdict {
  if (here === undefined) return 'unreadable';
  if (isResource && record === undefined && here !== ABSENT) return 'taken';
  if (record?.state === 'done' && record.wanted === wanted && record.here === here) return 'nothing';
  return here === wanted && !(isStepwise && record?.state === 'begun') ? 'record' : 'write';
}

export function reconcileInUse({ record, wanted, here, isResource }: Facts): Verdict {
  if (isResource && record === undefined) {
    if (here === undefined) return 'unreadable';
    return here === ABSENT ? 'ask-write' : 'taken';
  }
  if (isResource && here === ABSENT && wanted !== ABSENT) return 'removed-here';
  if (wanted === (record?.wanted ?? ABSENT)) return 'nothing';
  return here === wanted ? 'record' : 'differs';
}

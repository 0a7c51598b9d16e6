/**
 * Decides what a run does with one item, from three things: the source, this server, and the record of an
 * earlier run.
 *
 * Two sides alone are not enough. A user that exists only at the source may be new there, or deleted here. So
 * the record has the digests of both sides as they were after the copy, which shows who has changed since.
 * A change here always stays. A change at the source needs the user's confirmation, because the source is not
 * trusted to hand out rights on this server.
 */
import { ABSENT } from './items.ts';
import type { ItemRecord } from './records.ts';

/** The texts are digests. */
export interface Facts {
  readonly record: ItemRecord | undefined;
  readonly source: string;
  readonly wanted: string;
  /** It is undefined if the item cannot be read here. */
  readonly here: string | undefined;
  /** Whether the item is a resource, and not a part of one. */
  readonly isResource: boolean;
  /** Whether the value here is one that this command, or the creation of the resource, has left. */
  readonly isInitial: boolean;
  /** Whether the value here is an interim policy, and the wanted value is not. */
  readonly isInterim: boolean;
  /** Whether the item takes several writes, so that a kill can leave it with any value. */
  readonly isStepwise: boolean;
  /** Whether it is a right that an earlier run would have copied, had the source had it then. */
  readonly isLateRight: boolean;
  /** Whether a change of the item gives no access and expires no data. */
  readonly isHarmless: boolean;
  /** Whether the wanted value has a policy that the user has supplied. */
  readonly isSupplied: boolean;
}

export type Verdict =
  /** The item is in place. */
  | 'nothing'
  /** Both sides agree, and only the record is missing or old. */
  | 'record'
  | 'write'
  /** The item is written if the user agrees. */
  | 'ask-write'
  /** The source has changed, but so has this server, whose value stays. The user must confirm that. */
  | 'ask-keep'
  /** The name belongs to a resource that was here before. */
  | 'taken'
  | 'removed-here'
  | 'unreadable';

export function reconcile(facts: Facts): Verdict {
  const { record } = facts;
  if (record === undefined) return reconcileNew(facts);
  if (record.state === 'begun') return reconcileBegun(facts, record);
  return reconcileCopied(facts, record);
}

/** A change that comes from a supplied policy, and not from the source, needs no confirmation. */
const isUsersOwnChange = ({ isSupplied, source }: Facts, record: ItemRecord): boolean =>
  isSupplied && source === record.source;

function reconcileNew({ wanted, here, isResource, isInitial, isLateRight }: Facts): Verdict {
  if (here === undefined) return 'unreadable';
  if (isResource && here !== ABSENT) return 'taken';
  if (here === wanted) return 'record';
  if (!isInitial) return 'ask-keep';
  return isLateRight ? 'ask-write' : 'write';
}

function reconcileBegun(facts: Facts, record: ItemRecord): Verdict {
  const { wanted, here, isResource, isInitial, isStepwise, isLateRight } = facts;
  if (here === undefined) return 'unreadable';
  if (!isStepwise && here === wanted) return 'record';
  if (!isStepwise && isResource && here === ABSENT && record.here !== ABSENT) return 'removed-here';
  if (!isStepwise && !isInitial && here !== record.here) return 'ask-keep';
  return wanted !== record.wanted && isLateRight && !isUsersOwnChange(facts, record) ? 'ask-write' : 'write';
}

function reconcileCopied(facts: Facts, record: ItemRecord): Verdict {
  const { source, wanted, here, isResource, isInterim, isHarmless, isSupplied } = facts;
  if (isResource && here === ABSENT && record.here !== ABSENT) return 'removed-here';
  // Another run may have set an interim policy after this item was done.
  if (wanted === record.wanted) return isInterim && record.state === 'done' ? 'write' : 'nothing';
  if (here === undefined) return 'unreadable';
  if (here === wanted) return 'record';
  if (record.state === 'done' && (here === record.here || isInterim))
    return isHarmless || isUsersOwnChange(facts, record) ? 'write' : 'ask-write';
  return (source === record.source && !isSupplied) || isHarmless ? 'nothing' : 'ask-keep';
}

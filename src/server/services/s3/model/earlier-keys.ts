/**
 * The keys that an object was under before (docs/internals/formats/stored-object.md, "Earlier keys"). Backups
 * and older versions still have the content under them, so the custody report counts them.
 */

import type { CallRecord } from '../../../../base/aws/call.ts';
import type { Wrap } from '../envelope/object-keys.ts';
import type { ObjectRow, StoredBucket } from './rows.ts';
import type { EarlierKey, Protection } from './tallies.ts';

/** Stands for a history that was too long. */
export const UNKNOWN_MATERIAL = 'unknown';
const MAX_ENTRIES = 8;

/**
 * Returns `kms <key ARN> <material id>`, `customer`, `s3-root <account>` for the account's first root, or
 * `s3-root <account> <root id>`.
 */
export function materialOf(wrap: Protection, account: string): string {
  if (wrap.by === 'kms') return `kms ${wrap.keyArn} ${wrap.materialId}`;
  if (wrap.by === 'customer') return wrap.by;
  return wrap.root === undefined ? `s3-root ${account}` : `s3-root ${account} ${wrap.root}`;
}

/**
 * Adds a write's material to its event, from which the journal derives all materials that a bucket has used.
 */
export function recordMaterial(
  record: CallRecord,
  wrap: Wrap,
  { value }: StoredBucket,
  storedAt: number,
): void {
  record.additionalEventData = {
    ...record.additionalEventData,
    storedAt,
    storedUnder: materialOf(wrap, value.account),
  };
}

/**
 * Adds the material of a copy's source to its event, so that the journal can follow content from one key to
 * another.
 */
export function recordSource(record: CallRecord, { wrap }: ObjectRow, { value }: StoredBucket): void {
  record.additionalEventData = { ...record.additionalEventData, takenFrom: materialOf(wrap, value.account) };
}

/** Returns the list for content that comes from `row`. A `copy` leaves that row in place, a `rekey` never. */
export function inheritKeys(
  how: 'copy' | 'overwrite' | 'rekey' | 'rewrap',
  row: Pick<ObjectRow, 'earlier' | 'wrap'>,
  { id: bucket, value }: StoredBucket,
  time: number,
): readonly EarlierKey[] {
  const isRewrapped = how === 'rewrap';
  const remains = how === 'copy' || (how !== 'rekey' && value.versioning !== undefined);
  return mergeKeys([
    ...row.earlier.map((key) => (isRewrapped ? key : { ...key, isRewrapped })),
    { material: materialOf(row.wrap, value.account), bucket, time, remains, isRewrapped },
  ]);
}

/** Returns the list for an object under `wrap` that replaces `old`. */
export function keysAfterWrite(
  copied: readonly EarlierKey[],
  old: ObjectRow | undefined,
  wrap: Wrap,
  bucket: StoredBucket,
  time: number,
): readonly EarlierKey[] {
  const addsNothing =
    old === undefined || (old.earlier.length === 0 && materialOf(old.wrap, '') === materialOf(wrap, ''));
  return mergeKeys(addsNothing ? copied : [...copied, ...inheritKeys('overwrite', old, bucket, time)]);
}

/** Returns one entry for each bucket and material. Those beyond the limit become a single unknown one. */
function mergeKeys(keys: readonly EarlierKey[]): readonly EarlierKey[] {
  if (keys.length < 2) return keys;
  const groups = Map.groupBy(keys, ({ bucket, material }) => `${bucket} ${material}`);
  const merged = [...groups.values()].map((same) => same.reduce(worstOf));
  if (merged.length <= MAX_ENTRIES) return merged;
  const oldest = merged.splice(0, merged.length - MAX_ENTRIES + 1).reduce(worstOf);
  return [{ ...oldest, material: UNKNOWN_MATERIAL, bucket: '' }, ...merged];
}

/** Combines two entries into one that counts for as long as either does. */
export const worstOf = (a: EarlierKey, b: EarlierKey): EarlierKey => ({
  ...a,
  time: Math.max(a.time, b.time),
  remains: a.remains || b.remains,
  isRewrapped: a.isRewrapped || b.isRewrapped,
});

/**
 * Commits one page (a batch of object versions or uploads) of a re-encryption, Lockholm's RekeyObjects
 * operation. It switches their database rows to their new content, and writes the audit event.
 */

import type { JsonObject } from '@lockholm/base/text/json';
import { isRefusedCommit } from '@lockholm/platform/api/errors';
import { isConflict } from '@lockholm/platform/database/conflict';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import type { Wrap } from '../../envelope/key-wrapping.ts';
import { materialOf } from '../earlier-keys.ts';
import { lostRaceError } from '../early-reply.ts';
import { bucketTable, getBucket } from '../rows.ts';
import type { NewContent } from './new-content.ts';
import type { Rekey } from './planner.ts';

/** The switch of one version or upload to its new content. */
export interface Replacement {
  /** Identifies the version or upload in the audit log. */
  readonly name: JsonObject;
  /** The old and the new wrapped object key. */
  readonly from: Wrap;
  readonly to: Wrap;
  readonly content: NewContent;
  readonly change: RowsChange;
}

/**
 * Commits the replacements atomically.
 *
 * @throws A conflict if a row has changed. The caller may then reread the row and retry.
 * @throws SlowDown if the bucket has changed, because the page was authorized against the earlier bucket
 *   policy.
 */
export async function commitReplacements(
  replacements: readonly Replacement[],
  { bucket, call, s3 }: Rekey,
): Promise<void> {
  if (replacements.length === 0) return;
  const { account } = bucket.value;
  const moves = replacements.map(({ from, to }) => ({
    takenFrom: materialOf(from, account),
    storedUnder: materialOf(to, account),
    storedAt: s3.clock.now(),
  }));
  const distinct = new Map(moves.map((move) => [`${move.takenFrom} ${move.storedUnder}`, move]));
  // The row changes that protect the new content from garbage collection.
  const adoptions = await Promise.all(replacements.map(({ content }) => content.adopt()));
  const changes = replacements.map(({ change }) => change);
  const before = call.record.additionalEventData;
  const objects = replacements.map(({ name }) => name);
  call.record.additionalEventData = { ...before, materials: [...distinct.values()], objects };
  try {
    await call.commit(joinChanges(bucketTable.expect(bucket), changes, adoptions));
  } catch (error) {
    call.record.additionalEventData = before;
    // After an indeterminate error, the commit may have succeeded. Keep the content, and let the server's
    // next startup remove whatever is unreferenced.
    if (!isRefusedCommit(error)) {
      keep(replacements);
      s3.content.leaveToSweep();
    }
    if (!isConflict(error)) throw error;
    await s3.catchUp?.();
    throw (await getBucket(s3.rows, bucket.id))?.mac === bucket.mac ? error : lostRaceError();
  }
  keep(replacements);
}

function keep(replacements: readonly Replacement[]): void {
  for (const { content } of replacements) content.keep();
}

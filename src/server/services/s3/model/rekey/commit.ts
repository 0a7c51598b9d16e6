/** Commits one page of a rekey together with its event. */

import type { JsonObject } from '../../../../../base/text/json.ts';
import { isRefusedCommit } from '../../../../platform/api/errors.ts';
import { isConflict } from '../../../../platform/database/conflict.ts';
import type { RowsChange } from '../../../../platform/database/rows-contract.ts';
import { joinChanges } from '../../../../platform/database/table.ts';
import type { Wrap } from '../../envelope/object-keys.ts';
import { materialOf } from '../earlier-keys.ts';
import { overtaken } from '../early-reply.ts';
import { bucketTable, getBucket } from '../rows.ts';
import type { NewContent } from './new-content.ts';
import type { Rekey } from './planner.ts';

/** The switch of one version or upload to its new content. */
export interface Replacement {
  /** Names it in the journal. */
  readonly name: JsonObject;
  readonly from: Wrap;
  readonly to: Wrap;
  readonly content: NewContent;
  readonly change: RowsChange;
}

/**
 * Rejects with a conflict if a row has changed, after which the caller may read it again and retry. Rejects
 * with SlowDown if the bucket has changed, because the page was authorised against its earlier policy.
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
  const adoptions = await Promise.all(replacements.map(({ content }) => content.adopt()));
  const changes = replacements.map(({ change }) => change);
  const before = call.record.additionalEventData;
  const objects = replacements.map(({ name }) => name);
  call.record.additionalEventData = { materials: [...distinct.values()], objects };
  try {
    await call.commit(joinChanges(bucketTable.expect(bucket), changes, adoptions));
  } catch (error) {
    call.record.additionalEventData = before;
    // After any other error the commit may have succeeded. The sweep at the next start then decides.
    if (!isRefusedCommit(error)) {
      keep(replacements);
      s3.content.leaveToSweep();
    }
    if (!isConflict(error)) throw error;
    await s3.catchUp?.();
    throw (await getBucket(s3.rows, bucket.id))?.mac === bucket.mac ? error : overtaken();
  }
  keep(replacements);
}

function keep(replacements: readonly Replacement[]): void {
  for (const { content } of replacements) content.keep();
}

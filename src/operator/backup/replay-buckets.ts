/** Replays the settings of buckets, and Block Public Access of accounts, in a restored store. It is idempotent. */

import { canonicalJson } from '../../core/canonical-json.ts';
import {
  accountBlockTable,
  type PublicAccessBlock,
  stricterBlock,
} from '../../services/s3/model/buckets/public-access.ts';
import { bucketArn } from '../../services/s3/model/names.ts';
import { bucketTable, getBucket } from '../../services/s3/model/rows.ts';
import { encodeServerEvent } from '../server-event.ts';
import { planBuckets } from './bucket-plan.ts';
import { commitReplayed, type ReplayParts } from './replay-key.ts';

/** Replays from index `from`, and returns warnings as `<bucket>: <warning>`. It MUST finish before lifecycle rules run. */
export async function replayBuckets(from: number, parts: ReplayParts): Promise<readonly string[]> {
  const plan = await planBuckets(parts.journal.read(from), async (name) => getBucket(parts.kms.rows, name));
  for (const { stored, value, warnings } of plan.buckets) {
    if (canonicalJson(value) === canonicalJson(stored.value)) continue;
    const { id } = stored;
    const event = encodeServerEvent(parts, 'BucketSettingsRepeated', { bucketName: id, warnings }, [
      bucketArn(id),
    ]);
    await commitReplayed(parts, event, bucketTable.update(stored, value));
  }
  for (const [account, block] of plan.accountBlocks) await replayAccountBlock(account, block, parts);
  return plan.buckets.flatMap(({ stored, warnings }) =>
    warnings.map((warning) => `${stored.id}: ${warning}`),
  );
}

async function replayAccountBlock(id: string, block: PublicAccessBlock, parts: ReplayParts): Promise<void> {
  const stored = await parts.kms.rows.get(accountBlockTable, id);
  const settings = stricterBlock(stored?.value.settings ?? undefined, block);
  if (settings === undefined) return;
  const event = encodeServerEvent(parts, 'AccountPublicAccessBlockRepeated', { accountId: id, settings });
  await commitReplayed(parts, event, accountBlockTable.upsert(id, stored, { settings }));
}

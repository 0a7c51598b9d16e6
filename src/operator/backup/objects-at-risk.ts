/**
 * Finds restored S3 objects whose KMS key is deleted or about to be. An object that was moved to another key after the
 * backup is under its old key again, and the deletion of that key is replayed.
 */

import { scanAll } from '../../platform/database/scan-all.ts';
import type { UnverifiedRows } from '../../platform/database/sqlite/inspect.ts';
import { type KeyRecord, keyRowId, keyTable } from '../../services/kms/key.ts';
import { contentTables, isMarker } from '../../services/s3/model/versions/version-rows.ts';
import { keyName } from './replay-key.ts';
import type { ReplayState } from './replay-state.ts';

interface KeyRisk {
  readonly Reason: 'Deleted' | 'PendingDeletion' | 'PendingReplicaDeletion' | 'MaterialDeleted';
  /** ISO 8601. */
  readonly DeletionDate?: string;
}

export interface ObjectsAtRisk extends KeyRisk {
  readonly KeyArn: string;
  /** The number of objects under the key in each bucket, including older versions. */
  readonly Buckets: readonly { readonly Bucket: string; readonly Objects: number }[];
}

/** Returns one entry for each such key, with the state that it has after the replay. */
export async function findObjectsAtRisk(
  rows: UnverifiedRows,
  replay: ReplayState,
): Promise<readonly ObjectsAtRisk[]> {
  const found: ObjectsAtRisk[] = [];
  for (const [KeyArn, counts] of await countObjects(rows)) {
    const risk = riskOf(KeyArn, await readKey(KeyArn, rows), replay);
    const Buckets = [...counts].map(([Bucket, Objects]) => ({ Bucket, Objects }));
    if (risk !== undefined) found.push({ KeyArn, ...risk, Buckets });
  }
  return found;
}

/** Counts objects by key ARN, then by bucket. */
async function countObjects(rows: UnverifiedRows) {
  const keys = new Map<string, Map<string, number>>();
  for (const table of contentTables)
    for await (const { id, value } of scanAll(rows, table, '')) {
      if (isMarker(value) || value.wrap.by !== 'kms') continue;
      const bucket = id.slice(0, id.indexOf('/'));
      const counts = keys.get(value.wrap.keyArn) ?? new Map<string, number>();
      keys.set(value.wrap.keyArn, counts.set(bucket, (counts.get(bucket) ?? 0) + 1));
    }
  return keys;
}

async function readKey(arn: string, rows: UnverifiedRows): Promise<KeyRecord | undefined> {
  const name = keyName(arn);
  return name && (await rows.get(keyTable, keyRowId(name.place, name.id)))?.value;
}

function riskOf(arn: string, key: KeyRecord | undefined, replay: ReplayState): KeyRisk | undefined {
  if (key === undefined) return { Reason: 'Deleted' };
  const last = replay.keys.get(arn) ?? key;
  if (last.state === 'PendingDeletion')
    return { Reason: last.state, DeletionDate: new Date(last.deletionDate ?? 0).toISOString() };
  if (last.state === 'Deleted' || last.state === 'PendingReplicaDeletion') return { Reason: last.state };
  const lacksMaterial = key.materials.some(({ id }) => replay.materials.get(arn)?.get(id)?.gone);
  return lacksMaterial ? { Reason: 'MaterialDeleted' } : undefined;
}

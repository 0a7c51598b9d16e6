/**
 * Re-encrypts multipart uploads in progress, in such a way that their clients can still complete them.
 *
 * All parts of an upload share one encryption key, so they must switch to the new key in one commit. If a
 * part arrives while the others are being re-encrypted, that commit conflicts. The new part is then
 * re-encrypted too, and the commit is retried. A part that is still being received during the commit has the
 * old key, so `putPart` rejects it with an error that makes the client send it again.
 */

import { backupBytesOf } from '@lockholm/base/aws/bulk-work';
import { findLatestSecuring } from '@lockholm/platform/auth/theft';
import { isConflict, retryConflicts } from '@lockholm/platform/database/conflict';
import { compareUtf8 } from '@lockholm/platform/database/cursor';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { joinChanges } from '@lockholm/platform/database/table';
import { openPartMetadata, sealPartMetadata } from '../../envelope/part-list.ts';
import { inheritKeys } from '../earlier-keys.ts';
import { newLock } from '../lock.ts';
import {
  type PartRow,
  partTable,
  type StoredPart,
  type StoredUpload,
  uploadKeyExposure,
  uploadTable,
} from '../multipart/upload-rows.ts';
import {
  idOf,
  isPartOf,
  PARTS_MAX,
  parseUploadName,
  partRowId,
  SEPARATOR,
  scanParts,
  uploadMetadata,
} from '../multipart/uploads.ts';
import { bindingOf } from '../rows.ts';
import { bucketKeyOf } from '../stored-object.ts';
import { requireBackupSpace } from '../writing/bulk-work.ts';
import { commitReplacements } from './commit.ts';
import { NewContent, type ObjectKeyPair } from './new-content.ts';
import { type Outcome, type Result, recordObstacles, toObstacle } from './obstacle.ts';
import { type Candidate, type Destination, Planner, type Rekey } from './planner.ts';

/** The maximum number of uploads that one call examines. */
const MAX_ROWS = 1000;
/**
 * The maximum number of commit attempts. If new parts keep arriving, the upload is left for the next
 * re-encryption of the bucket.
 */
const MAX_ROUNDS = 4;

/**
 * Examines the uploads that sort after `after`, and stops once it has tried to re-encrypt one.
 *
 * @returns The outcome for each upload, and the position of the next page, which is undefined after the last.
 */
export async function rekeyUploads(rekey: Rekey, after: string) {
  const { bucket, prefix, isExact, call, s3 } = rekey;
  const start = `${bucket.id}/`;
  const planner = new Planner(rekey);
  const results: Result[] = [];
  const range = { limit: MAX_ROWS, ...(after !== '' && { after: start + after }) };
  const page = await s3.rows.scan(uploadTable, start + prefix + (isExact ? SEPARATOR : ''), range);
  for (const upload of page) {
    await call.budget.nextItem();
    const name = upload.id.slice(start.length);
    const { key, id: uploadId } = parseUploadName(name);
    // If a key or the prefix contains SEPARATOR, the scan also finds the uploads of other keys.
    if (isExact ? key !== prefix : !key.startsWith(prefix)) continue;
    const plan = await planUpload(upload, key, planner, rekey).catch(toObstacle);
    const isPlanned = plan !== 'unchanged' && 'destination' in plan;
    if (isPlanned) recordObstacles(call, results, 1);
    const outcome = isPlanned ? await rekeyUpload(plan, planner, rekey) : plan;
    results.push({ key, uploadId, outcome });
    if (!isPlanned) continue;
    if (outcome !== 'rekeyed') recordObstacles(call, results, 0);
    return { results, next: name };
  }
  recordObstacles(call, results, 0);
  return { results, next: page[MAX_ROWS - 1]?.id.slice(start.length) };
}

interface Planned {
  readonly upload: StoredUpload;
  readonly candidate: Candidate;
  readonly destination: Destination;
}

async function planUpload(
  upload: StoredUpload,
  key: string,
  planner: Planner,
  { bucket, s3 }: Rekey,
): Promise<Planned | 'unchanged'> {
  const head = await uploadMetadata(bucket, key, upload, s3);
  const { created: modified, head: sealedMetadata } = upload.value;
  const lock = newLock(bucket.value.lock, upload.value.lock, s3.clock.now());
  const { since, accounts } = uploadKeyExposure(upload.value, bucket.value.account);
  const candidate = {
    ...upload.value,
    ...(lock && { lock }),
    key,
    version: undefined,
    isUpload: true,
    // The key may be stolen if it is older than the latest recovery from a compromise of one of these
    // accounts.
    isKeyStolen: since < (await findLatestSecuring(s3.rows, accounts)),
    earlier: [],
    modified,
    head,
    sealedMetadata,
  };
  const destination = await planner.plan(candidate);
  return destination === undefined ? 'unchanged' : { upload, candidate, destination };
}

async function rekeyUpload(planned: Planned, planner: Planner, rekey: Rekey): Promise<Outcome> {
  const { upload, candidate, destination } = planned;
  const { bucket, claim, s3 } = rekey;
  const { key } = candidate;
  if (claim !== undefined)
    for (const { value } of await listParts(upload, rekey))
      requireBackupSpace(claim, backupBytesOf(value.size));
  const uploadId = idOf(upload);
  using content = new NewContent(rekey, key);
  let parts: readonly StoredPart[] = [];
  let rounds = 0;
  let isCommitting = false;
  try {
    const keys = await content.createKeys(candidate, destination, { from: uploadId, to: uploadId });
    // Reusing the nonce is safe here: the metadata is unchanged, so the same bucket key yields the same
    // ciphertext.
    const bucketKey = await bucketKeyOf(bucket, s3);
    const head = bucketKey
      .sealMetadata(bindingOf(bucket.id, key, uploadId), candidate.head)
      .toString('base64');
    /** The new rows, by the unique content name (generation) of the old part. */
    const encrypted = new Map<string, PartRow>();
    const attempt = async (): Promise<void> => {
      isCommitting = false;
      const found = await Array.fromAsync(scanAll(s3.rows, partTable, `${upload.id}/`));
      parts = found.filter((part) => isPartOf(upload.id, part));
      const updates = await Array.fromAsync(parts, async (part) => {
        const { generation } = part.value;
        const value = encrypted.get(generation) ?? (await encryptPart(part, candidate, keys, content, rekey));
        encrypted.set(generation, value);
        return partTable.update(part, value);
      });
      await planner.confirm(candidate, destination, keys.wrap);
      const old = new Set(generationsOf(parts));
      // The client may have replaced a part since an earlier round.
      for (const [from, to] of encrypted) if (!old.has(from)) content.discard(to.generation);
      const change = joinChanges(
        uploadTable.update(upload, { ...upload.value, head, wrap: keys.wrap, rekeyed: rekey.call.time }),
        updates,
        expectNoOtherParts(upload, found),
        s3.content.release([...old]),
      );
      const replacement = { name: { key, uploadId }, from: candidate.wrap, to: keys.wrap, content, change };
      isCommitting = true;
      await commitReplacements([replacement], rekey);
    };
    await retryConflicts(attempt, () => ++rounds < MAX_ROUNDS);
  } catch (error) {
    if (isConflict(error)) return 'changed';
    // A failed commit fails the whole call, and not only this upload.
    if (isCommitting) throw error;
    return (await hasChanged(upload, parts, rekey)) ? 'changed' : toObstacle(error);
  }
  s3.content.remove(generationsOf(parts));
  return 'rekeyed';
}

async function encryptPart(
  { value }: StoredPart,
  { key, wrap }: Candidate,
  keys: ObjectKeyPair,
  content: NewContent,
  { bucket, s3 }: Rekey,
): Promise<PartRow> {
  const head = openPartMetadata(keys.from, bindingOf(bucket.id, key, value.generation), value.head);
  const { generation, gmac } = await content.reencrypt('part', value, keys, s3.content.newName());
  return {
    ...value,
    earlier: inheritKeys('rekey', { earlier: value.earlier ?? [], wrap }, bucket, s3.clock.now()),
    generation,
    gmac,
    head: sealPartMetadata(keys.to, bindingOf(bucket.id, key, generation), head),
  };
}

const listParts = (upload: StoredUpload, { s3 }: Rekey): Promise<readonly StoredPart[]> =>
  Array.fromAsync(scanParts(s3.rows, upload.id));

const generationsOf = (parts: readonly StoredPart[]): readonly string[] =>
  parts.map(({ value }) => value.generation);

/**
 * Returns the conditions that no part has been added. They are needed because a new part does not change the
 * upload's row. `found` are all rows whose ids begin like those of its parts, even those of other uploads.
 */
function expectNoOtherParts(upload: StoredUpload, found: readonly StoredPart[]): readonly RowsChange[] {
  const prefix = `${upload.id}/`;
  const conditions: RowsChange[] = [];
  // `after` is the last row that was passed, and `number` is the lowest part number that sorts after it.
  let after = partRowId(upload.id, 0);
  let number = 1;
  const isMissingBefore = (id: string) =>
    number <= PARTS_MAX && compareUtf8(partRowId(upload.id, number), id) < 0;
  for (const before of [...found.map(({ id }) => id), partRowId(upload.id, PARTS_MAX + 1)]) {
    if (isMissingBefore(before)) conditions.push(partTable.expectEmpty({ prefix, after, before }));
    while (isMissingBefore(before)) number++;
    if (before === partRowId(upload.id, number)) number++;
    after = before;
  }
  return conditions;
}

/** Whether a client has ended the upload or replaced a part, either of which removes files. */
async function hasChanged(
  upload: StoredUpload,
  parts: readonly StoredPart[],
  rekey: Rekey,
): Promise<boolean> {
  if ((await rekey.s3.rows.get(uploadTable, upload.id))?.mac !== upload.mac) return true;
  const present = new Set(generationsOf(await listParts(upload, rekey)));
  return !generationsOf(parts).every((generation) => present.has(generation));
}

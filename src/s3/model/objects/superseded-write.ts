/**
 * Keeps a slow write from being stored under an old key after a re-encryption (RekeyObjects) has passed it.
 *
 * A write gets its key before it reads its body, but has no database row until the end. A re-encryption that
 * runs in between cannot find the object, and would wrongly report success. So each pass of a re-encryption
 * over a bucket first records itself in the bucket's database row, and every write's commit is conditional on
 * that row. Either the write commits first, and the pass finds the object, or the write sees the record and
 * checks its key again.
 */

import { SSE_S3 } from '@lockholm/base/aws/rekey';
import { RestXmlError } from '@lockholm/platform/api/rest-xml/error';
import type { S3, S3Call } from '../../dependencies.ts';
import type { Wrap } from '../../envelope/key-wrapping.ts';
import { encryptionContextWithArn } from '../encryption.ts';
import type { EncryptionChoice } from '../encryption-choice.ts';
import { bucketArn, objectArn } from '../names.ts';
import type { Rekeys, StoredBucket } from '../rows.ts';

/**
 * The maximum number of recorded *moves*, which are passes that put the objects under a prefix under another
 * key. It is small because every write reads the bucket's row.
 */
export const MAX_MOVES = 16;
/** Prefixes are truncated to this length, which no object key exceeds. */
const MAX_PREFIX = 1024;
const NO_REKEYS: Rekeys = { passes: 0, moves: [], forgotten: 0 };

/**
 * Returns the bucket's record of passes, with one more pass. `keyArn` is the KMS key that the pass moves
 * `prefix` to, if any, or SSE_S3. `forgotten` is the number of the latest pass whose move was dropped for
 * lack of space.
 */
export function withPass(rekeys: Rekeys | undefined, prefix: string, keyArn: string | undefined): Rekeys {
  const { passes, moves, forgotten } = rekeys ?? NO_REKEYS;
  const pass = passes + 1;
  if (keyArn === undefined) return { passes: pass, moves, forgotten };
  const move = { pass, prefix: prefix.slice(0, MAX_PREFIX), keyArn };
  const all = [move, ...moves.filter((earlier) => !earlier.prefix.startsWith(move.prefix))];
  return { passes: pass, moves: all.slice(0, MAX_MOVES), forgotten: all[MAX_MOVES]?.pass ?? forgotten };
}

export interface Write {
  readonly key: string;
  /** The wrapped encryption key of the new object. */
  readonly wrap: Wrap;
  readonly context: EncryptionChoice['context'];
  /** The bucket as it was when the write began. */
  readonly before: StoredBucket;
}

/**
 * Rejects with SlowDown, which clients retry, if a pass that would re-encrypt this object began during the
 * write.
 */
export async function checkNotSuperseded(write: Write, bucket: StoredBucket, call: S3Call, s3: S3) {
  if (bucket.value.rekeys?.passes === write.before.value.rekeys?.passes) return;
  if (isUnderWantedKey(write, bucket) && (await hasNewestMaterial(write, bucket, call, s3))) return;
  throw new RestXmlError(503, 'SlowDown', 'The bucket got a new key during the upload. Please try again.');
}

function isUnderWantedKey({ key, wrap, before }: Write, { value }: StoredBucket): boolean {
  if (wrap.by === 'customer') return true;
  const began = before.value.rekeys?.passes ?? 0;
  const { moves, forgotten } = value.rekeys ?? NO_REKEYS;
  const move = moves.find(({ pass, prefix }) => pass > began && key.startsWith(prefix));
  // A move that is no longer recorded may have covered this object.
  if (move === undefined) return forgotten <= began;
  return move.keyArn === (wrap.by === 'kms' ? wrap.keyArn : SSE_S3);
}

async function hasNewestMaterial(
  { key, wrap, context }: Write,
  { id, value }: StoredBucket,
  call: S3Call,
  { keys }: S3,
): Promise<boolean> {
  if (wrap.by === 'customer') return true;
  const byRoot = wrap.by === 's3-root' ? wrap : wrap.outer;
  if (byRoot && byRoot.root !== (await keys.currentRoot(value.account))) return false;
  if (wrap.by === 's3-root') return true;
  const bound = encryptionContextWithArn(wrap.of === 'bucket' ? bucketArn(id) : objectArn(id, key), context);
  // If KMS refuses the key now, the client's retry gets that error.
  const newest = await keys.currentMaterial(call, wrap.keyArn, bound).catch(() => undefined);
  return newest?.materialId === wrap.materialId;
}

/**
 * The steps that GetObject and HeadObject share: look up the object, evaluate the conditions and the range,
 * and build the response headers.
 */

import { assertDefined } from '@lockholm/base/ids';
import type { S3, S3Call, S3Target } from '../../dependencies.ts';
import type { Content, Range } from '../../envelope/content.ts';
import { checkKmsSignature } from '../../model/encryption.ts';
import { expirationReply } from '../../model/lifecycle/expiry.ts';
import { lockReply } from '../../model/lock.ts';
import { objectRowId } from '../../model/rows.ts';
import { checkCustomerKey, openObject, useObject } from '../../model/stored-object.ts';
import type { Tags } from '../../model/tags.ts';
import type { S3Answer } from '../../operation.ts';
import { type ObjectReadRequest, type ObjectReply, objectReply, rangeOfPart } from './object-read.ts';

/** Returns the tag count header, if the object has tags and the caller may read them. */
async function tagReply(tags: Tags = {}, { may }: S3Target): Promise<readonly string[]> {
  const count = Object.keys(tags).length;
  return count > 0 && (await may('s3:GetObjectTagging')) ? ['x-amz-tagging-count', String(count)] : [];
}

/**
 * Builds the response to GetObject or HeadObject, and retries if the object is overwritten in the meantime.
 *
 * @param complete Adds whatever needs the object's content, such as the body or the checksum. It can open the
 *   object for the range that it will read.
 */
export function answerObjectRead(
  question: ObjectReadRequest,
  target: S3Target,
  call: S3Call,
  s3: S3,
  complete: (reply: ObjectReply, open: (range: Range) => Promise<Content>) => Promise<S3Answer>,
): Promise<S3Answer> {
  const { key } = target;
  const bucket = assertDefined(target.bucket, 'bucket');
  return useObject(bucket, { key, version: question.version }, s3, async (described) => {
    if (described.row.value.wrap.by === 'kms') checkKmsSignature(call);
    await checkCustomerKey(bucket, key, described, call, s3);
    const part = await rangeOfPart(question, bucket, key, described, s3);
    const reply = objectReply(question, bucket, described, call.time, part);
    if (reply.status === 304) return reply;
    const { row, head } = described;
    // Only the current version has an expiry header.
    const isCurrent = row.id === objectRowId(bucket.id, key);
    const headers = [
      ...reply.headers,
      ...(await lockReply(row.value, target)),
      ...(await tagReply(head.tags, target)),
      ...(isCurrent ? await expirationReply(bucket, key, row.value, head.tags) : []),
    ];
    return complete({ ...reply, headers }, (range) => openObject(bucket, key, described, call, s3, range));
  });
}

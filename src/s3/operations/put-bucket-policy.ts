import { assertDefined } from '@lockholm/base/ids';
import type { HttpHead } from '@lockholm/base/net/http-head';
import { checkDocument, checksumHeaders } from '../model/body-checksums.ts';
import { validateBucketPolicy } from '../model/buckets/bucket-policy.ts';
import { changeBucket } from '../model/buckets/change-bucket.ts';
import { checkConditions } from '../model/buckets/policy-conditions.ts';
import { operation } from '../operation.ts';

interface Input {
  readonly head: HttpHead;
  readonly body: Buffer;
  /** Set only by an init file that this server has applied before. No request can set it. */
  readonly wasApplied?: boolean;
}

/** S3 API reference, "PutBucketPolicy". */
export const putBucketPolicy = operation<Input>('PutBucketPolicy', {
  method: 'PUT',
  on: 'bucket',
  marker: ['policy'],
  readOnly: false,
  body: 'document',
  headers: { ...checksumHeaders, 'x-amz-confirm-remove-self-bucket-access': 'any' },
  decode: ({ head, body }) => ({ head, body }),
  audit: ({ body }) => ({ bucketPolicy: body.toString() }),
  async run({ head, body, wasApplied }, target, call, s3) {
    checkDocument(head, body, 'optional');
    const bucket = assertDefined(target.bucket, 'bucket');
    const policy = await validateBucketPolicy(body.toString(), bucket, call, s3);
    if (!wasApplied) checkConditions(policy, bucket.value.policy, call.budget);
    // Also log the stored policy, in which unique ids replace the ARNs of users and roles. A restore needs
    // those ids, because a name may belong to another user or role in the backup.
    if (policy !== body.toString()) call.record.additionalEventData = { storedPolicy: policy };
    await changeBucket(target, { policy }, call);
    return { status: 204 };
  },
});

/**
 * Adds new S3 keys after a rotation of the seal, which protects the server's keys at rest. Each account gets
 * a new S3 root key, which wraps its SSE-S3 data keys. Each bucket gets a new bucket key, which encrypts the
 * metadata of its objects. New data then no longer depends on keys that may have been compromised before the
 * rotation.
 */

import type { Renewer } from '@lockholm/platform/database/table';
import type { S3 } from '../dependencies.ts';
import { accountOfRoot, type S3Root, type S3Roots } from '../envelope/s3-root.ts';
import { bucketArn, CONTEXT_KEY } from '../model/names.ts';
import { type BucketRow, bucketTable } from '../model/rows.ts';

/** The parts of the running S3 service that a renewal uses. */
interface Started {
  readonly s3: S3;
  readonly roots: S3Roots;
}

export const rootRenewer: Renewer<S3Root, Started> = {
  async renew({ id }, { sealGeneration }, { roots }) {
    const account = accountOfRoot(id);
    // Renew once per account. Only the row of an account's first root key has the bare account id.
    if (id === account) await roots.renew(account, sealGeneration);
  },
};

export const bucketKeyRenewer: Renewer<BucketRow, Started> = {
  async renew(bucket, { sealGeneration }, { s3, roots }) {
    const { account, laterKeys = [] } = bucket.value;
    // `laterKeys` has the keys from earlier renewals. Skip a bucket that already has one for this rotation.
    if (laterKeys.at(-1)?.sealGeneration === sealGeneration) return;
    // Renew the root key first, in case its own renewal has failed. The new bucket key must not be wrapped
    // under the old root key.
    await roots.renew(account, sealGeneration);
    const { plaintext, wrapped } = await roots.generate(account, { [CONTEXT_KEY]: bucketArn(bucket.id) });
    plaintext.fill(0);
    const added = { key: wrapped.toBase64(), sealGeneration };
    await s3.rows.commit(bucketTable.update(bucket, { ...bucket.value, laterKeys: [...laterKeys, added] }));
  },
};

/** A source bucket and a destination bucket on one server, and the copy from one to the other. */
import assert from 'node:assert/strict';
import type { PutObjectCommandInput, S3 } from '@aws-sdk/client-s3';
import type { Problem } from '../../../src/migration/copier/contract.ts';
import type { SyncJob } from '../../../src/migration/copier/sync/job.ts';
import { describeBucket, runSync, type Store, syncJob } from '../../support/migration.ts';

export type BucketKind = 'plain' | 'versioned' | 'locked';

/** Leaves out `not-copied`, with which the comparison reports each object that has failed once more. */
const summary = (problems: readonly Problem[]) => {
  const causes = problems.filter(({ cause }) => cause !== 'not-copied');
  return [
    ...new Set(causes.map(({ cause, subject }) => `${cause} ${subject.split('/').slice(3).join('/')}`)),
  ].sort();
};

let buckets = 0;

/** Creates two buckets in `store`, which `s3` calls as `toAccount`. */
export async function createBucketPair(s3: S3, store: Store, toAccount: string, kind: BucketKind) {
  const [bucket, toBucket] = [`from-${++buckets}`, `to-${buckets}`];
  for (const Bucket of [bucket, toBucket]) {
    await s3.createBucket({ Bucket, ObjectLockEnabledForBucket: kind === 'locked' });
    if (kind === 'versioned')
      await s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Enabled' } });
  }
  const run = async <T>(work: (job: SyncJob) => Promise<T>, more: Partial<SyncJob> = {}) => {
    const { job, problems } = syncJob(store, store, {
      sourceBucket: bucket,
      destinationBucket: toBucket,
      destinationAccount: toAccount,
      ...more,
    });
    return { result: await work(job), problems: summary(problems) };
  };
  return {
    bucket,
    toBucket,
    run,
    put: (Key: string, Body: string | Buffer, more: Partial<PutObjectCommandInput> = {}) =>
      s3.putObject({ Bucket: bucket, Key, Body, ...more }),
    /** Copies, and returns the number of versions and markers. Fails on any problem. */
    async copy(more: Partial<SyncJob> = {}) {
      const { result, problems } = await run(runSync, more);
      assert.deepEqual(problems, []);
      return result.copied.versions + result.copied.markers;
    },
    assertSame: async () =>
      assert.deepEqual(await describeBucket(s3, toBucket), await describeBucket(s3, bucket)),
  };
}

import { structure } from '@lockholm/base/aws/operator-shapes';
import { ServiceError } from '@lockholm/base/errors';
import { BucketError } from '@lockholm/platform/bucket/errors';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import type { BucketMaintenance } from '../model/storage/bucket-maintenance.ts';

/**
 * Defines the operator call behind `lockholm recover --claim-bucket`. If a clone of this server has used the
 * same prefix of the external content bucket, garbage collection stops (../content/bucket/ownership.ts). This
 * call makes this server the owner again, so that garbage collection resumes.
 */
export const claimStorage = (bucketMaintenance: BucketMaintenance | undefined) =>
  operatorOperation({
    name: 'ClaimStorage',
    input: structure({}),
    output: structure({}),
    readOnly: false,
    approval: {
      describe: () => ({
        effects: [
          'Make this server the owner of the bucket that holds its objects, so that it deletes unused content again.',
          'Any other copy of this server may then lose objects.',
        ],
        accounts: 'all',
        boundTo: [],
      }),
    },
    audit: [],
    async run(_, call) {
      if (bucketMaintenance === undefined)
        throw new ServiceError('NotFoundException', 'This server keeps its objects in its data folder.');
      // Commit first, which uses up the approval that this call needs under multi-party approval. The next
      // step rewrites the bucket's record of its owner, and cannot be undone.
      await call.commit({});
      await bucketMaintenance.takeOver().catch((error: unknown) => {
        throw error instanceof BucketError ? new ServiceError('ConflictException', error.message) : error;
      });
      return {};
    },
  });

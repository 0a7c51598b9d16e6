/**
 * The health problems that S3 reports: a full disk, and an external bucket for object content that is
 * failing, or that a clone of this server has also used ("disputed").
 */

import type { Problems } from '@lockholm/platform/service/problems';
import type { startS3 } from './start.ts';

export const s3Problems: Problems<Awaited<ReturnType<typeof startS3>>, undefined> = {
  read: async () => undefined,
  kinds: {
    UploadsRefused: {
      alert: 'DiskAtReserve',
      level: 'warning',
      minutes: 1,
      summary: 'The disk has no space left for S3 uploads.',
      advice:
        'Enlarge the disk, or have tenants delete objects. `lockholm admin storage usage` shows which accounts use the space, ' +
        'and `lockholm admin storage limit` limits them.',
      detect: ({ s3 }) => s3.disk.problem,
    },
    ObjectBucketFailing: {
      level: 'critical',
      minutes: 2,
      summary: 'The external bucket that stores object content is not responding, or refuses requests.',
      advice:
        'S3 requests that need object content fail with status 503; the other services are not affected. Check the store, the network and the ' +
        'file in `--objects-credentials`. The server resumes automatically.',
      detect: ({ bucketMaintenance }) => bucketMaintenance?.failure,
    },
    ObjectBucketDisputed: {
      level: 'warning',
      minutes: 5,
      summary:
        'Nothing is deleted from the bucket, because another copy of this server may need its content.',
      advice:
        'A copy of this server has used the prefix, or the marker in the bucket is gone. Reads ' +
        'and writes are not affected. If no other copy will ever run again, run `lockholm recover --claim-bucket` on ' +
        'this server. If it has custodians, they must approve.',
      detect: ({ bucketMaintenance }) => bucketMaintenance?.dispute,
    },
  },
};

import { allow, type Row, row, TAG, withTag } from '../row.ts';
import type { Site } from '../site.ts';
import { newName } from './buckets.ts';
import { clusterWithBackup } from './clusters.ts';
import { volumeArn } from './disks.ts';

/** Returns a resource of each service that the tagging API calls. */
const newResources = async (site: Site) => ({
  key: await site.newKey(),
  bucket: (await newName(site)).bucketArn,
  volume: volumeArn(await site.newVolume()),
  cluster: (await clusterWithBackup(site)).clusterArn,
});

export const taggingRows: readonly Row[] = [
  row('tagging:TagResources', 'on each resource', async (site) => {
    const resources = await newResources(site);
    return {
      needs: [
        allow('tag:TagResources', '*'),
        allow('kms:TagResource', resources.key, withTag),
        allow('s3:PutBucketTagging', resources.bucket),
        allow('ec2:CreateTags', resources.volume, withTag),
        allow('cloudhsm:TagResource', resources.cluster, withTag),
      ],
      send: ({ call }) =>
        call('tagging:TagResources', {
          ResourceARNList: Object.values(resources),
          Tags: { [TAG.Key]: TAG.Value },
        }),
    };
  }),
  row('tagging:UntagResources', 'on each resource', async (site) => {
    const resources = await newResources(site);
    return {
      needs: [
        allow('tag:UntagResources', '*'),
        allow('kms:UntagResource', resources.key),
        allow('s3:PutBucketTagging', resources.bucket),
        allow('ec2:DeleteTags', resources.volume),
        allow('cloudhsm:UntagResource', resources.cluster),
      ],
      send: ({ call }) =>
        call('tagging:UntagResources', { ResourceARNList: Object.values(resources), TagKeys: [TAG.Key] }),
    };
  }),
];

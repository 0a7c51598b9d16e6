import { FIRST_ACCOUNT } from '../../../../src/base/ids.ts';
import { policyOf } from '../../../support/any-service.ts';
import { SUBNETS } from '../../../support/cloudhsm.ts';
import { allow, arnOf, inRegion, OTHER_REGION, type Row, row, TAG, withTag } from '../row.ts';
import { OTHER_ACCOUNT } from '../site.ts';
import { clusterWithBackup } from './clusters.ts';

const cluster = { HsmType: 'hsm1.medium', SubnetIds: SUBNETS, TagList: [TAG] };
const toTagCluster = allow('cloudhsm:TagResource', arnOf('cloudhsm', 'cluster/*'), withTag);

export const cloudHsmRows: readonly Row[] = [
  row('cloudhsm:CreateCluster', 'with tags', () => ({
    needs: [allow('cloudhsm:CreateCluster', '*', withTag), toTagCluster],
    send: ({ call }) => call('cloudhsm:CreateCluster', cluster),
  })),
  row('cloudhsm:CreateCluster', 'from a backup, with tags', async (site) => {
    const { BackupId, backupArn } = await clusterWithBackup(site);
    return {
      needs: [allow('cloudhsm:CreateCluster', backupArn, withTag), toTagCluster],
      send: ({ call }) => call('cloudhsm:CreateCluster', { ...cluster, SourceBackupId: BackupId }),
    };
  }),
  row('cloudhsm:CopyBackupToRegion', 'in both Regions, with tags', async (site) => {
    const { BackupId, backupArn } = await clusterWithBackup(site);
    return {
      needs: [
        ...['us-east-1', OTHER_REGION].map((region) =>
          allow('cloudhsm:CopyBackupToRegion', backupArn, inRegion(region)),
        ),
        allow('cloudhsm:TagResource', arnOf('cloudhsm', 'backup/*', OTHER_REGION), {
          ...withTag,
          ...inRegion(OTHER_REGION),
        }),
      ],
      send: ({ call }) =>
        call('cloudhsm:CopyBackupToRegion', { BackupId, DestinationRegion: OTHER_REGION, TagList: [TAG] }),
    };
  }),
  row('cloudhsm:DescribeBackups', 'of a shared backup', async (site) => {
    const { BackupId, backupArn } = await clusterWithBackup(site);
    const Action = 'cloudhsm:DescribeBackups';
    const Policy = policyOf({
      Effect: 'Allow',
      Principal: { AWS: OTHER_ACCOUNT },
      Action,
      Resource: backupArn,
    });
    await site.must('cloudhsm:PutResourcePolicy', { ResourceArn: backupArn, Policy });
    return {
      isFromOtherAccount: true,
      needs: [
        { ...allow(Action, '*'), unless: { 'aws:ResourceAccount': FIRST_ACCOUNT } },
        allow(Action, backupArn),
      ],
      send: ({ call }) => call(Action, { Shared: true }),
      isDenied: ({ text }) => !text.includes(BackupId),
    };
  }),
];

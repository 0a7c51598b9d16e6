/** A server with a repository, two accounts, and short forms of the calls on volumes. */

import { startSite } from '../../backup/site.ts';
import type { S3Options } from '../../s3/s3-raw.ts';
import { credentialsIn, element, policyOf, succeeded } from '../../support/any-service.ts';
import { allowUnencrypted, ebsClient } from '../../support/ebs.ts';
import { NbdClient } from '../../support/nbd-client.ts';
import { waitFor } from '../../support/polling.ts';

export const OTHER = '111122223333';

/**
 * Both accounts have encryption by default turned off in us-east-1, so that a test can create both kinds of
 * volume. With `repository`, the backup is in that existing folder.
 */
export async function startVolumeSite(args: readonly string[] = [], repository?: string) {
  const site = await startSite(args, undefined, repository);
  const ec2 = async (name: string, input: object, as?: S3Options) =>
    succeeded(await site.call(`ec2:${name}`, input, as));
  const { AccessKey } = await site.operator<{ AccessKey: Record<'AccessKeyId' | 'SecretAccessKey', string> }>(
    'CreateAccount',
    { AccountId: OTHER },
  );
  const other = {
    credentials: { accessKeyId: AccessKey.AccessKeyId, secretAccessKey: AccessKey.SecretAccessKey },
  };
  for (const as of [{}, other]) await allowUnencrypted(site.call, as);
  const stateOf = async (id: string) =>
    element(
      await (id.startsWith('vol')
        ? ec2('DescribeVolumes', { 'VolumeId.1': id })
        : ec2('DescribeSnapshots', { 'SnapshotId.1': id })),
      'status',
    );
  const settled = async (id: string) => {
    await waitFor(`a final state of ${id}`, async () =>
      ['available', 'completed', 'error'].includes(await stateOf(id)),
    );
    return id;
  };
  return {
    ...site,
    ec2,
    other,
    stateOf,
    settled,
    ebs: ebsClient(site.s3),
    newKey: async (): Promise<string> => (await site.kms('CreateKey')).KeyMetadata.Arn,
    newVolume: async (input: object = {}) =>
      settled(
        element(await ec2('CreateVolume', { AvailabilityZone: 'us-east-1a', Size: 1, ...input }), 'volumeId'),
      ),
    snapshotOf: async (VolumeId: string) =>
      settled(element(await ec2('CreateSnapshot', { VolumeId }), 'snapshotId')),
    share: (SnapshotId: string, OperationType = 'add') =>
      ec2('ModifySnapshotAttribute', {
        SnapshotId,
        Attribute: 'createVolumePermission',
        OperationType,
        'UserId.1': OTHER,
      }),
    async attach(VolumeId: string, as?: S3Options) {
      await ec2('AttachVolume', { VolumeId, InstanceId: `i-${VolumeId.slice(4)}`, Device: '/dev/sdf' });
      const given = JSON.parse(succeeded(await site.call('lockholm:GetVolumeConnection', { VolumeId }, as)));
      return NbdClient.open(
        { port: given.Port, identity: given.Identity, psk: Buffer.from(given.PreSharedKey, 'hex') },
        VolumeId,
      );
    },
    /** Returns the credentials of a new user who may do everything, unless a statement denies it. */
    async newUser(UserName: string, ...denied: readonly object[]): Promise<S3Options> {
      succeeded(await site.call('iam:CreateUser', { UserName }));
      const all = { Effect: 'Allow', Action: '*', Resource: '*' };
      const PolicyDocument = policyOf(all, ...denied.map((each) => ({ ...all, Effect: 'Deny', ...each })));
      succeeded(await site.call('iam:PutUserPolicy', { UserName, PolicyName: 'all', PolicyDocument }));
      return { credentials: credentialsIn(succeeded(await site.call('iam:CreateAccessKey', { UserName }))) };
    },
  };
}

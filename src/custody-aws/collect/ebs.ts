/**
 * Describes how the custody report on AWS lists EBS volumes and snapshots, reads their keys, and finds who
 * they are shared with. Each disk lists the IDs of the disks that it is related to (its "links"). Disks with
 * a link in common are assumed to share a data key. kind.ts runs these definitions.
 */

import { arnOf, defineKind, type ExamineKind, keyIf } from './kind.ts';
import { isUnderKeyOfAws } from './named-keys.ts';
import { bySharing } from './openings.ts';

/** The volume ID that EC2 reports for every copied snapshot. */
const NO_VOLUME = 'vol-ffffffff';
/**
 * A link that all attached volumes have. A snapshot without a volume ID gets this link too, because the
 * snapshot may come from any attached volume.
 */
const ANY_ATTACHED = 'any attached volume';

/** The request that lists the account's snapshots. */
export const OWN_SNAPSHOTS = { OwnerIds: ['self'], MaxResults: 1000 };

const linksOf = (...ids: readonly (string | undefined)[]): readonly string[] =>
  ids.flatMap((id) => (id && id !== NO_VOLUME ? id : []));

export const ebsKinds: readonly ExamineKind[] = [
  defineKind({
    kind: 'EBS volume',
    // AWS states that its operators have no access, but only for Nitro instances.
    noOperators: 'on Nitro',
    list: async (scope) => (await scope.call('ec2:DescribeVolumes', { MaxResults: 500 }))?.Volumes,
    name: (volume) => volume.VolumeId,
    arn: arnOf('ec2', 'volume/'),
    key: (volume) => keyIf(volume.Encrypted, volume.KmsKeyId),
    usage({ State, VolumeId, SnapshotId }) {
      const isInUse = State !== 'available';
      const links = linksOf(VolumeId, SnapshotId, isInUse ? ANY_ATTACHED : undefined);
      return { isInUse, links, source: SnapshotId };
    },
  }),
  defineKind({
    kind: 'EBS snapshot',
    list: async (scope) => (await scope.call('ec2:DescribeSnapshots', OWN_SNAPSHOTS))?.Snapshots,
    name: (snapshot) => snapshot.SnapshotId,
    arn: (name, { account, region }) => `arn:${account.partition}:ec2:${region}::snapshot/${name}`,
    key: (snapshot) => keyIf(snapshot.Encrypted, snapshot.KmsKeyId),
    usage: ({ SnapshotId, VolumeId = ANY_ATTACHED, DataEncryptionKeyId }) => ({
      isInUse: false,
      links: linksOf(SnapshotId, VolumeId, DataEncryptionKeyId),
      source: VolumeId,
    }),
    // Finds the access that other accounts or the public have. Snapshots under AWS managed keys cannot be
    // shared.
    async openings({ Encrypted, KmsKeyId }, snapshot) {
      if (Encrypted && (await isUnderKeyOfAws(KmsKeyId, snapshot))) return [];
      const { name, scope } = snapshot;
      const answer = await scope.call('ec2:DescribeSnapshotAttribute', {
        SnapshotId: name,
        Attribute: 'createVolumePermission',
      });
      return bySharing(
        scope,
        answer?.CreateVolumePermissions?.map(({ Group, UserId }) => Group ?? UserId) ?? [],
      );
    },
  }),
];

/** EC2's CreateVolume operation, which creates an empty volume or one with the content of a snapshot. */

import type { CreateVolumeRequest, Volume } from '@lockholm/base/aws/shapes/ec2';
import { ServiceError } from '@lockholm/base/errors';
import { joinChanges } from '@lockholm/platform/database/table';
import type { ServiceCall } from '@lockholm/platform/service/operation';
import { type Ec2, operation } from '../dependencies.ts';
import { invalidCombination, invalidValue, missingParameter } from '../errors.ts';
import { Undo } from '../lifecycle/cleanup.ts';
import { newImage } from '../lifecycle/new-image.ts';
import { chooseKey, resolveKey } from '../model/data-keys.ts';
import { volumeTable } from '../model/rows.ts';
import { specifiedTags } from '../model/tags.ts';
import { performanceOf, requireValidVolume } from '../model/volume-types.ts';
import { zoneIdOf, zonesOf } from '../model/zones.ts';
import { snapshotTarget, volumeTarget, withTagging } from '../requests/condition-keys.ts';
import { findSnapshot, findVolume, newId, rowId, snapshotResource } from '../resources.ts';
import { claimToken } from './shared/client-token.ts';
import { volumeOf } from './shared/responses.ts';

const members = [
  'AvailabilityZone',
  'AvailabilityZoneId',
  'ClientToken',
  'Encrypted',
  'Iops',
  'KmsKeyId',
  'MultiAttachEnabled',
  'Size',
  'SnapshotId',
  'TagSpecifications',
  'Throughput',
  'VolumeType',
] as const;
const TOKEN_MISMATCH = 'IdempotentParameterMismatch';

/**
 * EC2 API reference, "CreateVolume". An unusable KMS key fails the call, whereas AWS lets the volume fail
 * later.
 */
export const createVolume = operation('CreateVolume', {
  on: plan,
  accepts: members,
  audit: members,
  readOnly: false,
  async run(input, call, { planned, source, findKeyArn }, ec2) {
    const { id, size, performance, snapshotId } = planned;
    const token = await claimToken(ec2.rows, call, input, id, TOKEN_MISMATCH);
    if (token.earlier) return describeEarlier(ec2, call, token.earlier);
    if (snapshotId) snapshotResource.require(source, snapshotId);
    else if (input.Size === undefined) throw missingParameter('Size or SnapshotId');
    if (source && size < source.value.size)
      throw invalidValue(`The volume must be at least as large as its snapshot, ${source.value.size} GiB.`);
    requireValidVolume(input, size, performance);
    // If the call fails, `undo` removes the disk images and KMS grants that it has created.
    await using undo = new Undo(ec2, call);
    const { image, change } = await newImage(ec2, call, undo, {
      ...planned,
      source,
      keyArn: await findKeyArn(),
    });
    const volume = { ...planned, ...image };
    call.record.responseElements = { volumeId: id, kmsKeyId: image.dataKey?.keyArn ?? null };
    await call.commit(joinChanges(volumeTable.insert(rowId(call, id), volume), change, token.change));
    return { ...volumeOf(volume), State: 'creating' as const };
  },
});

/**
 * Resolves the new volume's settings and the permissions to check. Policies see the volume as it will be,
 * with the defaults and with what it inherits from its snapshot.
 */
async function plan(input: CreateVolumeRequest, call: ServiceCall, ec2: Ec2, action: string) {
  const { SnapshotId: snapshotId } = input;
  const source = snapshotId ? await findSnapshot(ec2.rows, call, snapshotId) : undefined;
  const size = input.Size ?? source?.value.size ?? 0;
  const tags = specifiedTags('volume', input.TagSpecifications);
  const planned = {
    id: newId('vol'),
    zone: zoneOf(input, call),
    size,
    tags,
    performance: performanceOf(input, size),
    ...(snapshotId && { snapshotId }),
  };
  const keyId = await chooseKey(
    ec2,
    call,
    input,
    source?.value.dataKey,
    source?.value.account !== call.account,
  );
  // An alias is resolved once, so that the key that policies saw is the key that is used.
  let keyArn: Promise<string> | undefined;
  const findKeyArn = async () => {
    if (keyId !== undefined) keyArn ??= resolveKey(ec2, call, keyId);
    return keyArn;
  };
  // The condition keys for policies. If the KMS key cannot be resolved, they use the id as given. `run`
  // reports the error later, so that only an authorized caller learns the reason.
  const keys = {
    'ec2:encrypted': keyId !== undefined,
    'ec2:kmskeyid': () => findKeyArn().catch(() => keyId),
  };
  return {
    resolved: () => ({ planned, source, findKeyArn }),
    targets: [
      ...withTagging(
        volumeTarget(action, call, planned.id, { ...planned, tags: [] }, { keys, added: tags }),
        tags,
      ),
      ...(snapshotId ? [snapshotTarget(action, call, snapshotId, source?.value)] : []),
    ],
  };
}

function zoneOf(
  { AvailabilityZone: name, AvailabilityZoneId: id }: CreateVolumeRequest,
  { region }: ServiceCall,
): string {
  if (!name && !id) throw missingParameter('AvailabilityZone');
  if (name && id) throw invalidCombination('Specify either AvailabilityZone or AvailabilityZoneId.');
  const zone = zonesOf(region).find((each) => each === name || zoneIdOf(each) === id);
  if (zone !== undefined) return zone;
  throw new ServiceError(
    'InvalidZone.NotFound',
    `The zone '${name || id}' does not exist. Use one from ${region}a to ${region}f.`,
  );
}

/** Returns the volume that an earlier call with the same ClientToken has created. */
async function describeEarlier({ rows }: Ec2, call: ServiceCall, volumeId: string): Promise<Volume> {
  const found = await findVolume(rows, call, volumeId);
  call.record.responseElements = { volumeId };
  if (found !== undefined) return volumeOf(found.value);
  // Kubernetes' EBS CSI driver retries with a new token when it receives this code.
  throw new ServiceError(
    TOKEN_MISMATCH,
    `The client token was already used for ${volumeId}, which is deleted.`,
  );
}

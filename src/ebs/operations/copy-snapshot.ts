/**
 * EC2's CopySnapshot operation. A copy under the same KMS key shares the source's blocks. Under another key,
 * the blocks are re-encrypted in the background.
 */

import type { CopySnapshotRequest } from '@lockholm/base/aws/shapes/ec2';
import { parseRegion } from '@lockholm/base/ids';
import { joinChanges } from '@lockholm/platform/database/table';
import type { ServiceCall } from '@lockholm/platform/service/operation';
import { type Ec2, operation } from '../dependencies.ts';
import { invalidValue } from '../errors.ts';
import { Undo } from '../lifecycle/cleanup.ts';
import { newImage } from '../lifecycle/new-image.ts';
import { chooseKey, resolveKey } from '../model/data-keys.ts';
import { snapshotTable } from '../model/rows.ts';
import { specifiedTags, validText } from '../model/tags.ts';
import { snapshotTarget, withTagging } from '../requests/condition-keys.ts';
import { findSnapshot, newId, rowId, snapshotResource } from '../resources.ts';

const audit = [
  'SourceRegion',
  'SourceSnapshotId',
  'Description',
  'Encrypted',
  'KmsKeyId',
  'TagSpecifications',
] as const;

/**
 * EC2 API reference, "CopySnapshot". SDKs add a presigned URL, which is not needed because one server has
 * both Regions.
 */
export const copySnapshot = operation('CopySnapshot', {
  on: plan,
  accepts: [...audit, 'DestinationRegion', 'PresignedUrl'],
  audit,
  readOnly: false,
  async run({ Description = '' }, call, { id, tags, source, keyId }, ec2) {
    const description = validText('The description', Description, 255);
    const keyArn = keyId && (await resolveKey(ec2, call, keyId));
    // If the call fails, `undo` removes the disk images and KMS grants that it has created.
    await using undo = new Undo(ec2, call);
    const { image, change } = await newImage(ec2, call, undo, {
      id,
      tags,
      source,
      keyArn,
      size: source.value.size,
    });
    // As on AWS, `vol-ffffffff` means that the snapshot was not made directly from a volume.
    const snapshot = { ...image, description, volumeId: 'vol-ffffffff', sharedWith: [] };
    call.record.responseElements = { snapshotId: id, kmsKeyId: keyArn ?? null };
    await call.commit(joinChanges(snapshotTable.insert(rowId(call, id), snapshot), change));
    return { SnapshotId: id, Tags: tags };
  },
});

/** Looks up the source, chooses the copy's id and KMS key, and lists the permissions to check. */
async function plan(input: CopySnapshotRequest, call: ServiceCall, ec2: Ec2, action: string) {
  const { SourceSnapshotId: sourceId } = input;
  const region = parseRegion(input.SourceRegion);
  if (region === undefined) throw invalidValue('SourceRegion must be a Region, such as us-east-1.');
  const from = { account: call.account, region };
  const found = await findSnapshot(ec2.rows, from, sourceId);
  const isForeign = region !== call.region || found?.value.account !== call.account;
  const keyId = await chooseKey(ec2, call, input, found?.value.dataKey, isForeign);
  const id = newId('snap');
  const tags = specifiedTags('snapshot', input.TagSpecifications);
  const keys = {
    'ec2:encrypted': keyId !== undefined,
    'ec2:parentsnapshot': snapshotResource.arn(from, sourceId),
    'ec2:volumesize': found?.value.size,
  };
  return {
    resolved: () => ({ id, tags, keyId, source: snapshotResource.require(found, sourceId) }),
    targets: [
      snapshotTarget(action, from, sourceId, found?.value),
      ...withTagging(snapshotTarget(action, call, id, undefined, { keys, added: tags }), tags),
    ],
  };
}

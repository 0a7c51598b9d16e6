/**
 * The StartSnapshot operation of the EBS direct APIs. It creates a pending snapshot, either empty or with the
 * content of a parent, to which the client then uploads blocks.
 */

import type { StartSnapshotRequest, StartSnapshotResponse } from '@lockholm/base/aws/shapes/ebs';
import { BLOCK_SIZE, MAX_IMAGE_SIZE } from '@lockholm/keys/volume-host/layout';
import type { RowsChange, Stored } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import type { ServiceCall } from '@lockholm/platform/service/operation';
import {
  chooseKey,
  claimToken,
  type Ec2,
  GIB,
  newId,
  newImage,
  resolveKey,
  rowId,
  type SnapshotRecord,
  snapshotResource,
  snapshotTable,
  snapshotTarget,
  Undo,
  validTags,
  validText,
  withTagging,
} from '../../index.ts';
import { creationFailure, hostFailure, invalid, noSuchSnapshot } from '../errors.ts';
import { watchUpload } from '../model/uploads.ts';
import { onSnapshot, operation } from '../operation.ts';

/** The id of the new snapshot, and its parent, if any. */
interface Plan {
  readonly id: string;
  readonly parent: Stored<SnapshotRecord> | undefined;
}

/** EBS direct APIs reference, "StartSnapshot". */
export const startSnapshot = operation('StartSnapshot', {
  on: plan,
  accepts: 'all',
  audit: ['VolumeSize', 'ParentSnapshotId', 'Tags', 'Description', 'ClientToken', 'Encrypted', 'Timeout'],
  readOnly: false,
  async run(input, call, planned, ec2) {
    const token = await claimToken(ec2.rows, call, input, planned.id, 'ConflictException');
    // The request repeats an earlier one with the same ClientToken, so return that snapshot.
    if (token.earlier) {
      const found = await ec2.rows.get(snapshotTable, rowId(call, token.earlier));
      if (found === undefined) throw noSuchSnapshot(token.earlier);
      return responseOf(found.value, input);
    }
    const snapshot = await create(input, call, planned, ec2, token.change)
      .catch(creationFailure)
      .catch(hostFailure(input.ParentSnapshotId ?? planned.id));
    return responseOf(snapshot, input);
  },
});

/**
 * Resolves the parent and the permissions to check. The new snapshot has the content of its parent, so the
 * caller needs the permission on both.
 */
async function plan(
  { ParentSnapshotId: SnapshotId, VolumeSize, Description, Tags = [] }: StartSnapshotRequest,
  call: ServiceCall,
  ec2: Ec2,
  action: string,
) {
  const id = newId('snap');
  const keys = {
    'ebs:description': Description,
    'ebs:parentsnapshot': SnapshotId && snapshotResource.arn(call, SnapshotId),
    'ebs:volumesize': VolumeSize,
  };
  const added = Tags.map(({ Key = '', Value = '' }) => ({ Key, Value }));
  const parent =
    SnapshotId === undefined
      ? undefined
      : await onSnapshot('completed', { keys, added })({ SnapshotId }, call, ec2, action);
  return {
    targets: [
      ...withTagging(snapshotTarget(action, call, id, undefined, { keys, added }), added),
      ...(parent?.targets ?? []),
    ],
    resolved: (): Plan => ({ id, parent: parent?.resolved() }),
  };
}

async function create(
  input: StartSnapshotRequest,
  call: ServiceCall,
  { id, parent }: Plan,
  ec2: Ec2,
  request: RowsChange,
): Promise<SnapshotRecord> {
  const { VolumeSize: size, Description = '', Timeout = 60 } = input;
  const min = parent?.value.size ?? 1;
  if (size < min || size * GIB > MAX_IMAGE_SIZE)
    throw invalid('INVALID_VOLUME_SIZE', `VolumeSize must be from ${min} to ${MAX_IMAGE_SIZE / GIB} GiB.`);
  const tags = validTags(input.Tags);
  const description = validText('The description', Description, 255);
  const keyArn = await keyArnOf(input, call, parent?.value, ec2);
  // If the call fails, `undo` removes the disk image that it has created on the volume host.
  await using undo = new Undo(ec2, call);
  const { image, change } = await newImage(ec2, call, undo, {
    id,
    size,
    tags,
    keyArn,
    source: parent,
    isUpload: true,
  });
  const upload = { timeoutMs: Timeout * 60_000 };
  const snapshot: SnapshotRecord = {
    ...image,
    state: 'pending',
    description,
    // As on AWS, this id means that the snapshot was not made from a volume.
    volumeId: 'vol-ffffffff',
    sharedWith: [],
    upload,
  };
  call.record.responseElements = { snapshotId: id, kmsKeyArn: keyArn ?? null };
  await call.commit(
    joinChanges(
      snapshotTable.insert(rowId(call, id), snapshot),
      change,
      request,
      watchUpload(snapshot, call.time + upload.timeoutMs),
    ),
  );
  return snapshot;
}

/**
 * Returns the ARN of the new snapshot's KMS key, if any. A child shares its parent's blocks, so it must use
 * the same key.
 */
async function keyArnOf(
  { Encrypted, KmsKeyArn }: StartSnapshotRequest,
  call: ServiceCall,
  parent: SnapshotRecord | undefined,
  ec2: Ec2,
): Promise<string | undefined> {
  if (parent && Encrypted !== undefined)
    throw invalid('INVALID_PARAMETER_VALUE', 'Encrypted and ParentSnapshotId cannot both be specified.');
  const keyId = await chooseKey(ec2, call, { Encrypted, KmsKeyId: KmsKeyArn }, parent?.dataKey);
  if (parent && keyId !== parent.dataKey?.keyArn)
    throw invalid(
      'INVALID_PARAMETER_VALUE',
      `The parent snapshot is not encrypted under ${keyId}. Copy it under that key first.`,
    );
  return keyId && resolveKey(ec2, call, keyId);
}

const responseOf = (
  { id, account, state, created, size, dataKey }: SnapshotRecord,
  { Description, Tags, ParentSnapshotId }: StartSnapshotRequest,
): StartSnapshotResponse => ({
  SnapshotId: id,
  OwnerId: account,
  Status: state === 'ready' ? 'completed' : state,
  StartTime: created,
  VolumeSize: size,
  BlockSize: BLOCK_SIZE,
  KmsKeyArn: dataKey?.keyArn,
  SseType: dataKey ? 'sse-kms' : 'none',
  Description,
  Tags,
  ParentSnapshotId,
});

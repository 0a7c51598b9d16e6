/** The ARNs and KMS permissions that the rows of EC2, EBS and volume connections share. */

import { allow, arnOf, type Context, type Permission, TAG } from '../row.ts';
import type { Site } from '../site.ts';

export const volumeArn = (id: string): string => arnOf('ec2', `volume/${id}`);
export const instanceArn = (id: string): string => arnOf('ec2', `instance/${id}`);
/** The ARN of a snapshot has no account. */
export const snapshotArn = (id: string, region = 'us-east-1'): string =>
  `arn:aws:ec2:${region}::snapshot/${id}`;

export const viaEc2 = (name: string, key: string, context: Context = {}): Permission =>
  allow(`kms:${name}`, key, { 'kms:ViaService': 'ec2.us-east-1.amazonaws.com', ...context });

export const ofImage = (id: string): Context => ({ 'kms:EncryptionContext:aws:ebs:id': id });

export const toGrant = (key: string): Permission =>
  viaEc2('CreateGrant', key, { 'kms:GrantIsForAWSResource': 'true' });

/** Creates a snapshot with one block and a tag, under a new key. */
export async function newEncryptedSnapshot(site: Site) {
  const key = await site.newKey();
  return { key, id: await site.ebs.upload({ 0: 'data' }, { Encrypted: true, KmsKeyArn: key, Tags: [TAG] }) };
}

/** Returns the input of AttachVolume for a volume, with an instance of its own. */
export const attachmentOf = (VolumeId: string) => ({
  VolumeId,
  InstanceId: `i-${VolumeId.slice(4)}`,
  Device: '/dev/sdf',
});

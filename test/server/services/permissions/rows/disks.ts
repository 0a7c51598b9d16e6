/** The ARNs and KMS permissions that the rows of EC2, EBS and volume connections share. */

import { allow, arnOf, type Context, type Permission } from '../row.ts';
import type { Site } from '../site.ts';

export const volumeArn = (id: string): string => arnOf('ec2', `volume/${id}`);
export const instanceArn = (id: string): string => arnOf('ec2', `instance/${id}`);
/** The ARN of a snapshot has no account. */
export const snapshotArn = (id: string): string => `arn:aws:ec2:us-east-1::snapshot/${id}`;

export const viaEc2 = (name: string, key: string, context: Context = {}): Permission =>
  allow(`kms:${name}`, key, { 'kms:ViaService': 'ec2.us-east-1.amazonaws.com', ...context });

export const ofImage = (id: string): Context => ({ 'kms:EncryptionContext:aws:ebs:id': id });

export const toGrant = (key: string): Permission =>
  viaEc2('CreateGrant', key, { 'kms:GrantIsForAWSResource': 'true' });

/** Creates a snapshot with one block, under a new key. */
export async function newEncryptedSnapshot(site: Site) {
  const key = await site.newKey();
  return { key, id: await site.ebs.upload({ 0: 'data' }, { Encrypted: true, KmsKeyArn: key }) };
}

/** Returns the input of AttachVolume for a volume, with an instance of its own. */
export const attachmentOf = (VolumeId: string) => ({
  VolumeId,
  InstanceId: `i-${VolumeId.slice(4)}`,
  Device: '/dev/sdf',
});

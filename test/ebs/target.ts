/** The server that the attacks of one test file share, and short forms of their calls. */

import assert from 'node:assert/strict';
import { after } from 'node:test';
import type { S3Options } from '../s3/s3-raw.ts';
import { element, succeeded } from '../support/any-service.ts';
import { startVolumeSite } from './direct/site.ts';

export const site = await startVolumeSite();
after(() => site[Symbol.asyncDispose]());
export const { ebs, ec2, other } = site;
export const ZONE = { AvailabilityZone: 'us-east-1a' };
export const KmsKeyId = await site.newKey();
export const encrypted = { Encrypted: true, KmsKeyId };
export const secret = await ebs.upload({ 0: 'mine' }, { Encrypted: true, KmsKeyArn: KmsKeyId });

/** Returns the code of a call's error, or `ok`. */
export async function outcome(name: string, input: object, as?: S3Options): Promise<string> {
  const { status, text } = await site.call(name.includes(':') ? name : `ec2:${name}`, input, as);
  return status < 300 ? 'ok' : element(text, 'Code') || JSON.parse(text).__type;
}
export const refused = async (...args: Parameters<typeof outcome>) =>
  assert.match(
    await outcome(...args),
    /UnauthorizedOperation|AccessDenied/,
    JSON.stringify(args.slice(0, 2)),
  );
export const allowed = async (...args: Parameters<typeof outcome>) =>
  assert.equal(await outcome(...args), 'ok', JSON.stringify(args.slice(0, 2)));

let users = 0;
export const denied = (Action: string, Condition?: object, Resource = '*') =>
  site.newUser(`user${users++}`, { Action, Condition, Resource });
export const attachment = (VolumeId: string) => ({
  VolumeId,
  InstanceId: `i-${VolumeId.slice(4)}`,
  Device: 'sdf',
});
export const copyOf = (SourceSnapshotId: string) => ({ SourceSnapshotId, SourceRegion: 'us-east-1' });
export const tagged = (ResourceType: string, Key = 'team') => ({
  TagSpecifications: [{ ResourceType, Tags: [{ Key, Value: 'red' }] }],
});

export async function connection(VolumeId: string, as?: S3Options) {
  const given = JSON.parse(succeeded(await site.call('lockholm:GetVolumeConnection', { VolumeId }, as)));
  return { port: given.Port, identity: given.Identity, psk: Buffer.from(given.PreSharedKey, 'hex') };
}

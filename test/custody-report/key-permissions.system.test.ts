/** What `policy who-can` says about the KMS permissions that a reader of an object or a disk needs. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { succeeded } from '../support/any-service.ts';
import { allow, IAM, type Partners, startPartners, trust } from './partners.ts';

let firm: Partners;
before(async () => {
  firm = await startPartners();
});
after(() => firm.stop());

const SSE_KMS = { 'x-amz-server-side-encryption': 'aws:kms' };
const NOBODY = trust(`${IAM}:root`, { Effect: 'Deny' });
const when = (key: string, value: string) => ({ Condition: { StringEquals: { [key]: value } } });
const pathsTo = async (action: string, subject: string) =>
  new Map((await firm.whoCan(action, subject)).map(({ Principal, ...path }) => [Principal, path]));

/** Creates a bucket with the object `a` under a key. */
async function bucketUnder(name: string, keyArn: string): Promise<string> {
  const headers = { ...SSE_KMS, 'x-amz-server-side-encryption-aws-kms-key-id': keyArn };
  succeeded(await firm.s3('PUT', `/${name}`));
  succeeded(await firm.s3('PUT', `/${name}/a`, { body: 'secret', headers }));
  return `s3://${name}`;
}

test('who-can names the permission on an object’s key that a reader lacks', async () => {
  const { arn } = await firm.key();
  const bucket = await bucketUnder('keyed', arn);
  succeeded(await firm.s3('PUT', '/keyed/managed', { body: 'secret', headers: SSE_KMS }));
  const reads = allow('s3:GetObject', 'arn:aws:s3:::keyed/*');
  const throughS3 = allow('kms:Decrypt', arn, when('kms:ViaService', 's3.us-east-1.amazonaws.com'));
  const without = await firm.role('without-key', trust(firm.partner), reads);
  const whole = await firm.role('with-key', trust(firm.partner), reads, throughS3);
  const lacking = `if it also gets kms:Decrypt on ${arn}`;
  for (const [role, name, status, Conditions] of [
    [without, 'a', 403, [lacking]],
    [without, 'managed', 200, []],
    [whole, 'a', 200, []],
  ] as const) {
    assert.equal((await firm.s3('GET', `/keyed/${name}`, await firm.assume(role, firm.eve))).status, status);
    const path = (await pathsTo('s3:GetObject', `${bucket}/${name}`)).get(role);
    assert.deepEqual(path, { Through: [], Conditions });
  }
  const inBucket = await pathsTo('s3:GetObject', bucket);
  assert.deepEqual(inBucket.get(without)?.Conditions, [`for some of the objects, ${lacking}`]);
  assert.deepEqual(inBucket.get(`arn:aws:iam::${firm.partner}:user/eve`), {
    Through: [`as ${whole}`],
    Conditions: [],
  });
});

test('who-can names the permission on a volume’s key that a reader lacks', async () => {
  const { arn } = await firm.key();
  const input = { AvailabilityZone: 'us-east-1a', Size: '1', Encrypted: 'true', KmsKeyId: arn };
  const [volume = ''] = /vol-[0-9a-f]{17}/.exec(await firm.must('ec2:CreateVolume', input)) ?? [];
  const attaches = allow('ec2:AttachVolume');
  const forEc2 = { Condition: { Bool: { 'kms:GrantIsForAWSResource': 'true' } } };
  const without = await firm.role('attacher', NOBODY, attaches);
  const whole = await firm.role('attacher-with-key', NOBODY, attaches, allow('kms:CreateGrant', arn, forEc2));
  const paths = await pathsTo('ec2:AttachVolume', volume);
  assert.deepEqual(
    [without, whole].map((role) => paths.get(role)?.Conditions),
    [[`if it also gets kms:CreateGrant on ${arn}`], []],
  );
});

test('who-can asks for no kms:CreateGrant of a reader that can use the EBS direct APIs', async () => {
  const { arn } = await firm.key();
  const input = { AvailabilityZone: 'us-east-1a', Size: '1', Encrypted: 'true', KmsKeyId: arn };
  const VolumeId = /vol-\w+/.exec(await firm.must('ec2:CreateVolume', input))?.[0] ?? '';
  const snapshot = /snap-\w+/.exec(await firm.must('ec2:CreateSnapshot', { VolumeId }))?.[0] ?? '';
  const [reads, decrypts] = [allow('ebs:GetSnapshotBlock'), allow('kms:Decrypt', arn)];
  const without = await firm.role('block-reader', NOBODY, reads);
  const whole = await firm.role('block-reader-with-key', NOBODY, reads, decrypts, allow('ec2:*'));
  const attacher = await firm.role('decrypting-attacher', NOBODY, allow('ec2:AttachVolume'), decrypts);
  const toSnapshot = await pathsTo('ebs:GetSnapshotBlock', snapshot);
  const toVolume = await pathsTo('ec2:AttachVolume', VolumeId);
  assert.deepEqual(toSnapshot.get(without)?.Conditions, [`if it also gets kms:Decrypt on ${arn}`]);
  assert.deepEqual(toSnapshot.get(whole), { Through: [], Conditions: [] });
  assert.deepEqual(toVolume.get(whole)?.Conditions, []);
  assert.match(String(toVolume.get(attacher)?.Conditions), /^if it obtains a copy of the encrypted data/);
});

test('who-can shows how a reader without the permission on the key can get it', async () => {
  const { arn } = await firm.key();
  const bucket = await bucketUnder('administered', arn);
  for (const action of ['kms:CreateGrant', 'kms:PutKeyPolicy']) {
    const role = await firm.role(action.slice(4), NOBODY, allow('s3:GetObject'), allow(action, arn));
    assert.deepEqual((await pathsTo('s3:GetObject', `${bucket}/a`)).get(role), {
      Through: [`${action} on ${arn}`],
      Conditions: [],
    });
  }
  const reader = await firm.role('lacks-key', NOBODY, allow('s3:GetObject'));
  const byName = trust(reader, when('sts:RoleSessionName', 'night'));
  const whole = await firm.role('at-night', byName, allow('s3:GetObject'), allow('kms:Decrypt', arn));
  assert.deepEqual((await pathsTo('s3:GetObject', `${bucket}/a`)).get(reader)?.Through, [`as ${whole}`]);
});

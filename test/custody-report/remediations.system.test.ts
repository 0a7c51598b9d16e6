/**
 * Runs the printed steps of the remediations that no other test follows, and checks the promised answer and
 * the party's real access. The other remediations are tested in this folder's system tests `advice`,
 * `company`, `beyond-the-server`, `stolen-server`, `steps` and `premises`.
 */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import type { AskCustodyResponse } from '../../src/base/aws/shapes/lockholm.ts';
import { parseStep } from '../../src/base/text/next-step.ts';
import { credentialsIn, element, policyOf, succeeded } from '../support/any-service.ts';
import { lockholmFunction, runShell } from '../support/documents.ts';
import { requirePrograms } from '../support/programs.ts';
import { clientEnvironment } from '../system/clients/environment.ts';
import { allow, IAM, startPartners } from './partners.ts';

await requirePrograms('python-clients', 'bash');
const firm = await startPartners();
after(() => firm.stop());
const { server } = firm;

async function run(script: string): Promise<string> {
  const env = { ...clientEnvironment(server), HOME: server.folder, LOCKHOLM_DATA: server.data };
  const { code, stdout, stderr } = await runShell(`${lockholmFunction}\n${script}`, {
    cwd: server.folder,
    env,
  });
  assert.equal(code, 0, `${script}\n${stdout}\n${stderr}`);
  return stdout;
}

/** Runs the commands of an answer, checks its promise, and returns the answer from before. */
async function follow(who: string, subject: string, next: RegExp): Promise<AskCustodyResponse> {
  const before = await firm.ask(who, subject);
  assert.match(before.Next, next, JSON.stringify(before));
  const commands = before.Steps.map((step) =>
    step.startsWith('Use that access key')
      ? `export AWS_SHARED_CREDENTIALS_FILE=CREDENTIALS_FILE AWS_PROFILE=lockholm-000000000000 AWS_ENDPOINT_URL=${server.endpoint} AWS_REGION=us-east-1`
      : parseStep(step).command,
  );
  await run(commands.join('\n').replaceAll('DATA_FOLDER', server.data).replaceAll('REMOVABLE_DISK', '.'));
  const { Answer, Because } = await firm.ask(who, subject);
  assert.equal(Answer, before.After?.Answer, Because);
  return before;
}

async function newUser(UserName: string) {
  await firm.must('iam:CreateUser', { UserName });
  return { credentials: credentialsIn(await firm.must('iam:CreateAccessKey', { UserName })) };
}

const POWER_USER = 'arn:aws:iam::aws:policy/PowerUserAccess';

test('for a user with PowerUserAccess, the advice detaches that policy', async () => {
  const { arn, decrypts } = await firm.key();
  const pat = await newUser('pat');
  await firm.must('iam:AttachUserPolicy', { UserName: 'pat', PolicyArn: POWER_USER });
  const { Steps } = await firm.ask('user/pat', arn);
  const asTenant = await run(`lockholm custody ask user/pat ${arn} --json --profile default || test $? = 3`);
  assert.deepEqual(JSON.parse(asTenant).Steps, Steps);
  const { After } = await follow('user/pat', arn, /^Detach the policy PowerUserAccess from user\/pat\.$/);
  assert.deepEqual([After?.Level, await decrypts(pat)], ['no', false]);
});

test('for a user of the key, the advice removes each permission, and keeps the account’s own statement', async () => {
  const uma = await newUser('uma');
  const named = (AWS: string, Sid: string) => allow('kms:*', '*', { Sid, Principal: { AWS } });
  const { arn, decrypts } = await firm.key({
    Policy: policyOf(named(`${IAM}:root`, 'Account'), named(`${IAM}:user/uma`, 'Uma')),
  });
  const PolicyDocument = policyOf(allow('kms:Decrypt', arn));
  await firm.must('iam:PutUserPolicy', { UserName: 'uma', PolicyName: 'read', PolicyDocument });
  await firm.must('kms:CreateGrant', {
    KeyId: arn,
    GranteePrincipal: `${IAM}:user/uma`,
    Operations: ['Decrypt'],
  });
  assert.ok(await decrypts(uma));
  const { After, Steps } = await follow('user/uma', arn, /inline policy read of user\/uma/i);
  assert.doesNotMatch(Steps.join(), /rekey|Account/);
  // Uma has decrypted, and may have kept a data key.
  assert.deepEqual([After?.Level, await decrypts(uma), await decrypts({})], ['not-known', false, true]);
});

test('the advice removes no statement that also allows the key’s account, and promises nothing', async () => {
  await newUser('ivy');
  await firm.must('iam:AttachUserPolicy', { UserName: 'ivy', PolicyArn: POWER_USER });
  const Principal = { AWS: [`${IAM}:root`, `${IAM}:user/ivy`] };
  const { arn } = await firm.key({ Policy: policyOf(allow('kms:*', '*', { Principal })) });
  const { After, Next, Steps } = await firm.ask('user/ivy', arn);
  assert.deepEqual([After, /remove-statement/.test(Steps.join())], [undefined, false]);
  assert.match(Next, /out of the 1st statement of the key policy: \{.*:user\/ivy"/);
});

test('a user who leaves a group loses its Deny too, and the advice allows for that', async () => {
  const { arn, decrypts } = await firm.key();
  const gus = await newUser('gus');
  const inGroup = (PolicyName: string, statement: object) =>
    firm.must('iam:PutGroupPolicy', { GroupName: 'staff', PolicyName, PolicyDocument: policyOf(statement) });
  await firm.must('iam:CreateGroup', { GroupName: 'staff' });
  await firm.must('iam:AddUserToGroup', { GroupName: 'staff', UserName: 'gus' });
  await inGroup('read', allow('kms:Decrypt', arn));
  await inGroup('no-grants', allow('kms:CreateGrant', '*', { Effect: 'Deny' }));
  const PolicyDocument = policyOf(allow('kms:CreateGrant', arn));
  await firm.must('iam:PutUserPolicy', { UserName: 'gus', PolicyName: 'grants', PolicyDocument });
  const { After, Steps } = await follow('user/gus', arn, /remove user\/gus from the group staff/i);
  assert.match(Steps.join(), /delete-user-policy .* grants/);
  assert.deepEqual([After?.Level, await decrypts(gus)], ['no', false]);
});

test('for a role, the advice detaches its policy', async () => {
  const { arn } = await firm.key();
  await firm.role('job', { Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS: `${IAM}:root` } });
  await firm.must('iam:AttachRolePolicy', { RoleName: 'job', PolicyArn: POWER_USER });
  await follow('role/job', arn, /^Detach the policy PowerUserAccess from role\/job\.$/);
});

test('the advice stops sharing a snapshot', async () => {
  const snapshot = await run(`aws ec2 disable-ebs-encryption-by-default > /dev/null
    volume=$(aws ec2 create-volume --size 1 --availability-zone us-east-1a --query VolumeId --output text)
    until id=$(aws ec2 create-snapshot --volume-id $volume --query SnapshotId --output text); do sleep 1; done
    until aws ec2 modify-snapshot-attribute --snapshot-id $id --attribute createVolumePermission \\
      --operation-type add --user-ids ${firm.partner}; do sleep 1; done
    echo $id`);
  const SnapshotId = snapshot.trim();
  await follow('partner', SnapshotId, /^Stop sharing the snapshot\.$/);
  const copy = await firm.call('ec2:CreateVolume', { SnapshotId, AvailabilityZone: 'us-east-1a' }, firm.eve);
  assert.equal(element(copy.text, 'Code'), 'InvalidSnapshot.NotFound');
});

test('the advice moves the secrets of a key store off the machine', async () => {
  await run(
    'lockholm key-store create vault --secrets-on server; lockholm key create in-hsms --key-store vault',
  );
  await follow('stolen disk', 'alias/in-hsms', /secrets of the HSMs off the machine/);
});

test('the advice against a former administrator moves a bucket to a new key, and replaces the access keys', async () => {
  succeeded(await firm.s3('PUT', '/papers'));
  succeeded(await firm.s3('PUT', '/papers/a', { body: 'secret' }));
  await run('lockholm custody declare --root Ann; lockholm custody declare --root Bob');
  await follow('Ann', 's3://papers', /new key/);
  assert.equal((await firm.s3('GET', '/papers/a')).status, 403);
});

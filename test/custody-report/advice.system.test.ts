/** Follows the advice of `custody ask`: attack, run its commands, ask again, and attack again. */

import assert from 'node:assert/strict';
import { copyFile, rm, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { KMS } from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import type { AskCustodyResponse } from '../../src/base/aws/shapes/lockholm.ts';
import { anyCaller, credentialsIn, element, succeeded } from '../support/any-service.ts';
import { lockholmFunction, runShell } from '../support/documents.ts';
import { startHsmMachine, withHsmsAt } from '../support/hsm-machine.ts';
import { requirePrograms } from '../support/programs.ts';
import { allowOnDemandBackups, startServer } from '../support/server.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { clientEnvironment, readCredentials } from '../system/clients/environment.ts';
import { startRunning } from './running.ts';

allowOnDemandBackups();

await requirePrograms('python-clients', 'bash');

const declared = (root: string) =>
  [
    { fact: 'party', party: 'Example', kind: 'tenant', owner: 'tenant' },
    { fact: 'root', party: 'Example', host: 'localhost' },
    { fact: 'provider', party: 'Example', host: 'localhost' },
    { fact: 'party', party: 'partner', kind: 'other-account', owner: 'partner' },
    { fact: 'party', party: root, kind: 'root', owner: 'operator' },
    { fact: 'root', party: root, host: hostname() },
    { fact: 'place', place: 'seal-file', kind: 'seal', until: '2026-11-24' },
  ].map((fact) => ({ ...fact, 'declared-by': 'A', 'declared-at': '2026-11-24' }));

const home = await temporaryFolder();
const at = (name: string) => join(home.path, name);
const machine = await startHsmMachine(at('hsms'));
const server = await startRunning(declared('ann'), () => [...withHsmsAt(machine), '--seal', at('seal')]);
after(async () => {
  await server.stop();
  await machine.stop();
  await home.remove();
});
await copyFile(server.credentialsFile, at('owner'));
await copyFile(at('seal'), at('kept-seal'));
const clientOf = (file: string, endpoint = server.endpoint) => ({
  endpoint,
  region: 'us-east-1',
  forcePathStyle: true,
  maxAttempts: 1,
  credentials: readCredentials(file),
});
const s3 = new S3(clientOf(at('owner')));
const kms = new KMS(clientOf(at('owner')));
const newKey = async () => (await kms.createKey({})).KeyMetadata?.Arn ?? '';
const policyOf = (...Statement: object[]) => JSON.stringify({ Version: '2012-10-17', Statement });
const account = (await newKey()).split(':')[4];

async function run(script: string): Promise<string> {
  const env = {
    ...clientEnvironment({ ...server, credentialsFile: at('owner') }),
    HOME: home.path,
    LOCKHOLM_DATA: server.data,
  };
  const { code, stdout, stderr } = await runShell(`${lockholmFunction}\n${script}`, { cwd: home.path, env });
  assert.equal(code, 0, `${script}\n${stdout}\n${stderr}`);
  return stdout;
}

async function ask(who: string, what: string): Promise<AskCustodyResponse> {
  const { stdout, stderr } = await server.custody('ask', who, what, '--json');
  return JSON.parse(stdout || assert.fail(stderr));
}

/**
 * Runs the advised commands, and returns the levels before and after. Unless `only` selects some of them, the
 * level must be the promised one.
 */
async function follow(who: string, what: string, expected: RegExp, only?: RegExp): Promise<string> {
  const before = await ask(who, what);
  assert.match(before.Steps.join('\n'), expected, JSON.stringify(before));
  const script = before.Steps.filter((step) => (only ?? /^[a-z]/).test(step)).join('\n');
  await run(script.replace('DATA_FOLDER', server.data).replace('REMOVABLE_DISK', home.path));
  const { Level } = await ask(who, what);
  if (only === undefined) assert.equal(Level, before.After?.Level, 'the promise');
  return `${before.Level}, then ${Level}`;
}

test('the advice removes one statement from a public bucket, even if its name is hostile', async () => {
  const Bucket = 'public';
  await s3.createBucket({ Bucket });
  await s3.putObject({ Bucket, Key: 'a', Body: 'text' });
  await s3.deletePublicAccessBlock({ Bucket });
  const open = {
    Sid: "-'; exit 9 #",
    Effect: 'Allow',
    Principal: '*',
    Action: 's3:GetObject',
    Resource: 'arn:aws:s3:::public/*',
  };
  const attack = async () => (await fetch(`${server.endpoint}/public/a`)).status;
  await s3.putBucketPolicy({ Bucket, Policy: policyOf(open) });
  assert.equal(await attack(), 200);
  assert.equal(
    await follow('stolen backup', 's3://public', /^lockholm policy remove-statement .*$/),
    'until-revoked, then not-known',
  );
  assert.equal(await attack(), 403);
});

test('the advice removes a partner’s statement, grant and trust', async () => {
  const created = await run(
    'lockholm account create --name partner --profile default --profile-file partner --json',
  );
  const AWS = `arn:aws:iam::${/\d{12}/.exec(created)?.[0]}:root`;
  const KeyId = await newKey();
  const allow = (who: string, Action: string) => ({ Effect: 'Allow', Principal: { AWS: who }, Action });
  await run(
    `aws iam create-role --role-name guest --assume-role-policy-document '${policyOf(allow(AWS, 'sts:AssumeRole'))}'`,
  );
  const statements = [
    allow(`arn:aws:iam::${account}:root`, 'kms:*'),
    allow(AWS, 'kms:Decrypt'),
    allow(`arn:aws:iam::${account}:role/guest`, 'kms:Decrypt'),
  ];
  await kms.putKeyPolicy({
    KeyId,
    Policy: policyOf(...statements.map((each) => ({ ...each, Resource: '*' }))),
  });
  await kms.createGrant({ KeyId, GranteePrincipal: AWS, Operations: ['Decrypt'] });
  const { CiphertextBlob } = await kms.encrypt({ KeyId, Plaintext: Buffer.from('text') });
  const attack = () => new KMS(clientOf(at('partner'))).decrypt({ CiphertextBlob, DryRun: true });
  await assert.rejects(attack, { name: 'DryRunOperationException' });
  assert.equal(await follow('partner', KeyId, /^.*\n.*\n.*role\/guest 0$/), 'until-revoked, then no');
  await assert.rejects(attack, { name: 'AccessDeniedException' });
});

test('the advice ends the session of a partner whose trust was removed', async () => {
  const KeyId = await newKey();
  const { CiphertextBlob } = await kms.encrypt({ KeyId, Plaintext: Buffer.from('text') });
  const call = async (profile: string, action: string, input = {}) =>
    succeeded(await anyCaller({ ...server, credentialsFile: at(profile) })(action, input));
  const Principal = { AWS: element(await call('partner', 'sts:GetCallerIdentity'), 'Account') };
  const RoleName = 'visitor';
  const AssumeRolePolicyDocument = policyOf({ Effect: 'Allow', Principal, Action: 'sts:AssumeRole' });
  const RoleArn = element(
    await call('owner', 'iam:CreateRole', { RoleName, AssumeRolePolicyDocument }),
    'Arn',
  );
  const PolicyDocument = policyOf({ Effect: 'Allow', Action: 'kms:Decrypt', Resource: KeyId });
  await call('owner', 'iam:PutRolePolicy', { RoleName, PolicyName: 'own', PolicyDocument });
  const credentials = credentialsIn(
    await call('partner', 'sts:AssumeRole', { RoleArn, RoleSessionName: 'visit' }),
  );
  const attack = () =>
    new KMS({ ...clientOf(at('partner')), credentials }).decrypt({ CiphertextBlob, DryRun: true });
  assert.equal(
    await follow('partner', KeyId, /visitor 0\n.*revoke-sessions --yes$/, /remove-statement/),
    'until-revoked, then until-revoked',
  );
  await assert.rejects(attack, { name: 'DryRunOperationException' });
  assert.equal(
    await follow('partner', KeyId, /^lockholm admin domain revoke-sessions --yes$/),
    'until-revoked, then no',
  );
  await assert.rejects(attack, ({ name }: Error) => name !== 'DryRunOperationException');
});

test('a partner that has received a data key cannot read under a new key', async () => {
  const KeyId = await newKey();
  const GranteePrincipal = element(
    succeeded(await anyCaller({ ...server, credentialsFile: at('partner') })('sts:GetCallerIdentity')),
    'Arn',
  );
  const { GrantId } = await kms.createGrant({ KeyId, GranteePrincipal, Operations: ['GenerateDataKey'] });
  await new KMS(clientOf(at('partner'))).generateDataKey({ KeyId, NumberOfBytes: 16 });
  await kms.revokeGrant({ KeyId, GrantId });
  const { Level, After, Steps } = await ask('partner', KeyId);
  assert.deepEqual([Level, After?.Level], ['not-known', 'no']);
  await run(Steps[0]?.replace('NEW_KEY', 'second') ?? '');
  assert.equal((await ask('partner', 'alias/second')).Level, 'no');
});

const object = { Bucket: 'moved', Key: 'a' };

/** The operator's attack. */
async function readFromBackup(backup: string): Promise<string | undefined> {
  const data = at(`from-${backup}`);
  await run(`lockholm backup restore ${backup} --seal ${at('kept-seal')} --data ${data}`);
  const restored = await startServer({ data, args: ['--seal', at('kept-seal')] });
  try {
    await run(`lockholm backup promote --data ${data}`);
    await run(`lockholm account resume ${account} --yes --data ${data}`);
    const read = new S3(clientOf(at('owner'), restored.endpoint)).getObject(object);
    return await read.then(
      ({ Body }) => Body?.transformToString(),
      (error: Error) => error.name,
    );
  } finally {
    await restored.stop();
  }
}

test('an object that moved to the tenant’s HSMs is readable until its earlier backup is gone', async () => {
  await s3.createBucket(object);
  await s3.putObject({ ...object, Body: 'text' });
  await run('lockholm backup create earlier');
  // These are the steps of the way `own-hsms`. steps.system.test.ts follows them on two machines.
  await run(`lockholm key-store create NEW_STORE --secrets-on hsms
    lockholm key create NEW_KEY --key-store NEW_STORE
    lockholm key rekey s3://moved --key NEW_KEY
    lockholm admin storage erase`);
  assert.equal((await ask('operator', 's3://moved')).Level, 'permanently');
  assert.equal(await readFromBackup('earlier'), 'text');
  assert.equal(
    await follow('operator', 's3://moved', /backup delete \S+ --yes$/s),
    'permanently, then until-revoked',
  );
  await run('lockholm key-store disconnect NEW_STORE');
  assert.equal((await ask('operator', 's3://moved')).Answer, 'Only through you');
  await assert.rejects(s3.getObject(object), { name: /^KMS/ });
  assert.match((await readFromBackup('NEW_FOLDER')) ?? '', /^KMS/);
});

test('a rewrapped object stays in doubt for the holders of its earlier key', async () => {
  await run('lockholm key-store connect NEW_STORE');
  const rewrapped = { Bucket: 'moved', Key: 'rewrapped' };
  await s3.putObject({ ...rewrapped, Body: 'text', ServerSideEncryption: 'AES256' });
  const KMSKeyArn = (await kms.describeKey({ KeyId: 'alias/NEW_KEY' })).KeyMetadata?.Arn;
  await s3.updateObjectEncryption({ ...rewrapped, ObjectEncryption: { SSEKMS: { KMSKeyArn } } });
  await run('lockholm key-store disconnect NEW_STORE');
  assert.equal((await ask('operator', 's3://moved/a')).Level, 'only-through');
  assert.equal(
    await follow('operator', 's3://moved/rewrapped', /Copy the data/, /storage erase|backup delete/),
    'permanently, then not-known',
  );
});

test('a stolen disk can use the credentials file, although the server listens on loopback', async () => {
  await rm(at('seal'));
  const KeyId = await newKey();
  const attack = async () =>
    new KMS(clientOf(server.credentialsFile)).generateDataKey({ KeyId, NumberOfBytes: 16 });
  await attack();
  assert.equal(
    await follow('stolen disk', KeyId, /^mv DATA_FOLDER\/credentials .*\nAttach that disk .*$/),
    'until-revoked, then only-through',
  );
  await assert.rejects(attack, { code: 'ENOENT' });
});

test('a former administrator can use later keys until access keys and sessions are replaced', async () => {
  await writeFile(join(server.folder, 'lockholm.yaml'), JSON.stringify({ facts: declared('bob') }));
  await run('lockholm admin reload');
  const KeyId = await newKey();
  assert.equal(
    await follow('ann', KeyId, /deactivate.*revoke-sessions/s, /access-key/),
    'not-known, then not-known',
  );
  await assert.rejects(kms.generateDataKey({ KeyId, NumberOfBytes: 16 }), {
    name: 'UnrecognizedClientException',
  });
  assert.equal(
    await follow('ann', KeyId, /^lockholm admin domain revoke-sessions --yes$/),
    'not-known, then no',
  );
});

/** After a theft, no call and no restore makes a stolen credential valid again. The tests run in order. */

import assert from 'node:assert/strict';
import { copyFile, cp, mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { DatabaseSync } from 'node:sqlite';
import { after, test } from 'node:test';
import { folderRepository, initRepository } from '../../src/backup/repository/folder.ts';
import { predatesTheft } from '../../src/backup/restore/later-theft.ts';
import { metadata } from '../../src/base/aws/shapes/lockholm.ts';
import { databasePath } from '../../src/base/files/data-files.ts';
import { FIRST_ACCOUNT } from '../../src/base/ids.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { credentialsSection } from '../../src/operator/accounts/aws-files.ts';
import { startSite } from '../backup/site.ts';
import { credentialsIn, element, succeeded } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { freeAddress } from '../support/free-address.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { awaitRotation } from './commands.ts';

// Subjects: src/lockholm-api/theft/ src/lockholm-api/access-review/
// Subjects: src/backup/restore/ src/backup/operations/

await fileNeedsOneServer('rotates the seal');
const site = await startSite(['--listen', await freeAddress(), '--hsm-allow-list', '127.0.0.2']);
after(() => site[Symbol.asyncDispose]());
const { call, path } = site;
const data = path('data');

async function run(code: number, ...args: readonly string[]): Promise<string> {
  const env = { HOME: path('.'), AWS_SHARED_CREDENTIALS_FILE: path('credentials') };
  const result = await lockholm(args, { env, cwd: path('.') });
  assert.equal(result.code, code, result.stdout + result.stderr);
  return result.stdout + result.stderr;
}

async function addKey(UserName: string | undefined, Status: 'Active' | 'Inactive') {
  const credentials = credentialsIn(succeeded(await call('iam:CreateAccessKey', { UserName })));
  const named = { UserName, AccessKeyId: credentials.accessKeyId };
  succeeded(await call('iam:UpdateAccessKey', { ...named, Status }));
  return { named, credentials };
}

for (const UserName of ['app', 'leaver', 'spy']) succeeded(await call('iam:CreateUser', { UserName }));
const ofLeaver = await addKey('leaver', 'Inactive');
const stolenKeys = [
  await addKey('app', 'Active'),
  await addKey('app', 'Inactive'),
  await addKey(undefined, 'Inactive'),
  ofLeaver,
];
const leaverProfile = credentialsSection('leaver', ofLeaver.credentials);
await writeFile(path('credentials'), `\n${leaverProfile}`, { flag: 'a' });
succeeded(await call('xks:CreateProxy', { Name: 'aws' }));
const ofProxy = JSON.parse(succeeded(await call('xks:CreateProxyCredential', { Name: 'aws' }))).AccessKeyId;
const machine = { HostId: 'a'.repeat(32), Address: '127.0.0.2', Port: 2220, Key: 'a'.repeat(64) };
const addMachine = async (): Promise<string> =>
  JSON.parse(succeeded(await call('lockholm:AddHsmMachine', { ...machine, CreateCredential: true })))
    .Credential;
const ofMachine = await addMachine();
const beforeTheft = await site.saved();
await site.server().stop();
await cp(data, path('snapshot'), { recursive: true });
await site.use('data');
await callOperator(data, 'RotateSeal', { Stolen: true });
await awaitRotation(data, 2);
// The attacker adds a key after the rotation, and hides it until the account is secured.
stolenKeys.push(await addKey('spy', 'Inactive'));

test('the custody report lists the inactive access keys, because they can be activated', async () => {
  const report = await run(0, 'custody', 'report', '--data', data);
  for (const id of [...stolenKeys.map(({ named }) => named.AccessKeyId), ofProxy])
    assert.match(report, new RegExp(`${id}: The thief`));
});

let printed = '';

test('no stolen access key can be activated after the account is secured', async () => {
  await run(0, 'admin', 'wait', '--data', data);
  await writeFile(path('data/credentials'), '');
  // The command asks whether the HSM machine is the account's own.
  printed = await run(3, 'account', 'secure', '--yes', '--data', data);
  await run(
    0,
    ...(/lockholm (account secure --keep.*)/.exec(printed)?.[1] ?? assert.fail(printed)).split(' '),
  );
  for (const { named, credentials } of stolenKeys) {
    assert.equal((await call('iam:UpdateAccessKey', { ...named, Status: 'Active' })).code, 'NoSuchEntity');
    await run(1, 'account', 'access-key', 'activate', named.AccessKeyId, '--data', data);
    assert.equal((await call('sts:GetCallerIdentity', {}, { credentials })).code, 'InvalidClientTokenId');
  }
  assert.equal(element(succeeded(await call('iam:ListAccessKeys', { UserName: 'app' })), 'AccessKeyId'), '');
  succeeded(await call('iam:DeleteUser', { UserName: 'app' }));
});

test('only the users whose access keys were active are given new ones', async () => {
  assert.deepEqual(printed.match(/(?<=User )\w+(?= needs)/g), ['app']);
  assert.ok((await readFile(path('credentials'), 'utf8')).includes(leaverProfile));
});

test('the credential of an XKS proxy is deleted, and the printed step replaces it', async () => {
  const listed = async () =>
    JSON.parse(succeeded(await call('xks:DescribeProxy', { Name: 'aws' }))).Proxy.Credentials;
  assert.deepEqual(await listed(), []);
  await run(0, ...(/lockholm (xks rotate.*)/.exec(printed)?.[1] ?? assert.fail(printed)).split(' '));
  await run(0, 'account', 'secure', '--yes', '--data', data);
  assert.equal((await listed()).length, 1);
  assert.doesNotMatch(await run(0, 'custody', 'report', '--data', data), /: The thief/);
});

test('the credential of an HSM machine is ended, and its replacement is kept', async () => {
  async function isAccepted(credential: string): Promise<boolean> {
    const headers = {
      Authorization: `Bearer ${credential}`,
      'Content-Type': 'application/x-amz-json-1.1',
      'X-Amz-Target': `${metadata.targetPrefix}.ReportHsmMachine`,
    };
    return (await fetch(site.server().endpoint, { method: 'POST', headers, body: '{}' })).ok;
  }
  assert.match(printed, /HSM machine 127\.0\.0\.2 needs a new credential.*\n.*init --as tenant-hsm-host/);
  assert.ok(!(await isAccepted(ofMachine)));
  const replacement = await addMachine();
  await run(0, 'account', 'secure', '--yes', '--data', data);
  assert.ok(await isAccepted(replacement));
});

test('a restore of a backup that records only an earlier theft is not up to date', async () => {
  await site.saved();
  const { Reported } = (await callOperator(data, 'GetStatus', {})).Theft ?? assert.fail();
  await site.server().stop();
  await mkdir(path('safe'));
  await copyFile(path('seal'), path('safe/seal'));
  const restore = async (name: string, reported: string) => {
    await writeFile(path('safe/theft-reported'), `${reported}\n`);
    return run(0, 'backup', 'restore', path('repo'), '--data', path(name), '--seal', path('safe/seal'));
  };
  assert.match(await restore('same', Reported), /To replace the old server/);
  const printed = await restore('earlier', new Date(Date.parse(Reported) + 1).toISOString());
  assert.match(printed, /before a reported theft/);
  assert.doesNotMatch(printed, /To replace the old server/);
});

test('a record of a theft that cannot be decoded counts as missing, and fails no restore', async () => {
  const check = () => predatesTheft(folderRepository(path('repo')), path('same'), { at: Date.now() });
  assert.equal(await check(), false);
  {
    using db = new DatabaseSync(databasePath(path('same')));
    db.exec(`UPDATE row SET content = x'ff' WHERE id = 'theft'`);
  }
  assert.equal(await check(), true);
});

test('a rollback to before the theft can be read with a new access key, but not resumed', async () => {
  const [restored, at] = [path('restored'), new Date(beforeTheft).toISOString()];
  await copyFile(path('seal.generation-1'), path('seal'));
  const flags = ['--data', restored, '--seal', path('seal'), '--at', at];
  assert.match(await run(0, 'backup', 'restore', path('repo'), ...flags), /before a reported theft/);
  await initRepository(path('next'), 'next');
  await site.use('restored', 'next');
  const { AccessKey } = await callOperator(restored, 'CreateAccessKey', { AccountId: FIRST_ACCOUNT });
  const { AccessKeyId: accessKeyId, SecretAccessKey: secretAccessKey } = AccessKey ?? assert.fail();
  succeeded(await site.s3('GET', '/files', { credentials: { accessKeyId, secretAccessKey } }));

  const promoted = await run(3, 'backup', 'promote', '--data', restored);
  assert.match(promoted, /seal rotate --stolen/);
  assert.doesNotMatch(promoted, /account resume/);
  const refusal = await run(1, 'account', 'resume', FIRST_ACCOUNT, '--yes', '--data', restored);
  assert.match(refusal, /a compromise is recorded/);
});

test('a disk that was rolled back to before the theft cannot be resumed after recover --keep', async () => {
  await site.server().stop();
  await rm(data, { recursive: true });
  await rename(path('snapshot'), data);
  await assert.rejects(site.start('data'), /run lockholm recover --keep/);
  await run(3, 'recover', '--keep', '--yes', '--data', data);
  await initRepository(path('after-keep'), 'after-keep');
  await site.use('data', 'after-keep');
  const { UnsecuredAccounts } = await callOperator(data, 'PromoteServer', { UpToDate: false });
  assert.deepEqual(UnsecuredAccounts, [FIRST_ACCOUNT]);
});

/** The tests share one server and its repository, and run in order. */

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cp, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { after, test } from 'node:test';
import { folderRepository, initRepository } from '../../src/backup/repository/folder.ts';
import { isInRecoveryMode } from '../../src/backup/restore/recovery-files.ts';
import { verifyRepository } from '../../src/backup/verify/repository.ts';
import { credentialsIn, succeeded } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { waitFor } from '../support/polling.ts';
import { processesOf } from '../support/processes.ts';
import { requirePrograms } from '../support/programs.ts';
import { filesIn, startSite, survivesDisasters } from './site.ts';

await requirePrograms('prlimit');
const site = await startSite();
const { path, call, kms, s3 } = site;
const AccountId = '000000000000';
const damageOf = async (name: string) => (await verifyRepository(folderRepository(path(name)))).damage;
after(() => site[Symbol.asyncDispose]());

async function newCredentials(operation: string, input: object) {
  const { AccessKey } = await site.operator<{ AccessKey: Record<'AccessKeyId' | 'SecretAccessKey', string> }>(
    operation,
    input,
  );
  return { accessKeyId: AccessKey.AccessKeyId, secretAccessKey: AccessKey.SecretAccessKey };
}

test('keys, rotations, revocations and objects survive the loss of the data folder', () =>
  survivesDisasters(site, 2));

/** Each starts an outage, and returns a function that ends it. */
const outages: Record<string, () => Promise<() => unknown>> = {
  async missing() {
    await rename(path('repo'), path('away'));
    return () => rename(path('away'), path('repo'));
  },
  async full() {
    const pid = processesOf(site.server().pid, 'repository/main')[0] ?? assert.fail();
    const limit = (bytes: string) => execFileSync('prlimit', [`--pid=${pid}`, `--fsize=${bytes}:`]);
    limit('0');
    return () => limit('unlimited');
  },
  async hung() {
    const pid = processesOf(site.server().pid, 'repository/main')[0] ?? assert.fail();
    process.kill(pid, 'SIGSTOP');
    return () => process.kill(pid, 'SIGCONT');
  },
};

for (const [name, begin] of Object.entries(outages))
  test(`with the repository ${name}, only new key material is refused, and the server catches up`, async () => {
    await using _ = site.churn();
    const { KeyId } = (await kms('CreateKey')).KeyMetadata;
    const end = await begin();
    try {
      assert.match((await call('kms:RotateKeyOnDemand', { KeyId })).text, /cannot be backed up/);
      assert.match((await call('kms:CreateKey')).text, /cannot be backed up/);
      await kms('Encrypt', { KeyId, Plaintext: 'eA==' });
      succeeded(await s3('PUT', '/files/during', { body: name }));
      await kms('DisableKey', { KeyId });
      const { code, stdout } = await lockholm(['status', '--data', site.server().data]);
      assert.deepEqual([code, /FAILING.*in no backup: changes since/s.test(stdout)], [1, true]);
    } finally {
      await end();
    }
    await waitFor('the backup to have no problem', async () => (await site.status()).Problem === undefined);
    await site.saved();
  });

test('verify names each file that is changed or missing, and a gap makes the restore a rollback', async () => {
  await site.operator('PruneBackup');
  await site.saved();
  await site.saved();
  await site.server().stop();
  await cp(path('repo'), path('copy'), { recursive: true });
  assert.deepEqual(await damageOf('copy'), []);
  const names = [...(await filesIn(path('copy'))).keys()].sort();
  const gap = names.filter((name) => name.startsWith('points')).at(-2) ?? '';
  for (const prefix of [gap, 'snapshots', 'content', 'ranges', 'files']) {
    const name = names.find((each) => each.startsWith(prefix)) ?? assert.fail(prefix);
    const bytes = await readFile(path(`copy/${name}`));
    await writeFile(path(`copy/${name}`), bytes.with(20, ~bytes.readUInt8(20)));
    assert.deepEqual(await damageOf('copy'), [`${name} is damaged`]);
    await rm(path(`copy/${name}`));
    assert.deepEqual(await damageOf('copy'), [`${name} is missing`]);
    if (name === gap)
      assert.equal((await site.restore('gap', undefined, 'copy')).pendingRestore.newestPoint, null);
    await writeFile(path(`copy/${name}`), bytes);
  }
});

test('a drill changes no byte of the repository, and its promotion stops the old server', async () => {
  const before = await filesIn(path('repo'));
  assert.deepEqual((await site.restore('drill')).losses, []);
  await site.use('drill');
  assert.equal((await s3('GET', '/files/during')).status, 403);
  const credentials = await newCredentials('CreateAccessKey', { AccountId });
  assert.equal((await s3('GET', '/files/during', { credentials })).text, 'hung');
  await assert.rejects(site.operator('DeleteBackup', { BackupId: 'repo' }), /until it is promoted/);
  assert.deepEqual(await filesIn(path('repo')), before);
  await site.operator('PromoteServer', { UpToDate: true });
  await assert.rejects(
    site.start('data').then((old) => old.stop()),
    /behind its backup repository/,
  );
  assert.ok(isInRecoveryMode(path('data')));
});

test('after going back in time, old credentials and anonymous calls are refused until the account is resumed', async () => {
  const { KeyId } = (await kms('CreateKey')).KeyMetadata;
  const session = { credentials: credentialsIn(succeeded(await call('sts:GetSessionToken'))) };
  const Statement = {
    Effect: 'Allow',
    Principal: '*',
    Action: 's3:GetObject',
    Resource: 'arn:aws:s3:::files/*',
  };
  succeeded(await s3('DELETE', '/files?publicAccessBlock'));
  succeeded(await s3('PUT', '/files?policy', { body: JSON.stringify({ Version: '2012-10-17', Statement }) }));
  const other = { AccountId: '111122223333' };
  const credentials = await newCredentials('CreateAccount', { ...other, Name: 'other' });
  const at = await site.saved();
  await kms('DisableKey', { KeyId });
  await site.restore('past', at);
  await initRepository(path('new'), 'new');
  await site.use('past', 'new');
  const statuses = async () =>
    (
      await Promise.all([
        s3('GET', '/files/during'),
        s3('GET', '/files/during', { credentials }),
        fetch(`${site.server().endpoint}/files/during`),
      ])
    ).map(({ status }) => status);
  await assert.rejects(
    site.operator('PromoteServer', { UpToDate: true }),
    /restored to an earlier recovery point/,
  );
  await site.operator('PromoteServer', { UpToDate: false });
  await site.operator('ResumeAccount', other);
  assert.deepEqual(await statuses(), [403, 403, 403]);
  const fresh = await newCredentials('CreateAccessKey', other);
  assert.equal((await s3('GET', '/files/during', { credentials: fresh })).status, 403);
  const { stdout } = await lockholm(['account', 'resume', AccountId, '--yes', '--data', path('past')]);
  assert.match(stdout, new RegExp(`DisableKey .*${KeyId}`));
  assert.deepEqual(await statuses(), [200, 200, 200]);
  assert.notEqual((await call('kms:ListKeys', {}, session)).status, 200);
  assert.match(
    (await site.operator<{ Report: string }>('ReportCustody')).Report,
    /Later calls and backups are not known/,
  );
});

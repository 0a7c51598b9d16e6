import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { hash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readdirSync } from 'node:fs';
import { copyFile, mkdir, readdir, readFile, readlink, rm, symlink, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { after, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { initRepository } from '../../src/backup/repository/folder.ts';
import { accessKeyTable } from '../../src/platform/auth/access-keys.ts';
import { readLastDrill } from '../../src/server/drill-record.ts';
import { createScratch, removeAbandonedScratch } from '../../src/server/supervisor/drill-scratch.ts';
import { succeeded } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { establishCustodians } from '../support/custodians.ts';
import { lockholmMain, programEnvironment } from '../support/environment.ts';
import { waitFor } from '../support/polling.ts';
import { processesOf } from '../support/processes.ts';
import { filesIn, startSite } from './site.ts';

const site = await startSite(['--s3-customer-keys', 'http']);
after(() => site[Symbol.asyncDispose]());
const { path, s3, kms } = site;
const data = path('data');
await copyFile(path('seal'), path('recovery'));
const command = ['backup', 'drill', '--data', data, '--backup', path('repo'), '--seal', path('recovery')];
const drill = (...args: string[]) => lockholm([...command, ...args]);
const copiesIn = (folder: string) => readdirSync(folder).filter((name) => name.startsWith('lockholm-drill-'));

test('a drill beside a server with custodians decrypts everything it can, and prints only counts', async () => {
  const { Arn } = (await kms('CreateKey')).KeyMetadata;
  const sse = 'x-amz-server-side-encryption';
  const key = randomBytes(32);
  const protections = [
    {},
    { [sse]: 'aws:kms', [`${sse}-aws-kms-key-id`]: Arn },
    {
      [`${sse}-customer-algorithm`]: 'AES256',
      [`${sse}-customer-key`]: key.toString('base64'),
      [`${sse}-customer-key-md5`]: hash('md5', key, 'base64'),
    },
  ];
  const body =
    '<ServerSideEncryptionConfiguration><Rule><BlockedEncryptionTypes><EncryptionType>NONE</EncryptionType></BlockedEncryptionTypes></Rule></ServerSideEncryptionConfiguration>';
  succeeded(
    await s3('PUT', '/files?encryption', { body, headers: { 'content-md5': hash('md5', body, 'base64') } }),
  );
  for (const [i, headers] of protections.entries())
    succeeded(await s3('PUT', `/files/private-${i}`, { headers, body: 'x'.repeat(100_000) }));
  await kms('DisableKey', { KeyId: Arn });
  await establishCustodians(data);
  assert.equal(await readLastDrill(data), undefined);

  const running = drill('--json');
  const seen = new Set<string>();
  while (!(await Promise.race([running, delay(20)])))
    for (const name of await readdir(join(data, 'drill/data')).catch(() => [])) seen.add(name);
  assert.doesNotMatch([...seen].join(), /credentials|operator/);
  const { code, stdout, stderr } = await running;
  assert.deepEqual([code, stderr], [0, '']);
  const { Read, Bytes, Unproved } = JSON.parse(stdout);
  assert.deepEqual([Read['key versions'], Read['object versions'], Bytes], [1, 2, 200_000]);
  assert.deepEqual(Unproved, { 'object versions under keys of clients (SSE-C)': 1 });
  assert.doesNotMatch(stdout, /private|files|arn:/);
  assert.partialDeepStrictEqual(await readLastDrill(data), {
    passed: true,
    seal: path('recovery'),
    unproved: 1,
  });
  const doctor = await lockholm(['doctor', '--data', data], { env: { LOCKHOLM_BACKUP: path('repo') } });
  assert.match(doctor.stdout, /drill: Expect a restore to take up to \d+ minutes?, as the last drill did/);
  assert.deepEqual(copiesIn(data), []);
});

test('a drill that starts right after an upload reads that object', async () => {
  // The new key causes a recovery point, so that the next one is seconds away.
  await site.saved();
  succeeded(await s3('PUT', '/files/just-now', { body: 'x' }));
  const uploaded = Date.now();
  const { Read, RestoredTo, Outdated } = JSON.parse((await drill('--json')).stdout);
  assert.deepEqual([Read['object versions'], Outdated], [3, undefined]);
  assert.ok(Date.parse(RestoredTo) > uploaded);
  succeeded(await s3('DELETE', '/files/just-now'));
});

test('a drill fails if the running server cannot write a newer recovery point', async () => {
  const [writer = assert.fail()] = processesOf(site.server().pid, 'backup/repository/main');
  process.kill(writer, 'SIGSTOP');
  const { code, stdout, stderr } = await drill().finally(() => process.kill(writer, 'SIGCONT'));
  assert.equal(code, 1, stdout + stderr);
  assert.match(stdout, /NOT BACKED UP +changes after /);
  assert.equal((await readLastDrill(data))?.passed, false);
  await waitFor('the backup to continue', async () => (await site.status()).Problem === undefined);
});

for (const signal of ['SIGINT', 'SIGKILL'] as const)
  test(`after ${signal}, the copy is removed and the last record stays`, async () => {
    const before = await readLastDrill(data);
    await mkdir(path(signal));
    const child = spawn(process.execPath, [lockholmMain, ...command, '--scratch', path(signal)], {
      env: programEnvironment,
      stdio: 'ignore',
    });
    const exited = once(child, 'exit');
    await waitFor(
      'the API process of the drill',
      () => child.exitCode !== null || processesOf(Number(child.pid), 'server/api-process/main').length > 0,
      { pauseMs: 20 },
    );
    assert.equal(copiesIn(path(signal)).length, 1);
    child.kill(signal);
    await exited;
    await waitFor('the removal of the copies', async () => copiesIn(path(signal)).length === 0);
    assert.deepEqual(await readLastDrill(data), before);
  });

test('a start removes the copy of a drill that a power cut ended, but not that of a running drill', async () => {
  let folder: string;
  {
    await using closing = new AsyncDisposableStack();
    folder = await createScratch(data, data, closing);
    await assert.rejects(createScratch(data, data, closing), /Another drill is running/);
    await removeAbandonedScratch(data);
    assert.ok(existsSync(folder));
    await mkdir(path(`clone/${basename(folder)}`), { recursive: true });
    await symlink(await readlink(join(data, 'drill')), path('clone/drill'));
    await removeAbandonedScratch(path('clone'));
    assert.deepEqual([existsSync(folder), copiesIn(path('clone'))], [true, []]);
  }
  await symlink(path('repo'), join(data, 'drill'));
  await removeAbandonedScratch(data);
  assert.ok(existsSync(path('repo')), 'a link has led to the removal of another folder');
  await mkdir(folder);
  await symlink(folder, join(data, 'drill'));
  await site.use('data');
  assert.ok(!existsSync(folder));
});

test('a volume that is too new for the backup is not proved, and is not called damaged', async () => {
  succeeded(
    await site.call('ec2:CreateVolume', { AvailabilityZone: 'us-east-1a', Size: 1, Encrypted: true }),
  );
  // The backup has a new key before the call returns, and with it the volume's row.
  await kms('CreateKey');
  const { code, stdout, stderr } = await drill();
  assert.equal(code, 0, stdout + stderr);
  assert.match(stdout, /volumes without content: 1/);
  assert.doesNotMatch(stdout, /DAMAGED/);
});

test('a seal of another server fails the drill', async () => {
  await lockholm(['seal', 'create', path('other')]);
  assert.match((await drill('--seal', path('other'))).stderr, /other cannot decrypt the recovery point/);
  assert.equal((await readLastDrill(data))?.passed, false);
});

test('without a running server, a drill says that it could not wait for a newer recovery point', async () => {
  await site.server().stop();
  const { code, stdout } = await drill();
  assert.equal(code, 0);
  assert.match(stdout, /not proved.*changes after .*no server runs/s);
});

test('missing content fails the drill, which names no object and changes neither repository nor seal', async () => {
  for (const name of (await filesIn(path('repo/files'))).keys())
    if (name.includes('objects')) await rm(path(`repo/files/${name}`));
  await writeFile(join(data, 'last-drill.json'), '{"passed":true}');
  assert.equal(await readLastDrill(data), undefined);
  const before = await filesIn(path('repo'));
  const { code, stdout, stderr } = await drill();
  assert.equal(code, 1);
  assert.match(stdout, /DAMAGED +object versions: 2\n +losses in the restore: 3/);
  assert.doesNotMatch(stdout + stderr, /private/);
  assert.equal((await readLastDrill(data))?.passed, false);
  assert.deepEqual(await filesIn(path('repo')), before);
  assert.deepEqual(await readFile(path('recovery')), await readFile(path('seal')));
  assert.ok(!existsSync(path('recovery.used-by')));
  assert.deepEqual(copiesIn(data), []);
});

test('a backup whose rows a restored server would refuse fails the drill', async () => {
  {
    using db = new DatabaseSync(join(data, 'lockholm.db'));
    db.prepare('DELETE FROM row WHERE tbl = ?').run(accessKeyTable.name);
  }
  await initRepository(path('second'), 'second');
  await site.use('data', 'second', { refusesRows: true });
  await waitFor('a recovery point', async () => (await site.status()).NewestPoint !== undefined);
  const { stdout, stderr } = await drill('--backup', path('second'));
  assert.match(stderr, /its rows contradict its audit log/, stdout + stderr);
});

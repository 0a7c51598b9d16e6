/**
 * A repository in a bucket of SeaweedFS, behind a proxy with faults. The tests share one server, and run in
 * order.
 */

import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { cp, mkdir, writeFile } from 'node:fs/promises';
import { after, test } from 'node:test';
import { generateIdentity, identityToRecipient } from 'age-encryption';
import { readPendingRestore } from '../../src/backup/restore/pending-restore.ts';
import { verifyBucket, verifyCiphertext } from '../../src/backup/verify/bucket.ts';
import { callUnchecked, OperatorFailure } from '../../src/cli/client/operator-client.ts';
import { closed } from '../../src/keys/seal/changes.ts';
import { encodeDocument } from '../../src/keys/seal/file/document.ts';
import { loadSeal, openByFile } from '../../src/keys/seal/file/file.ts';
import { newQuorumSlot } from '../../src/keys/seal/file/quorum.ts';
import { BucketClient } from '../../src/platform/bucket/client.ts';
import type { BucketSettings } from '../../src/platform/bucket/settings.ts';
import { awaitRotation } from '../seal-rotation/commands.ts';
import { succeeded } from '../support/any-service.ts';
import { bucketFlags, searchBucket, startSeaweedFs } from '../support/buckets.ts';
import { HsmUser } from '../support/cloudhsm.ts';
import { lockholm } from '../support/command-line.ts';
import {
  lockholmFunction,
  runShell,
  sectionBlocks,
  serveFunction,
  shellBlocks,
} from '../support/documents.ts';
import { allowUnencrypted, blockOf, ebsClient } from '../support/ebs.ts';
import { programEnvironment } from '../support/environment.ts';
import { startFaultyProxy, usualFaults } from '../support/faulty-proxy.ts';
import { waitFor } from '../support/polling.ts';
import { requirePrograms } from '../support/programs.ts';
import { cipherOf, startSite, survivesDisasters } from './site.ts';

await requirePrograms('weed');
const store = await startSeaweedFs();
const proxy = await startFaultyProxy(store.endpoint, 200);
const direct = store.newPrefix();
const bucket = new BucketClient(direct);
const site = await startSite(['--journal-segment-size', '64KiB'], { ...direct, endpoint: proxy.endpoint });
after(async () => {
  await site[Symbol.asyncDispose]();
  await Promise.all([proxy.stop(), store.stop()]);
});
const { path, kms, s3 } = site;
const ebs = ebsClient(s3);
const backup = (command: string, ...args: string[]) =>
  lockholm(['backup', command, direct.url, ...bucketFlags('backup', direct), ...args]);
const keys = () => Array.fromAsync(bucket.list(), ({ key }) => key);
const damage = async () => (await verifyBucket(bucket, cipherOf(path('seal')))).damage.join('\n');
const ciphertextDamage = async () => (await verifyCiphertext(bucket)).damage.join('\n');
await allowUnencrypted(site.call);
const snapshot = await ebs.upload({ 0: 'an unencrypted block ' });
const blocks = await ebs.read(snapshot);

test('through faults, keys, revocations, objects and volumes survive the loss of the data folder', async () => {
  await site.operator('PruneBackup');
  await survivesDisasters(site, 1);
  assert.deepEqual(await ebs.read(snapshot), blocks);
  assert.equal(new Set(proxy.faults).size, 5);
  proxy.choose = () => undefined;
});

test('the bucket has no plaintext and no names', async () => {
  succeeded(
    await s3('PUT', '/files/a-telling-name', {
      body: 'plain secret',
      headers: { 'x-amz-meta-a': 'telling metadata' },
    }),
  );
  const { KeyId } = (await kms('CreateKey', { Description: 'a telling description' })).KeyMetadata;
  await site.operator('PruneBackup');
  await site.saved();
  await site.server().stop();
  const secrets = [
    'a-telling-name',
    'plain secret',
    'telling metadata',
    'a telling description',
    KeyId,
    'an unencrypted block',
  ];
  const names = [
    'CreateKey',
    'arn:aws:',
    'volume-blocks',
    'objects+',
    'journal+',
    hash('sha256', blockOf('an unencrypted block ')),
  ];
  assert.deepEqual(await searchBucket(store, direct, [...secrets, ...names]), []);
});

test('changed, swapped and missing objects are named, with and without the seal', async () => {
  assert.deepEqual([await damage(), await ciphertextDamage()], ['', '']);
  const all = await keys();
  const read = async (key: string) => (await bucket.get(key, Infinity)) ?? assert.fail(key);
  for (const folder of ['points/', 'snapshots/', 'files/']) {
    const [key = '', other = all.at(-1) ?? ''] = all.filter((each) => each.startsWith(folder)).reverse();
    const bytes = await read(key);
    const named = new RegExp(`${key}\\)? is damaged`);
    for (const wrong of [bytes.with(60, ~bytes.readUInt8(60)), await read(other)]) {
      await bucket.put(key, wrong);
      assert.match(await ciphertextDamage(), named);
      assert.match(await damage(), named);
    }
    await bucket.remove(key);
    assert.match(
      await damage(),
      folder === 'files/' ? /^files\/\S+ is missing$/ : new RegExp(`${key} is missing`),
    );
    if (folder === 'points/')
      assert.equal((await backup('verify')).stderr.match(/points\/\d+ is missing/)?.[0], `${key} is missing`);
    await bucket.put(key, bytes);
  }
});

test('while the bucket is down, only new key material is refused, and the server catches up', async () => {
  await site.use('data');
  const { KeyId } = (await kms('CreateKey')).KeyMetadata;
  proxy.choose = () => 'fail';
  assert.match((await site.call('kms:CreateKey')).text, /cannot be backed up/);
  succeeded(await s3('PUT', '/files/during', { body: 'during'.repeat(2_000_000) }));
  await kms('DisableKey', { KeyId });
  const { code, stdout } = await lockholm(['status', '--details', '--data', path('data')]);
  assert.deepEqual([code, /FAILING.*in no backup: changes since/s.test(stdout)], [1, true]);
  proxy.choose = usualFaults();
  await waitFor('the backup to have no problem', async () => (await site.status()).Problem === undefined);
  await site.saved();
  proxy.choose = () => undefined;
});

// The regular maintenance would end the alert too, after ten minutes.
test('the alert about a failed pruning ends when the store is back', { timeout: 300_000 }, async () => {
  proxy.choose = ({ url = '' }) => (/prefix=[^&]*snapshots/.test(url) ? 'fail' : undefined);
  await assert.rejects(site.operator('PruneBackup'), OperatorFailure);
  assert.match((await site.status()).Problem ?? '', /SlowDown/);
  proxy.choose = () => undefined;
  await waitFor('the backup to have no problem', async () => (await site.status()).Problem === undefined);
});

test('a store that ignores conditional writes gets no recovery point', async () => {
  await site.server().stop();
  const stored = async () => (await keys()).filter((key) => !key.startsWith('probe/'));
  const before = await stored();
  proxy.choose = () => 'unconditional';
  await site.use('data');
  await waitFor('the problem with If-None-Match', async () =>
    /ignores If-None-Match/.test((await site.status()).Problem ?? ''),
  );
  await site.server().stop();
  assert.deepEqual(await stored(), before);
  proxy.choose = () => undefined;
});

test('a restore needs only the bucket and a seal, here with a quorum, and a drill writes nothing', async () => {
  const { seal } = loadSeal(path('seal'));
  const custodians = await Promise.all(
    ['ana', 'ben'].map(async (name) => {
      const identity = await generateIdentity();
      await writeFile(path(name), identity);
      return { name, recipient: await identityToRecipient(identity) };
    }),
  );
  const slot = await newQuorumSlot(
    { id: 'quorum-1', threshold: 2, isProved: true },
    custodians,
    openByFile(seal).root,
  );
  await writeFile(path('quorum'), encodeDocument(closed({ ...seal, slots: [slot] }, openByFile(seal)).seal), {
    mode: 0o600,
  });
  const restore = ['--data', path('drill'), '--seal', path('quorum'), '--share', path('ana')];
  assert.match(
    (await backup('restore', ...restore)).stderr,
    /2 of ana, ben: name the file of each with --share/,
  );
  const restored = await backup('restore', ...restore, '--share', path('ben'));
  assert.equal(restored.code, 0, restored.stderr);
  const shares = ['--seal', path('quorum'), '--share', path('ana'), '--share', path('ben')];
  const from = ['--backup', direct.url, ...bucketFlags('backup', direct)];
  const drilled = await lockholm(['backup', 'drill', '--data', path('elsewhere'), ...from, ...shares]);
  // The disaster may have lost objects that were being overwritten, so the drill need not pass.
  assert.match(drilled.stdout, /snapshots: 1\n +content/, drilled.stderr);
  proxy.requests.length = 0;
  await site.use('drill');
  assert.deepEqual(
    proxy.requests.filter((line) => !/^(?:GET|HEAD) /.test(line)),
    [],
  );
  await site.operator('PromoteServer', { UpToDate: true });
  assert.ok((await s3('GET', '/files/during')).text === 'during'.repeat(2_000_000));
});

test('after a rotation of the seal the repository continues, and earlier recovery points need the earlier seal', async () => {
  const at = new Date(await site.saved()).toISOString();
  await callUnchecked(path('drill'), 'RotateSeal', {});
  await awaitRotation(path('drill'), 2);
  // The API process now listens on another port.
  await site.use('drill');
  await site.saved();
  const verified = await backup('verify', '--seal', path('seal'));
  assert.deepEqual([verified.code, /need an earlier seal/.test(verified.stderr)], [0, true], verified.stderr);
  const earlier = ['--data', path('past'), '--seal', path('seal.generation-1')];
  assert.match((await backup('restore', ...earlier)).stderr, /use generation 2 of the seal/);
  const past = await backup('restore', ...earlier, '--at', at);
  assert.equal(past.code, 0, past.stderr);
  await site.operator('PruneBackup');
  assert.deepEqual(
    (await keys()).filter((key) => key.startsWith('files/1/')),
    [],
  );
  await site.server().stop();
  assert.deepEqual((await site.restore('rotated')).losses, []);
});

test('the replaced server stops and changes nothing, although it cannot decrypt the recovery points of its successor', async () => {
  await cp(path('seal.generation-1'), path('old-seal'));
  proxy.requests.length = 0;
  const starting = site.start('data', 'repo', { args: ['--seal', path('old-seal')] });
  await assert.rejects(
    starting.then((old) => old.stop()),
    /replaced/,
  );
  assert.deepEqual(
    proxy.requests.filter((line) => !/^(?:GET|HEAD) /.test(line)),
    [],
  );
});

test('the custody report counts the provider, whatever was pruned', async () => {
  await site.use('drill');
  const { Backups } = await site.operator<{ Backups: Record<string, string>[] }>('ListBackups');
  const { OldestPoint } = await site.operator<{ OldestPoint: string }>('PruneBackup');
  assert.deepEqual(await site.operator('ListBackups'), { Backups });
  assert.ok((Backups[0]?.Created ?? assert.fail()) < OldestPoint);
  const { stdout } = await lockholm(['custody', 'report', 's3://files', '--json', '--data', path('drill')]);
  assert.match(stdout, /backup-provider/);
  assert.match(stdout, /for as long as the bucket’s provider keeps it/);
  assert.match(stdout, /cannot tell .* deleted keys remain/);
});

test('the commands for a backup in docs/deployment/external-object-storage.md work, with the credentials in the environment', async () => {
  await site.server().stop();
  await mkdir(path('page/seal'), { recursive: true, mode: 0o700 });
  const [setUp, verify] = sectionBlocks(
    'docs/deployment/external-object-storage.md',
    'Store the backup in a bucket',
  );
  const page = [
    setUp,
    'lockholm admin wait --data data',
    'lockholm backup prune --now --yes --data data',
    'lockholm backup verify $LOCKHOLM_BACKUP',
    verify,
    'WHEN=$(date -u +%FT%T.%3NZ)',
    ...shellBlocks('docs/operations/recovery.md').filter((block) => block.includes('--data past')),
  ]
    .join('\n')
    .replace('lockholm recover', '$& --yes')
    .replace('/mnt/backups/lockholm --data', '$LOCKHOLM_BACKUP --data')
    .replace('s3://backups/lockholm', store.newPrefix().url)
    .replace('https://s3.example.com', store.endpoint)
    .replace(/LOCKHOLM_BACKUP_CREDENTIALS=\S+/, '')
    .replaceAll('/mnt', path('page'))
    .replace(/^lockholm backup restore/m, 'stop\n$&')
    .replace(/^lockholm (serve .*) &$/gm, '$1');
  const { accessKeyId, secretAccessKey } = await store.s3.config.credentials();
  const env = {
    ...programEnvironment,
    PATH: process.env.PATH ?? '',
    LOCKHOLM_LISTEN: '127.0.0.1:0',
    AWS_ACCESS_KEY_ID: accessKeyId,
    AWS_SECRET_ACCESS_KEY: secretAccessKey,
  };
  const script = [lockholmFunction, serveFunction, page].join('\n');
  const { code, stdout, stderr } = await runShell(script, { cwd: path('page'), env });
  assert.equal(code, 0, stderr);
  assert.match(stdout, /every object matches its hash.*is authentic.*The recovery is complete/s);
  assert.ok(!(stdout + stderr).includes(secretAccessKey));
});

test('an HSM cluster, and objects that are in a bucket themselves, are backed up and restored', async () => {
  const repository = store.newPrefix();
  const before = store.newPrefix();
  const moved = store.newPrefix();
  const objectsIn = (place: BucketSettings) => ['--objects', place.url, ...bucketFlags('objects', place)];
  await using other = await startSite(objectsIn(before), repository);
  const { id } = await new HsmUser(other.server()).active({
    TagList: [{ Key: 'lockholm:mode', Value: 'automatic' }],
  });
  const body = 'plain secret'.repeat(200_000);
  succeeded(await other.s3('PUT', '/files/large', { body }));
  await other.saved();
  await other.lose();
  assert.deepEqual(await searchBucket(store, repository, [id, 'plain secret']), []);
  const from = [repository.url, ...bucketFlags('backup', repository), '--seal', other.path('seal')];
  const restored = await lockholm([
    'backup',
    'restore',
    ...from,
    '--data',
    other.path('new'),
    ...objectsIn(moved),
  ]);
  assert.equal(restored.code, 0, restored.stderr);
  assert.equal((await readPendingRestore(other.path('new')))?.clusters[0]?.clusterId, id);
  await other.use('new', 'repo', { args: objectsIn(moved) });
  await other.operator('PromoteServer', { UpToDate: true });
  assert.ok((await other.s3('GET', '/files/large')).text === body);
});

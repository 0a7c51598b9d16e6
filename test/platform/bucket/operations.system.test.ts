/**
 * The operator's commands on a server whose content and backups are both in buckets. The tests build on each
 * other.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { after, test } from 'node:test';
import { orderArchivePath } from '../../../src/base/files/data-files.ts';
import { FIRST_ACCOUNT } from '../../../src/base/ids.ts';
import { waitForArchive } from '../../../src/cli/commands/orders/archive.ts';
import type { BucketSettings } from '../../../src/platform/bucket/settings.ts';
import { startSite } from '../../backup/site.ts';
import { awaitRotation } from '../../seal-rotation/commands.ts';
import { succeeded } from '../../support/any-service.ts';
import { bucketFlags, searchBucket, startLockholmStore } from '../../support/buckets.ts';
import { lockholm } from '../../support/command-line.ts';
import { establishCustodians, runApproved } from '../../support/custodians.ts';
import { startFaultyProxy } from '../../support/faulty-proxy.ts';
import { waitFor } from '../../support/polling.ts';
import { requirePrograms } from '../../support/programs.ts';

await requirePrograms('age', 'tar');
const store = await startLockholmStore();
const proxy = await startFaultyProxy(store.endpoint);
proxy.choose = () => undefined;
const repository = store.newPrefix();
const first = store.newPrefix();
const objectsIn = (place: BucketSettings) => [
  ...['--objects', place.url],
  ...bucketFlags('objects', { ...place, endpoint: proxy.endpoint }),
];
const site = await startSite(objectsIn(first), repository);
after(async () => {
  await site[Symbol.asyncDispose]();
  await Promise.all([proxy.stop(), store.stop()]);
});
const { path, kms, s3 } = site;
const objects = { joined: 'part', large: 'plain secret'.repeat(200_000), small: 'plain secret' };

async function assertReadable(): Promise<void> {
  for (const [name, body] of Object.entries(objects))
    assert.ok((await s3('GET', `/files/${name}`)).text === body, name);
}

async function run(...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await lockholm(args);
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

const isDisputed = async () =>
  (await lockholm(['status', '--data', site.server().data])).stdout.includes('ObjectBucketDisputed');

test('objects are readable after `rekey` and `storage erase`, without their earlier key', async () => {
  const newKey = async (): Promise<string> => (await kms('CreateKey')).KeyMetadata.Arn;
  const earlier = await newKey();
  const later = await newKey();
  const headers = {
    'x-amz-server-side-encryption': 'aws:kms',
    'x-amz-server-side-encryption-aws-kms-key-id': earlier,
  };
  for (const name of ['large', 'small'] as const)
    succeeded(await s3('PUT', `/files/${name}`, { body: objects[name], headers }));
  await site.putMultipart('/files/joined');
  assert.match(
    await run('key', 'rekey', 's3://files', '--key', later, '--data', path('data')),
    /^Versions re-encrypted: 3\./,
  );
  await run('admin', 'storage', 'erase', '--data', path('data'));
  await kms('DisableKey', { KeyId: earlier });
  await assertReadable();
});

test('after a rotation of the seal and a restart, the server still owns its prefix', async () => {
  await site.operator('RotateSeal');
  await awaitRotation(path('data'), 2);
  await site.use('data');
  await site.saved();
  await assertReadable();
  assert.equal(await isDisputed(), false);
});

test('the new seal restores all objects from one bucket to another, and neither has plaintext', async () => {
  await site.saved();
  await site.operator('PruneBackup');
  await site.lose();
  const second = store.newPrefix();
  const from = [repository.url, ...bucketFlags('backup', repository), '--seal', path('seal')];
  await run('backup', 'restore', ...from, '--data', path('new'), ...objectsIn(second));
  await site.use('new', 'repo', { args: objectsIn(second) });
  await site.operator('PromoteServer', { UpToDate: true });
  await assertReadable();
  assert.equal(await isDisputed(), false);
  for (const place of [repository, first, second])
    assert.deepEqual(await searchBucket(store, place, ['plain secret', 'files/large']), []);
});

test('a legal order waits for the end of an outage, and then has all content', async () => {
  const { data } = site.server();
  await establishCustodians(data);
  execFileSync('age-keygen', ['-o', path('court')], { stdio: 'ignore' });
  const Recipient = execFileSync('age-keygen', ['-y', path('court')])
    .toString()
    .trim();
  const { OrderId } = await site.operator<{ OrderId: string }>('OpenOrder', {
    AccountId: FIRST_ACCOUNT,
    Authority: 'Example Court',
    Jurisdiction: 'US',
    Basis: 'a warrant',
    DocumentHash: '0'.repeat(64),
    Recipient,
    Scope: ['s3://files'],
  });
  // One more failure than the client of the bucket retries.
  let failures = 9;
  proxy.choose = ({ url }) => (url?.includes('/content/') && failures-- > 0 ? 'fail' : undefined);
  await runApproved(data, 'ProduceOrder', { OrderId });
  await waitFor('an attempt after the failures', async () => failures < 0);
  await waitForArchive(data, OrderId);
  execFileSync('age', ['--decrypt', '-i', path('court'), '-o', path('tar'), orderArchivePath(data, OrderId)]);
  const content = execFileSync('tar', ['-xOf', path('tar'), 'content'], { maxBuffer: Infinity });
  assert.ok(content.toString() === Object.values(objects).join(''));
});

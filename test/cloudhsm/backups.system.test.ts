/** Scheduled work on backups: daily ones, expiry and destruction, with their journal entries. */
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { DAY_MS } from '../../src/base/clock.ts';
import { MIB } from '../../src/base/lru-cache.ts';
import { type BackupRecord, hsmBackupTable, putBackup } from '../../src/cloudhsm/model/backup.ts';
import { HostLink } from '../../src/keys/hsm-host/host-link.ts';
import { EntrySums, entriesOf } from '../../src/platform/database/charges.ts';
import { jobTable } from '../../src/platform/jobs/job-record.ts';
import { activeCluster, PLACE, startCloudHsm, type TestCloudHsm } from '../support/cloudhsm-parts.ts';
import { type CustomerCa, makeCustomerCa } from '../support/customer-ca.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { waitFor } from '../support/polling.ts';

await fileNeedsOneServer('runs the service and its HSM host in this process');
let hsm: TestCloudHsm;
let ca: CustomerCa;

before(async () => {
  hsm = await startCloudHsm();
  ca = makeCustomerCa();
});
after(async () => {
  await hsm.stop();
});

const backups = async (...states: readonly string[]): Promise<readonly string[]> => {
  const found = (await hsm.call('DescribeBackups', { Filters: { states } })).Backups;
  return found.map(({ BackupId }: { BackupId: string }) => BackupId);
};
const files = () => readdirSync(join(hsm.data, 'hsm-backups')).sort();
/** Runs due jobs until there are no more. */
const settle = async () => {
  for (let i = 0; i < 3; i += 1) await hsm.runJobs();
};
/** Advances the clock by less than a day at a time, so that it is believed. */
async function passDays(days: number): Promise<void> {
  for (let half = 0; half < days * 2; half += 1) {
    hsm.clock.ahead += DAY_MS / 2 + 1;
    await settle();
  }
}

test('activation makes a backup', async () => {
  const retention = { Type: 'DAYS', Value: '7' };
  const input = { BackupRetentionPolicy: retention };
  await activeCluster(hsm, ca, input);
  assert.equal((await backups('CREATE_IN_PROGRESS')).length, 1);
  await settle();
  assert.equal((await backups('READY')).length, 1);
});

test('backups are made daily, and old ones are deleted with their files, except the newest', async () => {
  const [first = ''] = await backups('READY');
  await passDays(3);
  assert.equal((await backups('READY')).length, 4);
  await hsm.call('ModifyBackupAttributes', { BackupId: first, NeverExpires: true });
  await passDays(8);
  const kept = await backups('READY');
  assert.ok(kept.includes(first));
  assert.equal(kept.length, 8);
  assert.deepEqual(files(), [...kept].sort());
  assert.equal((await backups('DELETED')).length, 4);
});

test('a deleted backup is destroyed after seven days unless it was restored', async () => {
  const [, restored = '', gone = ''] = await backups('READY');
  for (const BackupId of [restored, gone]) await hsm.call('DeleteBackup', { BackupId });
  const findTimer = async () =>
    (await hsm.parts.rows.scan(jobTable, 'hsm-destroy-backup/', { limit: 100 })).find(
      ({ value }) => value.id === restored,
    );
  const timer = (await findTimer()) ?? assert.fail();
  await hsm.call('RestoreBackup', { BackupId: restored });
  assert.equal(await findTimer(), undefined);
  // The job checks the row itself, so even a timer that has remained does no harm.
  await hsm.parts.rows.commit(jobTable.insert(timer.id, timer.value));
  await hsm.call('ModifyBackupAttributes', { BackupId: restored, NeverExpires: true });
  await passDays(6);
  assert.ok((await backups('PENDING_DELETION')).includes(gone));
  await passDays(1.5);
  assert.ok((await backups('DELETED')).includes(gone));
  assert.ok((await backups('READY')).includes(restored));
  assert.equal(files().includes(gone), false);
  await assert.rejects(hsm.call('RestoreBackup', { BackupId: gone }), {
    code: 'CloudHsmResourceNotFoundException',
  });
});

test('a backup whose erasure has begun cannot be restored, and is destroyed later', async () => {
  const [, BackupId = ''] = await backups('READY');
  await hsm.call('DeleteBackup', { BackupId });
  // The host cannot unlink a folder.
  const file = join(hsm.data, 'hsm-backups', BackupId);
  rmSync(file);
  mkdirSync(join(file, 'obstacle'), { recursive: true });
  await passDays(7.5);
  await assert.rejects(hsm.call('RestoreBackup', { BackupId }), /already being destroyed/);
  rmSync(file, { recursive: true });
  await passDays(0.5);
  assert.ok((await backups('DELETED')).includes(BackupId));
});

test('an expiry that was interrupted is completed, and backups of the server no longer need the file', async () => {
  const ready = await backups('READY');
  const file = (id: string) => join(hsm.data, 'hsm-backups', id);
  for (const id of ready) {
    renameSync(file(id), `${file(id)}.away`);
    mkdirSync(join(file(id), 'obstacle'), { recursive: true });
  }
  await passDays(2);
  const [BackupId = ''] = await backups('PENDING_DELETION');
  await assert.rejects(hsm.call('RestoreBackup', { BackupId }), /already being destroyed/);
  const record = { state: 'PENDING_DELETION', content: {}, isErasing: true } as BackupRecord;
  assert.deepEqual(hsmBackupTable.files !== 'none' && hsmBackupTable.files.of(record), []);
  for (const id of ready) {
    rmSync(file(id), { recursive: true });
    renameSync(`${file(id)}.away`, file(id));
  }
  await passDays(1);
  assert.ok((await backups('DELETED')).includes(BackupId));
});

test('at the storage limit, the HSM is rate limited, and a backup of 3 MiB is made every third day', async (t) => {
  const { ledger, host, rows } = hsm.parts;
  const [{ ClusterId, Hsms }] = (await hsm.call('DescribeClusters')).Clusters;
  assert.ok((host.status(Hsms[0].HsmId)?.fileBytes ?? 0) > 0);
  const newest = async () =>
    (await hsm.parts.backups.ofCluster(PLACE, ClusterId)).find(({ value }) => value.state === 'READY') ??
    assert.fail();
  const large = await newest();
  await rows.commit(
    putBackup(large, { content: { ...(large.value.content ?? assert.fail()), size: 3 * MIB } }),
  );
  const toHsm = t.mock.method(HostLink.prototype, 'call');
  t.mock.method(ledger, 'storageLimit', async () => ({ bytes: MIB, isReached: true }));
  hsm.parts.reconcile(`${PLACE.account}/${PLACE.region}/${ClusterId}`);
  await waitFor('the ration', async () =>
    toHsm.mock.calls.find((call) => JSON.stringify(call.arguments) === '["setDiskLow",{"isLow":true}]'),
  );
  await passDays(2);
  assert.equal((await newest()).id, large.id);
  await passDays(2);
  assert.notEqual((await newest()).id, large.id);
});

test('a copy of a backup is charged before its file is made', async (t) => {
  const [BackupId = ''] = await backups('READY');
  const { size } = (await hsm.parts.backups.get(PLACE, BackupId))?.value.content ?? assert.fail();
  const commit = t.mock.method(hsm.parts.rows, 'commit');
  await hsm.call('CopyBackupToRegion', { BackupId, DestinationRegion: 'eu-west-1' });
  const { entries } = new EntrySums(commit.mock.calls.flatMap((call) => entriesOf(call.arguments[0])));
  assert.equal(entries.find(({ table }) => table === hsmBackupTable.name)?.contentBytes, size);
});

test('a clock that jumps ahead destroys nothing', async () => {
  const before = files();
  hsm.clock.ahead += 400 * DAY_MS;
  const runner = await hsm.runJobs();
  assert.equal(runner.status().clock === 'trusted', false);
  assert.ok(before.every((file) => files().includes(file)));
});

test('the journal has the requests and the service events that follow', async () => {
  const names = await hsm.events();
  const order = [
    'CreateCluster',
    'CreateHsm',
    'InitializeCluster',
    'ActivateCluster',
    'CreateBackup',
    'DeleteBackup',
  ];
  const places = order.map((name) => names.indexOf(name));
  assert.deepEqual(
    places,
    places.toSorted((a, b) => a - b),
  );
  assert.ok(places.every((place) => place >= 0));
});

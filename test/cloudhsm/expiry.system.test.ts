/**
 * A backup expires with its retention, unless it may be the last copy of a KMS key. The tests run in order.
 */
import assert from 'node:assert/strict';
import { readdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { DAY_MS } from '../../src/base/clock.ts';
import { newKeyId } from '../../src/base/ids.ts';
import type { ClusterImage } from '../../src/cloudhsm/images/image.ts';
import { backUpNow } from '../../src/cloudhsm/lifecycle/back-up-now.ts';
import { expireBackups } from '../../src/cloudhsm/lifecycle/backup-jobs.ts';
import { hsmLimitTable } from '../../src/cloudhsm/model/cluster-lookup.ts';
import { deleteHsm } from '../../src/cloudhsm/operations/delete-hsm.ts';
import { getHsmImage } from '../../src/cloudhsm/operations/machines/get-hsm-image.ts';
import { ClusterImages } from '../../src/cloudhsm/operator/cluster-images.ts';
import { HsmError } from '../../src/keys/hsm/protocol/errors.ts';
import { userRoles } from '../../src/keys/hsm/protocol/values.ts';
import { newCall } from '../support/calls.ts';
import { ADMIN } from '../support/cloudhsm.ts';
import { activeCluster, PLACE, startCloudHsm } from '../support/cloudhsm-parts.ts';
import { makeCustomerCa } from '../support/customer-ca.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { waitFor } from '../support/polling.ts';
import { damageRow, overwriteRow } from '../support/rows.ts';

await fileNeedsOneServer('runs the service and its HSM host in this process');
const hsm = await startCloudHsm();
after(() => hsm.stop());
const { parts } = hsm;
const { id, connect } = await activeCluster(hsm, makeCustomerCa(), {
  BackupRetentionPolicy: { Type: 'DAYS', Value: '7' },
});
const prefix = `${PLACE.account}/${PLACE.region}`;
const pointStoreTo = (clusterId: string) =>
  overwriteRow(hsm.rows, 'key-store', `${prefix}/cks-1`, { ...PLACE, id: 'cks-1', clusterId });
await pointStoreTo(id);

await hsm.runJobs();

const user = { user: 'alice', password: 'a-password-of-alice' };
async function connectAs(credentials: typeof user) {
  const connection = await connect();
  await connection.call('login', { ...credentials, alone: false });
  return connection;
}
const admin = await connectAs(ADMIN);
await admin.call('createUser', { ...user, role: userRoles.indexOf('crypto-user') });
admin.close();

const files = () => readdirSync(join(hsm.data, 'hsm-backups'));
const lists = () => parts.rows.scan(hsmLimitTable, `${PLACE.account}/keys/`, { limit: 100 });

/** Advances the clock by less than a day at a time, so that it is believed. */
async function passDays(days: number): Promise<void> {
  for (let half = 0; half < days * 2; half++) {
    hsm.clock.ahead += DAY_MS / 2 + 1;
    for (let round = 0; round < 3; round++) await hsm.runJobs();
  }
}

async function backupsWith(handle: string): Promise<number> {
  const ready = (await parts.backups.intactOf({ ...PLACE, id })).filter(({ state }) => state === 'READY');
  const found = await Promise.all(ready.map((backup) => parts.lists.read(backup, backup.content)));
  return found.filter((list) => list?.handles.has(handle)).length;
}

/** Creates a key in the HSM, and the row of its KMS key. `lose` removes the key from the HSM. */
async function createKey() {
  const alice = await connectAs(user);
  const { handle } = (await alice.call('generateKey', { label: 'k', usage: 0, extractable: false })).key;
  const keyId = newKeyId(false);
  const store = (await parts.keyStores.require(PLACE, 'cks-1')).value;
  const setState = (state: string) =>
    overwriteRow(hsm.rows, 'key', `${prefix}/${keyId}`, {
      id: keyId,
      state,
      inStore: { id: 'cks-1', handle },
    });
  parts.keyStores.keys.add(store, keyId);
  await setState('Enabled');
  async function lose(): Promise<void> {
    await alice.call('deleteKey', { handle });
    alice.close();
  }
  return { keyId, handle, setState, lose };
}

test('a key that the HSMs have lost stays in the backups until it is given up, and then leaves them', async () => {
  const { handle, setState, lose } = await createKey();
  await passDays(2);
  await lose();
  await passDays(9);
  assert.equal(await backupsWith(handle), 2);
  assert.equal((await lists()).length, 2, 'each distinct list is stored once');

  await setState('PendingDeletion');
  await passDays(1);
  assert.equal(await backupsWith(handle), 0);
  assert.equal((await lists()).length, 1);
});

const clusterImages = new ClusterImages(parts, hsm.data);
const takeImages = (known: readonly ClusterImage[]) =>
  clusterImages.take(known, { renew: false, isOnDemand: false, save: async (image) => image });

test('an image that the HSMs may not replace is marked as kept, for the custody report', async () => {
  const { setState, lose } = await createKey();
  const { images: made } = await takeImages([]);
  assert.deepEqual((await takeImages(made)).images, made);
  await lose();
  const { images, stale } = await takeImages(made);
  await setState('PendingDeletion');
  assert.match(stale[0]?.problem ?? '', /lack KMS keys/);
  assert.deepEqual(images, [{ ...made[0], isKept: true }]);
});

async function readReport() {
  const stored = await parts.clusters.get(PLACE, id);
  const bound = getHsmImage.bind({ rows: hsm.rows, cloudHsm: parts }, '');
  return bound.run({ ClusterId: id }, newCall(), () => stored);
}

test('a damaged row keeps an image, and is not reported as a loss of the HSMs', async () => {
  const { keyId, lose } = await createKey();
  const { images: made } = await takeImages([]);
  await lose();
  await damageRow(hsm, 'key', `${prefix}/${keyId}`);
  const { images, stale } = await takeImages(made);
  const report = await readReport();
  const related = { ...(await parts.clusters.get(PLACE, id))?.value, id: 'cluster-22222222222' };
  await overwriteRow(hsm.rows, 'hsm-cluster', `${prefix}/${related.id}`, {
    ...related,
    state: 'DELETED',
    hsms: [],
  });
  await pointStoreTo(related.id);
  const afterMove = await takeImages(made);
  await pointStoreTo(id);
  const { table, id: row, version } = (await hsm.store.get('key', `${prefix}/${keyId}`)) ?? assert.fail();
  await hsm.store.commit({ delete: [{ table, id: row, version }] });
  assert.equal(images[0]?.backupId, made[0]?.backupId);
  assert.match(stale[0]?.problem ?? '', /damaged/);
  assert.partialDeepStrictEqual(report, { IsPartial: true });
  assert.equal(afterMove.images[0]?.backupId, made[0]?.backupId, 'also if the store uses a related cluster');
});

/** Puts a new image into a repository that cannot be read, until the test ends. */
async function addUnreadableImage(t: TestContext): Promise<ClusterImage> {
  const [image = assert.fail()] = (await takeImages([])).images;
  parts.images.repository = {
    images: [{ ...image, copy: 'copy' }],
    refusesInOutage: true,
    isFailing: true,
    isOnDataDisk: false,
    read: async () => undefined,
    probe: async () => false,
    wake: () => undefined,
  };
  t.after(() => {
    parts.images.repository = undefined;
  });
  return image;
}

const readCluster = async () => (await parts.clusters.get(PLACE, id)) ?? assert.fail();

/** Makes a backup whose file is missing until the test ends, and returns its id. */
async function addBackupWithoutFile(t: TestContext): Promise<string> {
  const before = files();
  await backUpNow((await readCluster()).value, parts);
  const backupId = files().find((name) => !before.includes(name)) ?? assert.fail();
  const [file, moved] = [join(hsm.data, 'hsm-backups', backupId), join(hsm.data, backupId)];
  renameSync(file, moved);
  t.after(() => renameSync(moved, file));
  return backupId;
}

test('a restore names a newer backup that cannot be read and has further keys', async (t) => {
  const { keyId, setState } = await createKey();
  await setState('PendingDeletion');
  const image = await addUnreadableImage(t);
  const report = await readReport();
  assert.partialDeepStrictEqual(report, { Image: { MissingKeys: 0 }, UnreadBackupId: image.backupId });
  assert.partialDeepStrictEqual(report, { PendingDeletion: { KeyIds: [keyId], NewerKeyIds: [keyId] } });
});

test('a restore names the best of several backups that cannot be read', async (t) => {
  await backUpNow((await readCluster()).value, parts);
  await addUnreadableImage(t);
  await (await createKey()).setState('PendingDeletion');
  const backupId = await addBackupWithoutFile(t);
  assert.partialDeepStrictEqual(await readReport(), { UnreadBackupId: backupId });
});

test('the last HSM is not deleted while it is locked, even if its host has recorded a backup', async (t) => {
  await (await createKey()).setState('PendingDeletion');
  await addBackupWithoutFile(t);
  const [last = assert.fail()] = (await readCluster()).value.hsms;
  t.mock.method(parts.host, 'state', () => 'locked');
  await assert.rejects(hsm.call('DeleteHsm', { ClusterId: id, HsmId: last.id }), /Unlock it first/);
});

/** Makes the HSMs fail to list their keys. */
function failKeyLists(t: TestContext): void {
  const call = parts.host.call.bind(parts.host);
  t.mock.method(parts.host, 'call', (...given: Parameters<typeof call>) =>
    given[0] === 'listKeys' ? Promise.reject(new HsmError('unavailable', 'no answer')) : call(...given),
  );
}

test('an HSM that cannot be backed up is not deleted while the other HSMs are not checked', async (t) => {
  const { setState } = await createKey();
  t.after(() => setState('PendingDeletion'));
  failKeyLists(t);
  const stored = await readCluster();
  const [serving = assert.fail()] = stored.value.hsms;
  const stopped = { ...serving, id: 'hsm-22222222222' };
  const cluster = { ...stored, value: { ...stored.value, hsms: [serving, stopped] } };
  const bound = deleteHsm.bind(parts, '');
  const run = async () => bound.run({ ClusterId: id, HsmId: stopped.id }, newCall(), () => cluster);
  await assert.rejects(run, /cannot be backed up/);
});

test('no backup expires while the HSMs are not checked and the newest list is damaged', async (t) => {
  const { handle, setState, lose } = await createKey();
  t.after(() => setState('PendingDeletion'));
  await passDays(1);
  await lose();
  await passDays(1);
  const [newest] = await parts.backups.ofCluster(PLACE, id);
  const list = `${PLACE.account}/keys/${id}/${newest?.value.content?.keyList}`;
  const intact = (await hsm.store.get(hsmLimitTable.name, list)) ?? assert.fail();
  await damageRow(hsm, hsmLimitTable.name, list);
  t.after(() =>
    hsm.store.commit({ delete: [{ table: intact.table, id: list, version: intact.version + 1 }] }),
  );
  failKeyLists(t);
  await expireBackups({ ...PLACE, clusterId: id }, hsm.clock.now() + 8 * DAY_MS, parts);
  assert.equal(await backupsWith(handle), 1);
});

test('no backup expires while an HSM is reverted', async (t) => {
  await passDays(2);
  const kept = files();
  const expire = () => expireBackups({ ...PLACE, clusterId: id }, hsm.clock.now() + 8 * DAY_MS, parts);
  const reverted = new Map([['hsm-22222222222', 0]]);
  const { mock } = t.mock.method(parts.reverts, 'find', async () => ({ reverted, isSuspected: false }));
  await expire();
  assert.deepEqual(files(), kept);
  mock.restore();
  await expire();
  assert.ok(files().length < kept.length);
});

test('no backup of a cluster without HSMs expires, until the cluster is deleted', async () => {
  const [{ HsmId }] = (await hsm.call('DescribeClusters')).Clusters[0].Hsms;
  await hsm.call('DeleteHsm', { ClusterId: id, HsmId });
  await waitFor('the deletion', async () => {
    await hsm.runJobs();
    return (await parts.clusters.get(PLACE, id))?.value.hsms.length === 0;
  });
  const kept = files();
  await passDays(9);
  assert.deepEqual(files(), kept);

  await hsm.call('DeleteCluster', { ClusterId: id });
  await passDays(2);
  assert.equal(files().length, 1);
});

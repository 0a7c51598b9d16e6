/** A cluster after one of its HSMs was removed or erased. */
import assert from 'node:assert/strict';
import { renameSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { findRepairs } from '../../src/audit-tree/rebuild-indexes.ts';
import { clusterRowId, clusterTable, hsmsByAddress } from '../../src/cloudhsm/model/cluster.ts';
import { ClusterImages } from '../../src/cloudhsm/operator/cluster-images.ts';
import { HsmConnection } from '../../src/keys/hsm/client/connection.ts';
import { settingTable } from '../../src/platform/database/table.ts';
import { ADMIN, HSM_PORT, ZONES } from '../support/cloudhsm.ts';
import { activeCluster, PLACE, startCloudHsm, type TestCloudHsm } from '../support/cloudhsm-parts.ts';
import { type CustomerCa, makeCustomerCa } from '../support/customer-ca.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { waitFor } from '../support/polling.ts';
import { damageRow } from '../support/rows.ts';

await fileNeedsOneServer('runs the service and its HSM host in this process');
let hsm: TestCloudHsm;
let ca: CustomerCa;
let id = '';
before(async () => {
  hsm = await startCloudHsm();
  ca = makeCustomerCa();
  ({ id } = await activeCluster(hsm, ca, { TagList: [{ Key: 'lockholm:mode', Value: 'automatic' }] }));
  // Its first backup.
  await hsm.runJobs();
});
after(async () => {
  await hsm.stop();
});

const cluster = async () =>
  (await hsm.call('DescribeClusters', { Filters: { clusterIds: [id] } })).Clusters[0];
const create = async (): Promise<string> =>
  (await hsm.call('CreateHsm', { ClusterId: id, AvailabilityZone: ZONES[1] })).Hsm.HsmId;
const serves = (hsmId: string) =>
  waitFor('the HSM', async () => {
    const hsms: { HsmId: string; State: string }[] = (await cluster()).Hsms;
    return hsms.some((each) => each.HsmId === hsmId && each.State === 'ACTIVE') || undefined;
  });

test('the other HSMs are healthy after one is deleted, despite concurrent status requests', async (t) => {
  const first = (await cluster()).Hsms[0].HsmId;
  const second = await create();
  await serves(second);
  await hsm.runJobs();
  const { host } = hsm.parts;
  const call = host.call.bind(host);
  t.mock.method(host, 'call', ((name, request) => {
    const answer = call(name, request);
    if (name === 'run') for (let i = 0; i < 3; i++) void call('describe', { hsmId: first });
    return answer;
  }) as typeof call);
  await hsm.call('DeleteHsm', { ClusterId: id, HsmId: second });
  await hsm.runJobs();
  await waitFor('the removal', async () => host.status(first)?.members.length === 1 || undefined);
  const { State, Hsms } = await cluster();
  assert.deepEqual(
    [State, Hsms.length, Hsms[0].State, Hsms[0].StateMessage],
    ['ACTIVE', 1, 'ACTIVE', undefined],
  );
  assert.equal((await findRepairs(hsm.parts.rows, hsmsByAddress)).size, 0);
});

test('a host problem is cleared once its cause is gone', async (t) => {
  await hsm.call('DeleteHsm', { ClusterId: id, HsmId: (await cluster()).Hsms[0].HsmId });
  await hsm.runJobs();
  const { Backups } = await hsm.call('DescribeBackups', { SortAscending: false });
  const file = join(hsm.data, 'hsm-backups', Backups[0].BackupId);
  // The file disappears after CreateHsm has chosen the backup, and before the HSM starts.
  const { reconcile } = hsm.parts;
  const removeFile = (row: string) => {
    renameSync(file, `${file}-away`);
    reconcile(row);
  };
  t.mock.method(hsm.parts, 'reconcile', removeFile, { times: 1 });
  const restored = await create();
  await waitFor(
    'the trouble',
    async () => (await cluster()).Hsms[0].StateMessage?.includes('cannot be read') || undefined,
  );
  renameSync(`${file}-away`, file);
  await hsm.parts.host.call('describe', { hsmId: restored });
  await serves(restored);
  assert.equal((await cluster()).Hsms[0].StateMessage, undefined);
});

test('a cluster whose row was damaged during a restore gets new HSMs from its backup after the repair', async () => {
  const { parts, store, rows, data } = hsm;
  await hsm.runJobs();
  const [{ HsmId: former }] = (await cluster()).Hsms;
  const row = clusterRowId(PLACE, id);
  const intact = (await store.get(clusterTable.name, row)) ?? assert.fail();
  await damageRow(hsm, clusterTable.name, row);
  await rows.commit((await new ClusterImages(parts, data).restore([], false)).change);
  // A restore ends all HSMs, and so frees their addresses.
  await parts.host.call('remove', { hsmId: former });
  await store.commit({ repairs: [{ table: intact.table, id: row, foundMac: intact.mac, row: intact }] });
  rows.clearCache();
  parts.reconcile(row);
  await serves(
    await waitFor('a new HSM', async () => {
      const [{ HsmId }] = (await cluster()).Hsms;
      return HsmId === former ? undefined : HsmId;
    }),
  );
  assert.equal(await rows.count(settingTable, 'restore-hsms/'), 0);
});

test('after all HSMs were erased, a new one is restored from the newest backup', async () => {
  const [{ HsmId, EniIp }] = (await cluster()).Hsms;
  await hsm.runJobs();
  const trust = { anchor: ca.certificate, clusterId: id, allowLocked: false };
  const admin = await HsmConnection.connect({ address: { host: EniIp, port: HSM_PORT }, trust });
  await admin.call('login', { ...ADMIN, alone: false });
  await admin.call('zeroize', { hsmId: HsmId });
  await waitFor('the end', async () => hsm.parts.host.state(HsmId) === 'zeroized' || undefined);
  admin.close();
  const restored = await create();
  await serves(restored);
  assert.deepEqual(hsm.parts.host.status(restored)?.members, [restored]);
});

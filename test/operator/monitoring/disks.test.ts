/** Every disk that a server writes to is measured, and is reported before it is full. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import fs from 'node:fs/promises';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { backupReserveOf } from '../../../src/backup/repository/reserve-size.ts';
import { DiskGauge } from '../../../src/base/files/disk-gauge.ts';
import { operationChecks } from '../../../src/cli/doctor/checks/operation.ts';
import type { DoctorContext } from '../../../src/cli/doctor/examine.ts';
import { HostClient } from '../../../src/keys/hsm-host/client.ts';
import { Host } from '../../../src/keys/hsm-host/host.ts';
import { VolumeClient } from '../../../src/keys/volume-host/client.ts';
import { openVolumeHost } from '../../../src/keys/volume-host/host.ts';
import { describeLowDisks, diskGauges } from '../../../src/operator/monitoring/disks.ts';
import { loadSettings } from '../../../src/settings/settings.ts';
import { temporaryFolder } from '../../platform/audit/sample.ts';
import { replaceBuiltin } from '../../support/replace-builtin.ts';

const MIB = 1024 ** 2;
const ignore = () => undefined;
const noHosts = { hsmHost: { remote: [] }, volumeHost: new VolumeClient(ignore) };

async function measure(cwd: string, hosts: Omit<Parameters<typeof diskGauges>[0], 'live'>) {
  const flags = { seal: 'keys/seal', backup: 'repo', onDemandBackups: 'on-demand' };
  const gauges = diskGauges({ live: { current: loadSettings({ flags, env: {}, cwd }) }, ...hosts });
  return (await Promise.all(gauges.map((gauge) => gauge.refresh(60_000)))).flat();
}

/** Returns the client's end of a connection. */
async function connectTo(t: TestContext, serve: Host['attach']) {
  const server = createServer(serve).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1');
  t.after(() => {
    socket.destroy();
    server.close();
  });
  return socket;
}

test('each folder is reported if its own disk is nearly full', async (t) => {
  const cwd = await temporaryFolder(t);
  let low = '';
  const statfs = async (path: string) => ({
    bsize: MIB,
    blocks: 80,
    bavail: path === low ? 3 : 80,
    files: 0,
  });
  using _disk = replaceBuiltin(fs, 'statfs', statfs);
  for (const [id, folder] of Object.entries({
    database: 'data',
    journal: 'data/journal',
    volumes: 'data/volumes',
    'hsm-backups': 'data/hsm-backups',
    seal: 'keys',
    backup: 'repo',
    'on-demand-backups': 'on-demand',
  })) {
    low = join(cwd, folder);
    assert.equal(describeLowDisks(await measure(cwd, noHosts)), `${id} has 3 MiB free`);
  }
});

test('a small backup disk is reported before content stops at its reserve of a third', () => {
  const disks = ['backup', 'seal'].map((id) => ({ id, bytes: 30 * MIB, total: 80 * MIB }));
  assert.equal(describeLowDisks(disks), 'backup has 30 MiB free');
});

test('a backup disk of any size is reported well before content stops', () => {
  for (let total = 16 * MIB; total < 2 ** 50; total *= 1.5)
    assert.ok(describeLowDisks([{ id: 'backup', bytes: 1.4 * backupReserveOf(total), total }]), `${total}`);
});

test('`doctor` names a disk that is low, also if no server runs', async (t) => {
  const cwd = await temporaryFolder(t);
  const settings = loadSettings({ flags: { backup: 'repo' }, env: {}, cwd });
  const statfs = async (path: string) => ({
    bsize: MIB,
    blocks: 80,
    bavail: path === settings.backup ? 3 : 80,
  });
  using _disk = replaceBuiltin(fs, 'statfs', statfs);
  assert.match(
    JSON.stringify(await operationChecks.disks({ settings } as DoctorContext)),
    /"problem".*backup has 3 MiB free.*df -h \S+repo"/,
  );
});

test('the other disks are still measured if the temporary folder is gone', async (t) => {
  const cwd = await temporaryFolder(t);
  mkdirSync(join(cwd, 'data'));
  t.mock.property(process, 'env', { ...process.env, TMPDIR: join(cwd, 'gone') });
  assert.deepEqual(
    (await measure(cwd, noHosts)).map(({ id }) => id),
    ['database'],
  );
});

test('a disk that hangs is asked only once, and delays no caller for long', async (t) => {
  const keepAlive = setInterval(ignore, 1000);
  t.after(() => clearInterval(keepAlive));
  const hang = t.mock.fn(() => new Promise<never>(ignore));
  const gauge = new DiskGauge(hang);
  assert.deepEqual([await gauge.refresh(), await gauge.refresh(), hang.mock.callCount()], [[], [], 1]);
});

test('the operator’s hosts report their disks, but not those of tenants', async (t) => {
  const data = await temporaryFolder(t);
  mkdirSync(join(data, 'images'));
  const backupTarget = { kind: 'folder', folder: join(data, 'images') } as const;
  const machine = { id: 'machine', address: '127.0.0.1', backupTarget };
  const host = new Host({ data, machine, log: ignore, requestSecret: ignore });
  async function hsmClient(name: string, options = {}) {
    const client = new HostClient({ requestPair: ignore, machine: name, ...options });
    const attached = Promise.withResolvers<unknown>();
    client.subscribe({ attached: attached.resolve, lost: ignore, status: ignore });
    client.attach(await connectTo(t, (socket) => host.attach(socket)));
    await attached.promise;
    return client;
  }
  const remote = [await hsmClient('own'), await hsmClient('tenant', { added: { id: 'added', port: 1 } })];
  const listen = { host: '127.0.0.1', port: 0 };
  await using volumes = await openVolumeHost({ data, listen, log: ignore, onFatal: ignore });
  const volumeHost = new VolumeClient(ignore, {
    machine: 'far',
    admit: async () => undefined,
    onRefused: ignore,
  });
  volumeHost.attach(await connectTo(t, volumes.serve));
  await volumeHost.call('identify', {});

  const ids = (await measure(data, { hsmHost: { remote }, volumeHost })).map(({ id }) => id);
  assert.deepEqual(
    ids.filter((id) => /\/(?:data|images|volumes)$/.test(id)),
    ['hsm-host/own/data', 'hsm-host/own/images', 'volume-host/far/data', 'volume-host/far/volumes'],
  );
});

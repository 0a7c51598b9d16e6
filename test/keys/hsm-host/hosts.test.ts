/** Several nodes at one host, and several hosts of one server. No HSM runs here. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { makePair } from '../../../src/base/processes/socket-pair.ts';
import type { Term } from '../../../src/base/scheduling/term.ts';
import { trustedAddress } from '../../../src/cli/hsm-client/cluster.ts';
import type { CloudHsm } from '../../../src/cloudhsm/dependencies.ts';
import { destroyBackup, eraseLeftBackups } from '../../../src/cloudhsm/lifecycle/backup-jobs.ts';
import { onceStarted } from '../../../src/cloudhsm/lifecycle/hsm-backups.ts';
import type { BackupTimer } from '../../../src/cloudhsm/model/timers.ts';
import { serverIdentity } from '../../../src/keys/hosts/preshared-key.ts';
import { ServerListener } from '../../../src/keys/hosts/server-listener.ts';
import { connectToHost, peerIdentity, peerKey } from '../../../src/keys/hosts/tls.ts';
import { HostClient, type HostClientOptions } from '../../../src/keys/hsm-host/client.ts';
import { Host } from '../../../src/keys/hsm-host/host.ts';
import { HsmHosts } from '../../../src/keys/hsm-host/hosts.ts';
import type { RowsChange } from '../../../src/platform/database/rows-contract.ts';
import { loadSettings } from '../../../src/settings/settings.ts';

const ACCOUNT = '111111111111';
const OTHER = '222222222222';
const ONE = 'hsm-aaaaaaaaaaa';
const TWO = 'hsm-bbbbbbbbbbb';
const backupId = 'backup-aaaaaaaaaaa';

/** Starts a host that has the file of a backup. */
function startHost(t: TestContext, id = 'm') {
  const data = mkdtempSync(join(tmpdir(), 'lockholm-hosts-'));
  t.after(() => rmSync(data, { recursive: true }));
  const machine = { id, address: '127.0.0.1' };
  const host = new Host({ data, machine, log: () => undefined, requestSecret: () => undefined });
  t.after(() => host.stop());
  const file = join(data, 'hsm-backups', backupId);
  writeFileSync(file, '');
  const connect = async (options: Partial<HostClientOptions> = {}): Promise<HostClient> => {
    const client = new HostClient({ requestPair: () => undefined, machine: id, ...options });
    t.after(() => client.close());
    const [near, far] = await makePair();
    host.attach(near);
    await new Promise<void>((attached) => {
      client.subscribe({ attached: () => attached(), lost: () => undefined, status: () => undefined });
      client.attach(far);
    });
    return client;
  };
  return { connect, hasFile: () => existsSync(file) };
}

const termOf = (confirm: () => Promise<void> = async () => undefined) => ({ confirm }) as Term;

test('a host refuses every change from a node that has not claimed it', async (t) => {
  const host = startHost(t);
  const node = await host.connect();
  const hsm = { hsmId: ONE };
  const ids = {
    clusterId: 'cluster-aaaaaaaaaaa',
    family: 'cluster-aaaaaaaaaaa',
    backupId: '',
    clusterCertificate: '',
  };
  const lists = { members: [], peers: [], removed: [], clientNetworks: [] };
  const run = {
    ...hsm,
    ...ids,
    ...lists,
    address: '',
    port: 1,
    bootstrap: 0,
    made: false,
    mode: 0,
    device: undefined,
  };
  for (const change of [
    () => node.call('run', run),
    () => node.call('initialize', { ...hsm, certificate: '', trustAnchor: '' }),
    () => node.call('remove', hsm),
    () => node.call('backupWithKeys', { ...hsm, backupId, keepsFolder: false }),
    () => node.call('removeBackup', { backupId }),
  ])
    await assert.rejects(change(), { code: 'not-allowed' });
  assert.deepEqual(await node.call('hasBackup', { backupId }), { exists: true });
});

test('a leader that was frozen after it confirmed its term destroys nothing', async (t) => {
  const host = startHost(t);
  const former = await host.connect();
  const next = await host.connect();
  const frozen = Promise.withResolvers<void>();
  const thawed = Promise.withResolvers<void>();
  const term = termOf(() => {
    frozen.resolve();
    return thawed.promise;
  });
  const late = former.callAsLeader(term, 'removeBackup', { backupId });
  await frozen.promise;
  await next.claim(termOf());
  thawed.resolve();
  await assert.rejects(late, /another node of the server leads/);
  assert.ok(host.hasFile());
});

test('a former leader that claims the host again changes nothing, and the leader gets it back', async (t) => {
  const host = startHost(t);
  const former = await host.connect();
  const next = await host.connect();
  const current = termOf();
  await next.claim(current);
  const ended = termOf(() => Promise.reject(new Error('the term has ended')));
  await assert.rejects(former.callAsLeader(ended, 'removeBackup', { backupId }), /the term has ended/);
  assert.ok(host.hasFile());
  await assert.rejects(next.callAsLeader(current, 'removeBackup', { backupId }), { code: 'unavailable' });
  await next.callAsLeader(current, 'removeBackup', { backupId });
  assert.ok(!host.hasFile());
});

test('the file of a deleted backup is erased when its host is back, and stays recorded until then', async (t) => {
  const near = startHost(t, 'near');
  const far = startHost(t, 'far');
  const place = { account: ACCOUNT, region: 'us-east-1' };
  const value = {
    ...place,
    id: backupId,
    state: 'PENDING_DELETION',
    deletion: 0,
    elsewhere: 'near',
    machines: ['near', 'far'],
  };
  let stored = { id: 'row', value };
  let isChangedMeanwhile = true;
  const commit = async ({ put }: RowsChange) => {
    if (isChangedMeanwhile) throw new Error('conflict');
    stored = { ...stored, value: put?.[0]?.value as typeof value };
  };
  const partsWith = (client: HostClient) => {
    const host = new HsmHosts([client]);
    host.lead(termOf());
    const backups = { get: async () => stored, everywhere: () => [stored] };
    const lists = { removeUnused: async () => undefined };
    const images = { newestOf: () => undefined };
    return { host, backups, images, lists, rows: { commit }, events: { commit } } as unknown as CloudHsm;
  };
  const outcome = () => [stored.value.state, stored.value.machines, near.hasFile(), far.hasFile()];
  const parts = partsWith(await near.connect());
  const destroy = () => destroyBackup({ ...place, backupId } as BackupTimer, 1, parts);
  await assert.rejects(destroy(), /conflict/);
  assert.ok(near.hasFile(), 'a RestoreBackup that came first must find the file');
  isChangedMeanwhile = false;
  await destroy();
  assert.deepEqual(outcome(), ['DELETED', ['far'], false, true]);
  await eraseLeftBackups(partsWith(await far.connect()));
  assert.deepEqual(outcome(), ['DELETED', [], false, false]);
});

test('--hsms-on with several machines accepts only those', () => {
  assert.deepEqual(trustedAddress({ HsmId: ONE, EniIp: 'b:7' }, 'a,b'), { host: 'b', port: 7 });
  assert.throws(() => trustedAddress({ HsmId: ONE, EniIp: 'evil:7' }, 'a,b'), /not one of a,b/);
  const behindNat = { HsmId: ONE, EniIp: 'b:7', LocalHost: '127.0.0.2' };
  for (const named of [undefined, 'a,b'])
    assert.deepEqual(trustedAddress(behindNat, named), { host: '127.0.0.2', port: 7 });
  assert.throws(() => trustedAddress(behindNat, 'a,c'), /not one of a,c/);
});

test('a new HSM goes to the host of its zone, and never leaves the hosts reserved for its account', () => {
  const client = (options: Partial<HostClientOptions>) =>
    new HostClient({ requestPair: () => undefined, ...options });
  const local = client({});
  const reserved = client({ machine: 'own', account: ACCOUNT, zones: ['us-east-1a'] });
  const hosts = new HsmHosts([
    local,
    client({ machine: 'any' }),
    client({ machine: 'b', zones: ['us-east-1b'] }),
    reserved,
  ]);
  const chosen = (account: string) =>
    ['us-east-1a', 'us-east-1b'].map((zone) => hosts.forZone(account, zone)?.machine);
  assert.deepEqual(chosen(OTHER), ['any', 'b']);
  assert.equal(hosts.forZone(ACCOUNT, 'us-east-1a'), reserved);
  assert.equal(hosts.forZone(ACCOUNT, 'us-east-1b'), undefined);
  assert.equal(new HsmHosts([local, reserved]).forZone(OTHER, 'us-east-1a'), local);
});

test('a host that states the id of another gets none of its HSMs', async (t) => {
  const honest = await startHost(t).connect();
  const hostile = await startHost(t).connect({ account: OTHER });
  const hosts = new HsmHosts([hostile, honest]);
  assert.equal(hosts.find({ account: ACCOUNT, machine: 'm' }), honest);
  assert.equal(hosts.find({ account: OTHER, machine: 'm' }), undefined);
});

test('the key of a peer opens one pair of HSMs, and is not the key of a server', async (t) => {
  const key = randomBytes(32);
  const accepted: string[] = [];
  const listener = new ServerListener({
    key,
    log: () => undefined,
    requestPair: () => accepted.push('server'),
    connectPeer: async (hsmId, from) => void accepted.push(`${from} to ${hsmId}`),
  });
  t.after(() => listener.close());
  const address = { host: '127.0.0.1', port: await listener.listen({ host: '127.0.0.1', port: 0 }) };
  const psk = peerKey(key, peerIdentity(ONE, TWO));
  for (const identity of [peerIdentity(TWO, ONE), serverIdentity('a'), ''.padEnd(9, 'x')])
    await assert.rejects(
      connectToHost(address, { psk, identity }),
      /it has another key|another server uses its HSMs|ECONNRESET/,
    );
  const socket = await connectToHost(address, { psk, identity: peerIdentity(ONE, TWO) });
  await once(socket.resume(), 'close');
  assert.deepEqual(accepted, [`${TWO} to ${ONE}`]);
});

for (const [hosts, message] of [
  ['[{address: "a:1"}]', /key of a machine must be a path/],
  ['[{address: "a:1", key: k, zone: [us-east-1a]}]', /a machine has no "zone".*zones/],
  [
    '[{address: "a:1", key: k, zones: [us-east-1]}]',
    /zones of a machine must be a list of availability zones/,
  ],
  ['[{address: "a:1", key: k, account: 112345678901}]', /12 digits of an account, in quotes/],
  ['[{address: "a:1", key: k}, {address: "b:1", key: k}]', /two hosts for all other zones/],
  ['[{address: "a:1", key: k}, {address: "a:1", key: k, zones: [us-east-1a]}]', /two hosts at a:1/],
] as const)
  test(`the HSM hosts ${hosts} are refused`, () => {
    const machines = hosts.replaceAll('{', '{kind: hsm-host, ');
    assert.throws(
      () => loadSettings({ flags: {}, env: { LOCKHOLM_MACHINES: machines }, cwd: tmpdir() }),
      message,
    );
  });

test('a call does not wait for a local host that a restored server may not start yet', async () => {
  const host = new HostClient({ requestPair: () => undefined });
  let calls = 0;
  const call = () => {
    if (++calls === 3) return Promise.resolve('started');
    return host.call('checkBackup', { backupId });
  };
  await assert.rejects(onceStarted(host, call as () => Promise<unknown>), { code: 'unavailable' });
  assert.equal(calls, 1);
  host.open('server');
  assert.equal(await onceStarted(host, call as () => Promise<unknown>), 'started');
});

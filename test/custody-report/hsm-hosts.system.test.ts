/** A cluster is only as private as its weakest host, and as the hosts that it was on before. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import type { AccountRegion } from '../../src/base/ids.ts';
import { type ClusterRecord, clusterTable, tenantMachineTable } from '../../src/cloudhsm/index.ts';
import { markHsmsLost } from '../../src/cloudhsm/lifecycle/mark-lost.ts';
import { placeHsm } from '../../src/cloudhsm/machines/placement.ts';
import { clusterTimers } from '../../src/cloudhsm/model/timers.ts';
import { Clusters } from '../../src/custody-report/sources/hsms/clusters.ts';
import type { KnownBackup } from '../../src/custody-report/sources/sources.ts';
import type { HostClient } from '../../src/keys/hsm-host/client.ts';
import { HsmHosts } from '../../src/keys/hsm-host/hosts.ts';
import { keyStoreTable } from '../../src/kms/index.ts';
import { ACCOUNT, REGION, startKms } from '../support/kms.ts';
import { overwriteRow } from '../support/rows.ts';
import { declare, machine, reporterOf } from './collected.ts';

const kms = await startKms();
after(() => kms.stop());

const ID = 'cluster-first222222';
const place = { account: ACCOUNT, region: REGION } as AccountRegion;
const declared = [
  declare('party', { party: 'tenant', kind: 'tenant', owner: 'tenant' }),
  declare('party', { party: 'partner', kind: 'host-provider', owner: 'partner' }),
  declare('root', { party: 'tenant', host: 'own' }),
  declare('root', { party: 'tenant', host: 'own-too' }),
  declare('root', { party: 'partner', host: 'partners' }),
  declare('provider', { party: 'partner', host: 'partners' }),
];
let serverBackups: readonly KnownBackup[] = [];
const hsm = new Clusters({
  rows: kms.rows,
  now: () => 100,
  otherMachine: 'own',
  hsmHosts: ['own-too', 'partners', 'undeclared'].map((host) => ({ host })),
  isOtherHere: () => false,
  stateOf: () => 'active',
  isAutoUnlock: () => false,
  recordExports: async () => true,
  machine: async () => machine,
  serverBackups: async () => serverBackups,
  copied: async () => new Set(),
});

const hsmOn = (id: string) => ({ id: `hsm-on-${id}`, machine: id, state: 'ACTIVE', created: 0 });
const put = (table: 'hsm-cluster' | 'hsm-backup', id: string, value: object) =>
  overwriteRow(kms.rows, table, `${ACCOUNT}/${REGION}/${id}`, {
    ...place,
    id,
    family: ID,
    created: 0,
    retentionDays: 90,
    elsewhere: 'own',
    ...value,
  });
/** Stores a cluster that has an HSM on `own`, and has had one on `other`. */
const putCluster = (other: string, more: object) =>
  put('hsm-cluster', ID, {
    state: 'ACTIVE',
    start: 'manual',
    machines: ['own', other].map((id) => ({ id, names: [id] })),
    hsms: [hsmOn('own')],
    ...more,
  });

async function evaluation() {
  const [subject] = (await reporterOf(kms, { hsm, declared }).about(ID)).subjects;
  const isOther = (party: string) => party === 'partner' || party === 'root';
  return {
    readers: subject?.rows
      .flatMap(({ actor, cells }) => (cells.M.answer === 'alone' ? actor.id : []))
      .filter(isOther),
    thief: subject?.rows.find(({ actor }) => actor.id === 'attacker-with-disk')?.cells.M.answer,
    exposed: [...new Set(subject?.exposed.map(({ party }) => party))].filter(isOther),
  };
}
const holding = async (erased?: number, storeId?: string) =>
  (await hsm.clustersWithMaterial({
    ...place,
    lineage: 'l',
    clusterId: ID,
    storeId,
    made: 0,
    erased,
  })) ?? [];

for (const [other, party] of [
  ['own-too', undefined],
  ['partners', 'partner'],
  ['undeclared', 'root'],
] as const)
  test(`the root user of the second host ${other} counts, also after its HSM is lost or erased`, async () => {
    const parties = party === undefined ? [] : [party];
    await putCluster(other, { hsms: [hsmOn('own'), hsmOn(other)] });
    assert.deepEqual((await evaluation()).readers, parties);
    await putCluster(other, { lost: [hsmOn(other)] });
    assert.deepEqual((await evaluation()).readers, parties);
    await putCluster(other, {});
    assert.deepEqual((await evaluation()).exposed, parties);
  });

test('an abandoned HSM still counts as having the keys, and its exports count as unknown', async () => {
  await putCluster('partners', { hsms: [hsmOn('own'), { ...hsmOn('partners'), address: ':1' }] });
  const stored = (await kms.rows.get(clusterTable, `${ACCOUNT}/${REGION}/${ID}`)) ?? assert.fail();
  const { put: [row] = [] } = markHsmsLost(stored, ({ machine }) => machine === 'partners', 1, {
    timers: clusterTimers,
  });
  await put('hsm-cluster', ID, row?.value ?? assert.fail());
  assert.deepEqual((await evaluation()).readers, ['partner']);
  const [afterErasure] = await holding(5);
  assert.deepEqual(
    afterErasure?.members.map(({ id }) => id),
    ['hsm-on-partners'],
  );
  assert.equal(afterErasure?.mayHaveUnknownExports, true);
  const [subject] = (await reporterOf(kms, { hsm, declared }).about(ID)).subjects;
  assert.match(subject?.notes.join() ?? '', /hsm-on-partners was marked as lost/);
});

test('an image under a recovery key changes no answer, even if the unlock code was saved on the server', async (t) => {
  t.after(() => {
    serverBackups = [];
  });
  const withImage = (target: 'recovery-key' | 'server', since = 0): readonly KnownBackup[] => [
    {
      id: 'repository',
      path: '',
      created: 0,
      completed: undefined,
      deleted: undefined,
      domainKeys: [],
      where: 'machine',
      remoteImages: [{ clusterId: ID, machine: 'own', target, since, hostOpens: false }],
    },
  ];
  const answers = async () => {
    const [subject] = (await reporterOf(kms, { hsm, declared }).about(ID)).subjects;
    return new Map(subject?.rows.map(({ actor, cells }) => [actor.id, cells.M.answer]));
  };
  // With `elsewhere`, the code is no longer on a disk, but the server's staff may have kept a copy.
  for (const secretsOn of [{}, { hsms: 1 }, { server: 1, elsewhere: 2 }]) {
    await putCluster('own-too', { secretsOn, lost: [], hsms: [hsmOn('own')] });
    serverBackups = [];
    const before = await answers();
    serverBackups = withImage('recovery-key');
    assert.deepEqual(await answers(), before);
  }
  const isStored = async () =>
    JSON.stringify(await reporterOf(kms, { hsm, declared }).about(ID)).includes(`${ID} from own`);
  assert.ok(await isStored(), 'the report names the copy');
  assert.equal((await holding(5))[0]?.backups.length, 1, 'an erased key stays in an earlier image');
  serverBackups = withImage('recovery-key', 6);
  assert.deepEqual(
    (await holding(5)).map(({ hasNoCopy }) => hasNoCopy),
    [true],
  );
});

test('an added machine counts as the tenant’s, unless it is the server’s, was removed, or shares its name', async () => {
  const id = 'machine_1';
  const address = '203.0.113.7';
  const judge = async (names: readonly string[], more: readonly object[] = []) => {
    await putCluster(id, { elsewhere: id, machines: [{ id, names, added: 0 }, ...more], hsms: [hsmOn(id)] });
    const { readers, exposed } = await evaluation();
    return [readers, exposed];
  };
  const add = (wasOnServer: boolean, added = 0) =>
    overwriteRow(kms.rows, 'hsm-machine', `${ACCOUNT}/${id}`, { addedBy: 'Eve', added, wasOnServer });
  const operators = [['root'], ['root']];
  assert.deepEqual(await judge([address]), operators);
  await add(false);
  assert.deepEqual(await judge([address]), [[], []]);
  assert.match(
    JSON.stringify(await reporterOf(kms, { hsm }).about(ID)),
    /is the tenant’s, because Eve added it/,
  );
  assert.deepEqual(await judge(['127.0.0.1', address]), operators);
  assert.deepEqual(await judge([address], [{ id: 'machine_2', names: [address] }]), operators);
  await add(false, 1);
  assert.deepEqual(await judge([address]), operators, 'it was added again');
  await add(true);
  assert.deepEqual(await judge([address]), operators);
});

test('the address of a host in the settings is the server’s, and that of an added one is not', () => {
  const isServers = (options: object) =>
    new HsmHosts([{ machine: '203.0.113.9', options } as HostClient]).isServerAddress('203.0.113.9');
  assert.deepEqual([{}, { added: {} }].map(isServers), [true, false]);
});

test('a new HSM keeps the time at which its machine was first added, and conflicts with the machine’s removal', async () => {
  const { rows } = kms;
  const id = 'machine_3';
  const address = '203.0.113.8';
  const client = { machine: address, machineId: id, options: { added: { id } } } as HostClient;
  const placeIn = (cluster: ClusterRecord) =>
    placeHsm(cluster, 'zone', cluster.elsewhere === undefined, { rows, host: new HsmHosts([client]) }, 0);
  const add = (added: number) =>
    overwriteRow(rows, 'hsm-machine', `${ACCOUNT}/${id}`, { host: address, added });
  const removal = async () =>
    tenantMachineTable.delete((await rows.get(tenantMachineTable, `${ACCOUNT}/${id}`)) ?? assert.fail());
  await add(1);
  const first = await placeIn(place as ClusterRecord);
  await rows.commit(await removal());
  await assert.rejects(rows.commit(first.change), { code: 'conflict' });
  await assert.rejects(placeIn(first.placed), /has just been removed/);
  await add(2);
  const second = await placeIn(first.placed);
  const late = await removal();
  assert.deepEqual(second.placed.machines, [{ id, names: [address], added: 1, since: 0 }]);
  await rows.commit(second.change);
  await assert.rejects(rows.commit(late), { code: 'conflict' });
});

test('a key that was deleted after an HSM was lost is still in that HSM', async () => {
  await putCluster('partners', { lost: [{ ...hsmOn('partners'), deleted: 5 }] });
  const hosts = async (erased: number) =>
    (await holding(erased)).flatMap(({ members }) => members.map(({ host }) => host));
  assert.deepEqual([await hosts(4), await hosts(6)], [[], ['partners']]);
});

test('a lost HSM keeps the mode and the password of the key store that it had', async () => {
  const credential = { state: 'discarded', notReached: [], since: 0 };
  const store = { ...place, id: 'cks-1', clusterId: ID, state: 'DISCONNECTED', credential };
  await overwriteRow(kms.rows, keyStoreTable.name, `${ACCOUNT}/${REGION}/cks-1`, store);
  const isDiscarded = async () => (await holding(undefined, 'cks-1'))[0]?.store?.passwordDiscarded;
  const isStolen = async () => (await evaluation()).thief === 'alone';
  await putCluster('own-too', {});
  assert.deepEqual([await isDiscarded(), await isStolen()], [true, false]);
  await putCluster('own-too', { lost: [{ ...hsmOn('own-too'), deleted: 5, deletedIn: 'automatic' }] });
  assert.deepEqual([await isDiscarded(), await isStolen()], [false, true]);
});

test('each file of a backup counts, until its host has erased it', async () => {
  await putCluster('partners', {});
  const hosts = async (state: string, machines: readonly string[]) => {
    await put('hsm-backup', 'backup-1', { clusterId: ID, state, machines, content: { keys: 1 } });
    return (await holding()).flatMap(({ backups }) => backups.map(({ host }) => host));
  };
  assert.deepEqual(await hosts('READY', ['own', 'partners']), ['own', 'partners']);
  assert.deepEqual(await hosts('DELETED', ['partners']), ['partners']);
  assert.deepEqual(await hosts('DELETED', []), []);
});

test('a restored cluster inherits the hosts of a source that is gone', async () => {
  await putCluster('partners', { state: 'DELETED', hsms: [], meteredHours: 1 });
  const machines = [{ id: 'own-too', names: ['own-too'] }];
  await put('hsm-cluster', 'cluster-second22222', {
    state: 'ACTIVE',
    created: 9,
    machines,
    hsms: [hsmOn('own-too')],
  });
  assert.deepEqual(
    (await holding()).map(({ open }) => [open?.from, open?.machines.flat()]),
    Array(2).fill([0, ['own', 'partners', 'own-too']]),
  );
});

test('an account that restored a backup counts for the keys in that backup, and for later keys', async () => {
  await putCluster('own-too', {});
  const content = { keys: 1, completed: 7 };
  await put('hsm-backup', 'backup-1', {
    clusterId: ID,
    state: 'DELETED',
    content,
    restoredBy: ['222233334444'],
  });
  const roles = async (made: number) => {
    const name = { ...place, lineage: 'l', clusterId: ID, storeId: 'cks-1', made, erased: undefined };
    return (await hsm.clustersWithMaterial(name))?.flatMap(({ sharing = [] }) =>
      sharing.map(({ role }) => role),
    );
  };
  assert.deepEqual([await roles(6), await roles(8)], [['restored'], ['restored earlier']]);
});

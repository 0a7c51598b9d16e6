/** The register of machines. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { enrollVolumeHost, findHost, markHostLost, replaceHost } from '../../../src/ebs/model/host-record.ts';
import { HostClient } from '../../../src/keys/hsm-host/client.ts';
import { listMachines } from '../../../src/operator/machines/list-machines.ts';
import type { LinkParts } from '../../../src/operator/machines/register.ts';
import { RowError } from '../../../src/platform/database/row-error.ts';
import type { OperatorOutput } from '../../../src/platform/service/operator/api.ts';
import { temporaryRows } from '../../platform/database/temporary.ts';
import { newCall } from '../../support/calls.ts';
import { withFaults } from '../../support/faults.ts';
import { overwriteRow } from '../../support/rows.ts';

const ACCOUNT = '111122223333';
const noLinks: LinkParts = {
  settings: { keyHost: null },
  hsmHost: { remote: [] },
  volumeHost: { machine: undefined, state: 'unused', problem: undefined },
};

async function setUp(t: TestContext) {
  const rows = await temporaryRows(t);
  const keyHosts = async () => ({ all: [{ host: 'vault', isLocal: false, admitted: 8000, until: 9000 }] });
  async function run(parts: Partial<Parameters<typeof listMachines>[0]> = {}) {
    const operation = listMachines({ ...noLinks, rows, keyHosts, ...parts });
    return (await operation.run({}, newCall(), null)) as OperatorOutput<'ListMachines'>;
  }
  /** Returns a line for each machine of a kind, with its times in seconds. */
  const list = async (kind: string, links: Partial<LinkParts> = {}) =>
    (await run(links)).Machines.filter(({ Kind }) => Kind === kind).map(
      ({ MachineId, Names, State, Admitted, Ended }) =>
        [MachineId, Names.join(), State, ...[Admitted, Ended].map(seconds)].join(' '),
    );
  const putCluster = (id: string, cluster: object) =>
    overwriteRow(rows, 'hsm-cluster', `${ACCOUNT}/us-east-1/${id}`, {
      ...{ id, account: ACCOUNT, created: 0, hsms: [] },
      ...cluster,
    });
  return { rows, run, list, putCluster };
}

const seconds = (time: string | undefined) => (time === undefined ? '-' : Date.parse(time) / 1000);

test('machines that were replaced, removed or marked as lost are listed with their dates', async (t) => {
  const { rows, list, putCluster } = await setUp(t);
  await overwriteRow(rows, 'setting', 'hsm-host-marked-lost/lost', { time: 5000 });
  await putCluster('first', { elsewhere: 'lost', machines: [{ id: 'lost', names: ['hsms'], since: 4000 }] });
  await putCluster('second', {
    machines: [
      { id: 'kept', names: ['early', 'late'], since: 6000 },
      { id: 'machine_gone', names: ['203.0.113.1'], added: 1000, since: 7000 },
    ],
    hsms: [{ machine: 'kept' }],
  });
  const own = { account: ACCOUNT, id: 'machine_own', host: '203.0.113.2', added: 2000, markedLost: 3000 };
  await overwriteRow(rows, 'hsm-machine', `${ACCOUNT}/machine_own`, own);
  assert.deepEqual(await list('key-host'), ['vault vault replaced 8 9']);
  assert.deepEqual(await list('hsm-host'), [
    'lost hsms marked-lost 4 5',
    'kept early,late not-connected 6 -',
  ]);
  assert.deepEqual(await list('tenant-hsm-host'), [
    'machine_gone 203.0.113.1 removed 7 -',
    'machine_own 203.0.113.2 marked-lost 2 3',
  ]);
});

test('each volume host keeps its own names and dates, and no name is ever dropped', async (t) => {
  const { rows, list } = await setUp(t);
  await enrollVolumeHost(rows, 'first', 'a', 1000);
  await enrollVolumeHost(rows, 'first', 'b', 2000);
  await rows.commit(markHostLost((await findHost(rows)) ?? assert.fail(), 3000));
  await rows.commit(await replaceHost(rows, 'second', 4000));
  await enrollVolumeHost(rows, 'second', 'a', 5000);
  await rows.commit(await replaceHost(rows, 'third', 6000));
  await enrollVolumeHost(rows, 'third', 'a', 7000);
  const volumeHost = { machine: 'a', state: 'connected', problem: undefined } as const;
  assert.deepEqual(await list('volume-host', { volumeHost }), [
    'first a,b marked-lost 1 3',
    'second a replaced 4 6',
    'third a connected 6 -',
  ]);
});

test('a host that only the settings name is listed, and one that they no longer name is removed', async (t) => {
  const { list, putCluster } = await setUp(t);
  await putCluster('first', { machines: [{ id: 'emptied', names: ['old'], since: 2000 }] });
  await putCluster('second', { machines: [{ id: 'emptied', names: ['old'], since: 1000 }] });
  const remote = [new HostClient({ machine: 'new', requestPair: () => undefined })];
  assert.deepEqual(await list('hsm-host', { hsmHost: { remote } }), [
    'emptied old removed 1 -',
    'new new not-connected - -',
  ]);
});

test('a damaged cluster hides only the machines of HSMs, and the list says so', async (t) => {
  const { rows, run } = await setUp(t);
  await enrollVolumeHost(rows, 'first', 'a', 1000);
  const damaged = withFaults(rows, { scan: () => Promise.reject(new RowError('damaged')) });
  const { Machines, UnknownKinds } = await run({ rows: damaged });
  assert.deepEqual(UnknownKinds, ['hsm-host', 'tenant-hsm-host']);
  assert.deepEqual(
    Machines.map(({ Kind }) => Kind),
    ['key-host', 'volume-host'],
  );
});

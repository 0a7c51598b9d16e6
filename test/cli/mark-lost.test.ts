/** What the commands that mark an HSM, a machine or a host as lost check and show before they act. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { PassThrough, Readable } from 'node:stream';
import { type TestContext, test } from 'node:test';
import { parse, stringify } from 'yaml';
import type { Cluster, Hsm } from '../../src/base/aws/shapes/cloudhsmv2.ts';
import { ApiFailure } from '../../src/cli/client/api-client.ts';
import { registerHsm } from '../../src/cli/commands/hsm/index.ts';
import { registerMachines } from '../../src/cli/commands/machine/index.ts';
import { terminal } from '../../src/cli/terminal/prompt.ts';
import type { ListedMachine } from '../../src/operator/machines/list-machines.ts';
import type { KindName } from '../../src/platform/machines/names.ts';
import { type Answers, assertRefused, hsmMachine, scriptServer } from './scripted-server.ts';

const lost = { HsmId: 'hsm-lost', State: 'DEGRADED' } as const;
const withCluster = (t: TestContext, changes: Cluster = {}) =>
  scriptServer(t, registerHsm, {
    DescribeClusters: { Clusters: [{ ClusterId: 'cluster-a', State: 'ACTIVE', Hsms: [lost], ...changes }] },
    GetHsmImage: { KeyIds: ['a', 'b'], NewerKeyIds: [], HsmMissingKeyIds: [] },
    MarkHsmLost: { IsErasing: false },
  });

test('an HSM is given up only if the user types yes, and a failure to erase it is reported', async (t) => {
  const { run, calls } = withCluster(t);
  const before = { ...terminal };
  t.after(() => void Object.assign(terminal, before));
  const typing = (line: string) => {
    const input = Object.assign(Readable.from([`${line}\n`]), { isTTY: true });
    Object.assign(terminal, { input, output: new PassThrough() });
    return run('hsm', 'mark-lost', 'hsm-lost', '--erase');
  };
  for (const line of ['', 'no']) assertRefused(await typing(line), /Nothing was changed\.\n$/);
  assert.ok(!calls.includes('MarkHsmLost'));
  const { code, stdout } = await typing('yes');
  assert.equal(code, 3);
  assert.match(stdout, /NOT erased.*hsm-lost was marked as lost/s);
});

const withOther = (State: Hsm['State'], more: Pick<Hsm, 'StateCode'> = {}) => ({
  Hsms: [lost, { HsmId: 'hsm-other', State, ...more }],
});
for (const [what, changes, loss] of [
  ['was never activated', { State: 'UNINITIALIZED' }, /cluster-a has no keys yet/],
  ['has another HSM', withOther('ACTIVE'), /has its keys only in hsm-other\./],
  ['has an HSM that is not checked', withOther('DEGRADED'), /No such HSM is known to have.*LOSES every key/],
  ['has no backup, and only an empty HSM', withOther('CREATE_IN_PROGRESS'), /LOSES every key.*KMS keys: 2/],
  ['has only a halted HSM', withOther('DEGRADED', { StateCode: 'HALTED' }), /LOSES every key/],
  ['has only a zeroized HSM', withOther('DEGRADED', { StateCode: 'ZEROIZED' }), /LOSES every key/],
] as const)
  test(`marking an HSM as lost shows the loss of a cluster that ${what}`, async (t) => {
    assert.match((await withCluster(t, changes).run('hsm', 'mark-lost', 'hsm-lost', '--yes')).stderr, loss);
  });

test('marking an HSM as lost names the keys whose deletion could still be cancelled', async (t) => {
  const report = {
    KeyIds: [],
    NewerKeyIds: [],
    HsmMissingKeyIds: [],
    CompleteHsmIds: ['hsm-other'],
    PendingDeletion: { KeyIds: ['saved', 'new'], NewerKeyIds: ['new'], HsmMissingKeyIds: ['new'] },
  };
  const Image = { BackupId: 'backup-a', Created: 0, Target: 'server', Part: Buffer.alloc(0), MissingKeys: 0 };
  for (const [changes, answer] of [
    [{}, report],
    [{}, { ...report, Image }],
    [withOther('ACTIVE'), { ...report, Image }],
  ] as const) {
    const { run, answers } = withCluster(t, changes);
    answers.GetHsmImage = answer;
    assert.match((await run('hsm', 'mark-lost', 'hsm-lost', '--yes')).stderr, /for deletion: new\./);
  }
});

test('a cluster does not pass for unused while the rows of its keys are damaged', async (t) => {
  const { run, answers } = withCluster(t);
  const markLost = async (IsPartial: boolean) => {
    const Image = {
      BackupId: 'backup-a',
      Created: 0,
      Target: 'server',
      Part: Buffer.alloc(0),
      ...(!IsPartial && { MissingKeys: 0 }),
    };
    answers.GetHsmImage = { KeyIds: [], IsPartial, NewerKeyIds: [], HsmMissingKeyIds: [], Image };
    return (await run('hsm', 'mark-lost', 'hsm-lost', '--yes')).stderr;
  };
  assert.match(await markLost(false), /no key store uses keys/);
  assert.match(await markLost(true), /NOT CHECKED/);
  answers.GetHsmImage = { KeyIds: [], IsPartial: true, NewerKeyIds: [], HsmMissingKeyIds: [] };
  assert.match((await run('hsm', 'mark-lost', 'hsm-lost', '--yes')).stderr, /KMS keys: 0 or more/);
});

test('an HSM can be given up although the backup cannot be read', async (t) => {
  const { run, answers, calls } = withCluster(t);
  answers.GetHsmImage = new ApiFailure(400, 'ConflictException');
  assert.match((await run('hsm', 'mark-lost', 'hsm-lost', '--yes')).stderr, /LOSES every key/);
  assert.ok(calls.includes('MarkHsmLost'));
});

test('an unknown HSM is not marked as lost', async (t) => {
  const outcome = await withCluster(t).run('hsm', 'mark-lost', 'hsm-typo', '--yes');
  assertRefused(outcome, /No cluster in us-east-1 has the HSM hsm-typo/);
});

test('a tenant’s machine that is unknown or still answers is not marked as lost', async (t) => {
  const { run } = scriptServer(t, registerMachines, {
    ListHsmMachines: { Machines: [hsmMachine({ MachineId: 'machine_a', Connected: true })] },
  });
  for (const name of ['machine_a', 'a.test'])
    assertRefused(await run('machine', 'mark-lost', name, '--yes'), /answers, so it is not lost/);
  assertRefused(await run('machine', 'mark-lost', 'machine_b', '--yes'), /has no machine machine_b/);
});

const listed = (Kind: KindName, MachineId: string, more: Partial<ListedMachine> = {}): ListedMachine => ({
  ...{ Kind, MachineId, Owner: 'operator', Names: ['lost.test'], State: 'not-connected' },
  Connected: more.State === 'connected',
  ...more,
});

async function withMachines(t: TestContext, Machines: readonly ListedMachine[], more: Answers = {}) {
  const server = scriptServer(t, registerMachines, {
    ListMachines: { Machines, UnknownKinds: [] },
    MarkHsmHostLost: { Effects: [] },
    DescribeVolumeHost: { MarkedLost: false, Effects: [], Disks: [] },
    MarkVolumeHostLost: {},
    ...more,
  });
  await server.openSocket();
  return {
    ...server,
    markLost: (name: string, ...flags: string[]) =>
      server.run('machine', 'mark-lost', name, '--yes', ...flags),
    operations: () => server.calls.filter((name) => name !== 'ListMachines' && name !== 'healthz'),
  };
}

for (const [kind, preview, operation] of [
  ['hsm-host', 'MarkHsmHostLost', 'MarkHsmHostLost'],
  ['volume-host', 'DescribeVolumeHost', 'MarkVolumeHostLost'],
] as const) {
  test(`for a lost ${kind}, --request only writes a request, even with --yes`, async (t) => {
    const statement = { operation, input: {}, effects: [], notAfter: 'tomorrow' };
    const drafted = { Request: JSON.stringify({ statement }), Needs: 'ben' };
    const { markLost, operations } = await withMachines(t, [listed(kind, 'id')], {
      RequestMarkHsmHostLost: drafted,
      RequestMarkVolumeHostLost: drafted,
    });
    const outcome = await markLost('lost.test', '--request', 'file', '--by', 'ana', '--reason', 'fire');
    assert.equal(outcome.code, 0, outcome.stderr);
    assert.deepEqual(operations(), [preview, `Request${operation}`]);
  });

  test(`the id of an earlier ${kind} does not mark its replacement as lost`, async (t) => {
    const machines = [listed(kind, 'old', { State: 'marked-lost' }), listed(kind, 'new')];
    const { markLost, operations } = await withMachines(t, machines);
    assert.deepEqual([(await markLost('old')).code, operations()], [0, []]);
  });
}

test('a name means the lost host, and neither its replacement nor a tenant’s machine there', async (t) => {
  const { markLost, operations } = await withMachines(t, [
    listed('tenant-hsm-host', 'machine_a', { Owner: '111122223333' }),
    listed('hsm-host', 'new', { State: 'connected' }),
    listed('hsm-host', 'old'),
  ]);
  assertRefused(await markLost('new'), /answers, so it is not lost/);
  assert.match((await markLost('lost.test')).stderr, /^old is/);
  assert.deepEqual(operations(), ['MarkHsmHostLost', 'MarkHsmHostLost']);
});

test('a name of two lost machines, and a kind that cannot be marked as lost, are refused', async (t) => {
  const { markLost, operations } = await withMachines(t, [
    listed('hsm-host', 'a'),
    listed('volume-host', 'b'),
    listed('key-host', 'vault', { Names: ['vault'] }),
  ]);
  assertRefused(await markLost('lost.test'), /one of these ids: a, b/, 2);
  for (const name of ['vault', 'key-host']) assertRefused(await markLost(name), /init --restore/, 2);
  assert.deepEqual(operations(), []);
});

test('an HSM host is removed from the settings only if it has no HSMs', async (t) => {
  const { run, write } = await withMachines(t, [
    listed('hsm-host', 'busy', { Names: ['a.test'], Hsms: 1 }),
    listed('hsm-host', 'empty', { Names: ['b.test'], Hsms: 0 }),
  ]);
  const machines = ['a', 'b'].map((name) => ({
    ...{ kind: 'hsm-host', address: `${name}.test:2220`, key: `/keys/${name}` },
    zones: [`us-east-1${name}`],
  }));
  const config = write('lockholm.yaml', stringify({ machines }));
  assertRefused(await run('machine', 'remove', 'a.test', '--config', config), /has HSMs/);
  const outcome = await run('machine', 'remove', 'b.test', '--config', config);
  assert.equal(outcome.code, 0, outcome.stderr);
  assert.deepEqual(parse(readFileSync(config, 'utf8')).machines, machines.slice(0, 1));
});

test('an earlier HSM host’s id does not remove the settings of its namesake', async (t) => {
  for (const namesake of [{ Hsms: 1 }, { State: 'connected' }] as const) {
    const { run, write } = await withMachines(t, [
      listed('hsm-host', 'old', { State: 'marked-lost', Hsms: 0 }),
      listed('hsm-host', 'new', namesake),
    ]);
    const text = stringify({ machines: [{ kind: 'hsm-host', address: 'lost.test:2220', key: '/keys/a' }] });
    const config = write('lockholm.yaml', text);
    assertRefused(await run('machine', 'remove', 'old', '--config', config), /\bnew\b/);
    assert.equal(readFileSync(config, 'utf8'), text);
  }
});

test('a volume host that only the settings name does not stand for the lost one', async (t) => {
  const { markLost, operations } = await withMachines(t, [
    listed('volume-host', 'old'),
    listed('volume-host', 'next.test', { Names: ['next.test'] }),
  ]);
  assertRefused(await markLost('next.test'), /no volumes/);
  assert.deepEqual(operations(), ['DescribeVolumeHost']);
  assert.match((await markLost('volume-host')).stderr, /^old is/);
});

/** What the commands that give up an HSM, a machine or a host check and show before they act. */
import assert from 'node:assert/strict';
import { PassThrough, Readable } from 'node:stream';
import { type TestContext, test } from 'node:test';
import type { Cluster, Hsm } from '../../src/base/aws/shapes/cloudhsmv2.ts';
import { terminal } from '../../src/cli/hsm/prompt.ts';
import { registerHsm } from '../../src/cli/hsm.ts';
import { registerVolume } from '../../src/cli/volume.ts';
import { assertRefused, hsmMachine, scriptServer } from './scripted-server.ts';

const lost = { HsmId: 'hsm-lost', State: 'DEGRADED' } as const;
const withCluster = (t: TestContext, changes: Cluster = {}) =>
  scriptServer(t, registerHsm, {
    DescribeClusters: { Clusters: [{ ClusterId: 'cluster-a', State: 'ACTIVE', Hsms: [lost], ...changes }] },
    GetHsmImage: { KeyIds: ['a', 'b'], NewerKeyIds: [] },
    GiveUpHsm: {},
  });

test('an HSM is erased only if the user types yes', async (t) => {
  const { run, calls } = withCluster(t);
  const before = { ...terminal };
  t.after(() => void Object.assign(terminal, before));
  const typing = (line: string) => {
    const input = Object.assign(Readable.from([`${line}\n`]), { isTTY: true });
    Object.assign(terminal, { input, output: new PassThrough() });
    return run('hsm', 'give-up', 'hsm-lost', '--erase');
  };
  for (const line of ['', 'no', 'y']) assertRefused(await typing(line), /Nothing was changed\.\n$/);
  assert.ok(!calls.includes('GiveUpHsm'));
  assert.match((await typing('yes')).stdout, /hsm-lost was given up/);
});

const withOther = (State: Hsm['State']) => ({ Hsms: [lost, { HsmId: 'hsm-other', State }] });
for (const [what, changes, loss] of [
  ['was never activated', { State: 'UNINITIALIZED' }, /cluster-a has no keys yet/],
  ['has another HSM', withOther('ACTIVE'), /has its keys only in hsm-other\./],
  ['has no backup, and only an empty HSM', withOther('CREATE_IN_PROGRESS'), /LOSES every key.*KMS keys: 2/],
] as const)
  test(`giving up an HSM shows the loss of a cluster that ${what}`, async (t) => {
    assert.match((await withCluster(t, changes).run('hsm', 'give-up', 'hsm-lost', '--yes')).stderr, loss);
  });

test('an unknown HSM is not given up', async (t) => {
  const outcome = await withCluster(t).run('hsm', 'give-up', 'hsm-typo', '--yes');
  assertRefused(outcome, /No cluster in us-east-1 has the HSM hsm-typo/);
});

test('a machine that is unknown or still answers is not given up', async (t) => {
  const { run } = scriptServer(t, registerHsm, {
    ListHsmMachines: { Machines: [hsmMachine({ MachineId: 'machine_a', Connected: true })] },
  });
  assertRefused(await run('hsm', 'machine', 'give-up', 'machine_a', '--yes'), /answers, so it is not lost/);
  assertRefused(await run('hsm', 'machine', 'give-up', 'machine_b', '--yes'), /has no machine machine_b/);
});

for (const [register, words, preview, operation] of [
  [registerHsm, ['hsm', 'give-up-host', 'lost.test'], 'GiveUpHsmHost', 'GiveUpHsmHost'],
  [registerVolume, ['volume', 'give-up-host'], 'DescribeVolumeHost', 'GiveUpVolumeHost'],
] as const)
  test(`${words[0]} give-up-host --request only writes a request, even with --yes`, async (t) => {
    const statement = { operation, input: {}, effects: [], notAfter: 'tomorrow' };
    const drafted = { Request: JSON.stringify({ statement }), Needs: 'ben' };
    const { run, calls, openSocket } = scriptServer(t, register, {
      GiveUpHsmHost: { Effects: [] },
      DescribeVolumeHost: { GivenUp: false, Effects: [], Disks: [] },
      RequestGiveUpHsmHost: drafted,
      RequestGiveUpVolumeHost: drafted,
    });
    await openSocket();
    const outcome = await run(...words, '--yes', '--request', 'file', '--by', 'ana', '--reason', 'fire');
    assert.equal(outcome.code, 0, outcome.stderr);
    assert.deepEqual(calls, [preview, `Request${operation}`]);
  });

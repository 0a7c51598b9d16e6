/**
 * The names that `hsm-host` had for the machine of a cluster are recorded, because declared facts use them.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { CloudHsm } from '../../src/cloudhsm/dependencies.ts';
import { progressOf } from '../../src/cloudhsm/lifecycle/progress.ts';
import type { ClusterRecord, StoredCluster } from '../../src/cloudhsm/model/cluster.ts';
import type { HostClient } from '../../src/keys/hsm-host/client.ts';
import { HsmHosts } from '../../src/keys/hsm-host/hosts.ts';

const accountRegion = { account: '000000000000', region: 'us-east-1', id: 'cluster-aaaaaaaaaaa', hsms: [] };
const namesAfter = (cluster: Partial<ClusterRecord>, connected: { machine?: string; machineId?: string }) => {
  const host = new HsmHosts([{ ...connected, options: {} } as HostClient]);
  const stored = {
    id: 'row',
    version: 1,
    value: { ...accountRegion, ...cluster },
  } as unknown as StoredCluster;
  const [put] = progressOf(stored, { host } as unknown as CloudHsm)?.change.put ?? [];
  return (put?.value as ClusterRecord | undefined)?.machines?.[0]?.names;
};

test('each name of the HSM machine is recorded once, and no name of another machine', () => {
  const on = (id: string, name: string) => ({ elsewhere: id, machines: [{ id, names: [name], since: 0 }] });
  const reached = { machine: 'tenants', machineId: 'm' };
  assert.deepEqual(namesAfter(on('m', 'old'), reached), ['old', 'tenants']);
  assert.equal(namesAfter(on('m', 'tenants'), reached), undefined);
  assert.equal(namesAfter(on('another', 'old'), reached), undefined);
  // A cluster on the server's own machine, while the other one cannot be reached yet.
  assert.equal(namesAfter({}, { machine: 'tenants' }), undefined);
  assert.equal(namesAfter({}, {}), undefined);
});

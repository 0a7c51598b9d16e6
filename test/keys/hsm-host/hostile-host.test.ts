/** A host on another machine is not trusted. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { makePair } from '../../../src/base/processes/socket-pair.ts';
import { type Routes, routesOf } from '../../../src/base/wire/link.ts';
import { HsmLink } from '../../../src/keys/hsm/protocol/link.ts';
import { HostClient } from '../../../src/keys/hsm-host/client.ts';
import { toApiProcess, toHost } from '../../../src/keys/hsm-host/messages.ts';
import { waitFor } from '../../support/polling.ts';

test('the status of unknown HSMs is ignored', async () => {
  const [near, far] = await makePair();
  const client = new HostClient({ requestPair: () => undefined, machine: 'tenants' });
  client.attach(near);
  const { identify, backupTarget } = toHost;
  const routes: Routes = routesOf(
    { identify, backupTarget },
    { identify: () => ({ machine: 'm' }), backupTarget: () => ({ kind: 0, recipient: '' }) },
  );
  const host = new HsmLink(far, toApiProcess, { routes, pauseWhenBlocked: false });
  await waitFor('the machine', async () => client.machineId);
  const said = { running: true, problem: '', state: 0, mode: 0, reason: '', csr: '', clusterCertificate: '' };
  const also = { trustAnchor: '', certificate: '', identity: Buffer.alloc(0), changes: 0, saved: 0 };
  const more = {
    members: [],
    online: [],
    users: 0,
    keys: 0,
    exports: 0,
    activated: false,
    deviceProblem: '',
    unreached: [],
    fileBytes: 0,
  };
  for (const hsmId of ['hsm-aaaaaaaaaaa', 'hsm-bbbbbbbbbbb']) {
    await host.call('status', { ...said, ...also, ...more, hsmId });
    assert.equal(client.status(hsmId), undefined);
  }
  client.close();
  host.close();
});

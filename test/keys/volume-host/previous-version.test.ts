/** A node of this release with a volume host of the previous one. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { createServer } from 'node:tls';
import { Link, routesOf } from '../../../src/base/wire/link.ts';
import { connectToHost, tlsOptionsFor } from '../../../src/keys/hosts/tls.ts';
import { VolumeClient } from '../../../src/keys/volume-host/client.ts';
import { volumeErrors } from '../../../src/keys/volume-host/errors.ts';
import { VOLUME_HOST } from '../../../src/keys/volume-host/layout.ts';
import { toVolumeHost } from '../../../src/keys/volume-host/messages.ts';

test('a host of version 4 is told to revoke a suspended key, and gets no request that it does not know', async (t) => {
  const psk = Buffer.alloc(32, 1);
  const revoked: string[] = [];
  const routes = routesOf(
    { identify: toVolumeHost.identify, revoke: toVolumeHost.revoke },
    {
      identify: () => ({ id: '' }),
      revoke({ identity }) {
        revoked.push(identity);
        return {};
      },
    },
  );
  const options = { ...tlsOptionsFor({ ...VOLUME_HOST, version: 4 }), pskCallback: () => psk };
  const host = createServer(
    options,
    (socket) => new Link(socket, {}, volumeErrors, { routes, pauseWhenBlocked: true }),
  );
  await once(host.listen(0, '127.0.0.1'), 'listening');
  const client = new VolumeClient(() => undefined);
  t.after(() => {
    client.close();
    host.close();
  });
  const address = { host: '127.0.0.1', port: (host.address() as AddressInfo).port };
  client.attach(await connectToHost(address, { psk, identity: 'server' }, VOLUME_HOST));
  assert.equal(await client.listConnected('a'), undefined);
  await client.suspend({ attachment: 'a', version: 1, identities: ['a-1000'] });
  assert.deepEqual(revoked, ['a-1000']);
});

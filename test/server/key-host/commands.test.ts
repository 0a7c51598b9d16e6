/** How drills and restores use a key host, and what its operator's commands do after a fault. */

import assert from 'node:assert/strict';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { callUnchecked } from '../../../src/cli/client/operator-client.ts';
import { newDomainState, sealDomainState } from '../../../src/keys/engine/domain-state.ts';
import { backupKeyOf } from '../../../src/keys/seal/file/backup-key.ts';
import { loadSeal, openByFile } from '../../../src/keys/seal/file/file.ts';
import { newSealKeys } from '../../../src/keys/seal/file/root-keys.ts';
import { writePermit } from '../../../src/keys/seal/permit.ts';
import type { SealedRecoveryPoint } from '../../../src/keys/seal/state.ts';
import { connectKeyHost, KeyHostClient } from '../../../src/server/key-host/client.ts';
import { checkSealOpens, fetchBackupKey } from '../../../src/server/key-host/commands.ts';
import type { KeyHostState } from '../../../src/server/key-host/operator.ts';
import { shareOf, twoOfThree } from '../../seal-rotation/commands.ts';
import { load } from '../../settings/settings-fixture.ts';
import { startKeyHost } from '../../support/key-host.ts';
import { waitFor } from '../../support/polling.ts';
import { type Host, startHost } from './site.ts';

const noShares = () => assert.fail('shares are sent to the key host');

const settingsOf = ({ address, path }: Host) => ({
  ...load(),
  keyHost: address,
  keyHostKey: join(dirname(path), 'key-host-key'),
});

test('a restore gets its backup key from the key host, and is refused a point of another seal', async () => {
  await using host = await startHost();
  const own = openByFile(loadSeal(host.path).seal);
  assert.deepEqual(await fetchBackupKey(settingsOf(host), noShares), {
    generation: 1,
    key: backupKeyOf(own),
  });
  const check = ({ root }: typeof own) => {
    const domainState = sealDomainState(root, newDomainState(0, false), Buffer.alloc(12));
    return checkSealOpens(
      settingsOf(host),
      { domainState, time: 0, generation: 3 } as SealedRecoveryPoint,
      noShares,
    );
  };
  assert.deepEqual(await check(own), { generation: 1, key: backupKeyOf(own) });
  await assert.rejects(check(newSealKeys()), {
    code: 'refused',
    message: /of generation 1, cannot decrypt the recovery point of 1970.* with generation 3 /,
  });
});

test('during a rotation, a restore is refused an encrypted point of the former generation', async () => {
  await using host = await startHost();
  const { root } = openByFile(loadSeal(host.path).seal);
  const domainState = sealDomainState(root, newDomainState(0, false), Buffer.alloc(12));
  const { keys } = host.running().hosted;
  writePermit(host.path, { change: 'rotate' });
  await keys.call({ call: 'prepare', change: 'rotate' });
  await keys.call({ call: 'apply' });
  const check = (isEncrypted: boolean) =>
    checkSealOpens(settingsOf(host), { domainState, time: 0, generation: 1, isEncrypted }, noShares);
  await assert.doesNotReject(check(false));
  await assert.rejects(check(true), {
    code: 'refused',
    message: /of generation 2, cannot decrypt the recovery point of 1970.* with generation 1 /,
  });
});

test('a command names the share holders for which a sealed key host waits, and disconnects', async (t) => {
  await using host = await startHost();
  const { keys } = host.running().hosted;
  const add = { change: 'add', slot: twoOfThree } as const;
  const remove = { change: 'remove', id: 'file' } as const;
  for (const change of [add, remove]) writePermit(host.path, change);
  await keys.call({ call: 'prepare', ...add });
  const state = await keys.call({ call: 'apply' });
  for (const name of ['ana', 'ben']) await keys.call({ call: 'share', share: await shareOf(name, state) });
  await keys.call({ call: 'prepare', ...remove });
  await keys.call({ call: 'apply' });
  await host.reboot();
  const close = t.mock.method(KeyHostClient.prototype, 'close');
  await assert.rejects(fetchBackupKey(settingsOf(host), noShares), {
    code: 'unavailable',
    message: /waits for 2 more of ana, ben, cho/,
  });
  assert.equal(close.mock.callCount(), 1);
});

test('a server that cannot read its pre-shared key reports that, also when asked about the seal', async () => {
  await using host = await startHost();
  const client = host.client({ readKey: () => Promise.reject(new Error('The key is gone.')) });
  await assert.rejects(client.connected(), { message: 'The key is gone.' });
  await assert.rejects(client.call({ call: 'describe' }), {
    code: 'unavailable',
    message: 'The key is gone.',
  });
});

test('a key host admits no server while its key cannot be read or replaced', async (t) => {
  const host = await startKeyHost();
  t.after(() => host.stop());
  const keyHost = { host: '127.0.0.1', port: Number(host.address.split(':')[1]) };
  const connect = async () => {
    const client = await connectKeyHost({ keyHost, keyHostKey: host.keyCopy, data: '/data' });
    t.after(() => client.close());
  };
  const connections = async () =>
    (await callUnchecked<KeyHostState>(host.data, 'DescribeKeyHost', {})).Connections.map(({ From }) => From);
  await connect();
  assert.deepEqual(await connections(), ['127.0.0.1']);

  writeFileSync(host.keyFile, 'damaged');
  process.kill(host.pid, 'SIGHUP');
  await waitFor('the key host to accept no server', () =>
    host.logged().includes('The key host accepts no server.'),
  );
  assert.deepEqual(await connections(), []);
  await assert.rejects(connect(), { code: 'unavailable' });

  rmSync(host.keyFile);
  mkdirSync(host.keyFile);
  await assert.rejects(
    callUnchecked(host.data, 'RevokeAccess', {}),
    /access is revoked, but a restart may restore it/,
  );
});

test('a key host does not read an oversized share', async (t) => {
  const host = await startKeyHost();
  t.after(() => host.stop());
  await assert.rejects(
    callUnchecked(host.data, 'Unseal', { Share: 'a'.repeat(5000) }),
    /too large for a share/,
  );
});

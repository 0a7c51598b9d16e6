/**
 * A cluster with a device on a machine of its own, used directly: its keys, its backups and their deletion.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { HsmConnection } from '../../../src/keys/hsm/client/connection.ts';
import { keyUsages, userRoles } from '../../../src/keys/hsm/protocol/values.ts';
import { HsmUser } from '../../support/cloudhsm.ts';
import { startHsmMachine, withHsmsAt } from '../../support/hsm-machine.ts';
import { waitFor, waitForSuccess } from '../../support/polling.ts';
import { requirePrograms } from '../../support/programs.ts';
import { startServer } from '../../support/server.ts';
import { createToken, tokenPrograms } from '../../support/tokens.ts';
import { entryOf, foreignEntry, keysIn } from './fixture.ts';

await requirePrograms('openssl', ...tokenPrograms);

const folder = mkdtempSync(join(tmpdir(), 'lockholm-devices-'));
const token = createToken('softhsm');
const devices = join(folder, 'devices.yaml');
writeFileSync(devices, JSON.stringify({ safe: entryOf(token), foreign: foreignEntry(token) }));
const machine = await startHsmMachine(join(folder, 'hsms'), undefined, { args: ['--devices', devices] });
const server = await startServer({ args: withHsmsAt(machine) });
const user = new HsmUser(server);
after(async () => {
  user.close();
  await server.stop();
  await machine.stop();
  token[Symbol.dispose]();
  rmSync(folder, { recursive: true, force: true });
});

const ALICE = { user: 'alice', password: 'password-of-alice' };
const NOTHING = Buffer.alloc(0);
const newKey = { label: 'key', usage: keyUsages.indexOf('data'), extractable: false };
const tagged = (Value: string) => ({
  TagList: [
    { Key: 'lockholm:device', Value },
    { Key: 'lockholm:mode', Value: 'automatic' },
  ],
});

async function clusterOn(device: string) {
  const { id, hsm } = await user.active(tagged(device));
  const admin = await user.login(id, hsm);
  await admin.call('createUser', { ...ALICE, role: userRoles.indexOf('crypto-user') });
  return { id, hsm, admin, alice: await user.login(id, hsm, ALICE) };
}

async function encrypt(hsm: HsmConnection, handle: string, plaintext: Buffer) {
  const { iv, sealed } = await hsm.call('encrypt', { handle, plaintext, aad: NOTHING });
  return { handle, iv: Buffer.from(iv), sealed: Buffer.from(sealed), aad: NOTHING };
}

test('the machine refuses the device of another account, and the cluster makes no key in software', async () => {
  const { admin, alice } = await clusterOn('foreign');
  await assert.rejects(admin.call('setDevicePin', { pin: token.pin }), {
    code: 'device',
    message: /no such/,
  });
  await assert.rejects(alice.call('generateKey', newKey), { code: 'device' });
});

test('a key is used by every member and by a restored cluster, and its deletion is final for all', async () => {
  const { id, hsm, admin, alice } = await clusterOn('safe');
  await assert.rejects(alice.call('setDevicePin', { pin: token.pin }), { code: 'not-allowed' });
  await admin.call('setDevicePin', { pin: token.pin });
  for (const refused of [{ extractable: true }, { usage: keyUsages.indexOf('wrap') }])
    await assert.rejects(alice.call('generateKey', { ...newKey, ...refused }), { code: 'refused' });
  const { handle } = (await alice.call('generateKey', newKey)).key;
  assert.deepEqual(keysIn(token), [`lockholm-${handle}`]);
  const texts = [NOTHING, Buffer.alloc(512 * 1024, 'text')];
  const messages = await Promise.all(texts.map((text) => encrypt(alice, handle, text)));
  const decryptAll = (at: HsmConnection) =>
    Promise.all(messages.map(async (message) => Buffer.from((await at.call('decrypt', message)).plaintext)));

  const second = await user.createHsm(id, 'us-east-1b');
  await user.hsmReaches(id, second, 'ACTIVE');
  assert.deepEqual(await decryptAll(await user.login(id, second, ALICE)), texts);

  const backups = await user.readyBackups(id, 2);
  const newest = backups.toSorted((a, b) => Number(b.CreateTimestamp) - Number(a.CreateTimestamp))[0];
  const clone = await user.create({ SourceBackupId: newest?.BackupId ?? '' });
  assert.deepEqual((await user.cluster(clone))?.TagList, [{ Key: 'lockholm:device', Value: 'safe' }]);
  const restored = await user.createHsm(clone);
  await user.hsmReaches(clone, restored, 'ACTIVE');
  const inClone = await user.login(clone, restored, ALICE);
  assert.deepEqual(await decryptAll(inClone), texts);

  token.unplug();
  await assert.rejects(alice.call('deleteKey', { handle }), { code: 'device' });
  await user.hsmReaches(id, hsm, 'DEGRADED', /The device safe cannot be used/);
  token.plugIn();
  await waitForSuccess('the deletion', () => alice.call('deleteKey', { handle }));
  assert.deepEqual(keysIn(token), []);
  await waitFor('the missing key', () =>
    decryptAll(inClone).then(
      () => assert.fail('the clone still decrypts'),
      (error: Error) => /the token has no key/.test(error.message),
    ),
  );
});

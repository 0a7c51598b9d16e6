import assert from 'node:assert/strict';
import { createSecretKey, randomBytes } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { gcmSeal } from '../../../src/base/crypto/gcm.ts';
import { newAesKey } from '../../../src/keys/hsm/aes-key.ts';
import { MAX_BACKUP, makeBackup, openBackup, parseBackup } from '../../../src/keys/hsm/backup/backup.ts';
import { BackupTransfer } from '../../../src/keys/hsm/backup/transfer.ts';
import type { Vault } from '../../../src/keys/hsm/files/vault.ts';
import { newHandle } from '../../../src/keys/hsm/keys/keys.ts';
import { RsaGenerator } from '../../../src/keys/hsm/objects/generate.ts';
import { keyOf } from '../../../src/keys/hsm/objects/key-record.ts';
import { keyOperations } from '../../../src/keys/hsm/operations/keys.ts';
import { objectOperations } from '../../../src/keys/hsm/operations/objects.ts';
import { templateOf } from '../../../src/keys/hsm/protocol/attributes.ts';
import {
  MAX_EXPORTS_OF_KEY,
  MAX_EXPORTS_OF_USER,
  MAX_UNRESERVED_EXPORTS,
  RESERVED_EXPORTS_OF_KEY,
  ROUTINE_PART_OF_QUOTA,
  userRoles,
} from '../../../src/keys/hsm/protocol/values.ts';
import { openWithHostSecret } from '../../../src/keys/hsm/unlock/open-store.ts';
import { wrapToHost } from '../../../src/keys/hsm/unlock/wraps.ts';
import type { Session } from '../../../src/keys/hsm/users/sessions.ts';
import { CKM } from '../../../src/keys/pkcs11/constants.ts';
import { cutFolder, LocalHsm } from '../../support/hsm-interruptions.ts';

const root = cutFolder();
after(() => rmSync(root, { recursive: true, force: true }));
const ALICE: Session = {
  user: 'alice',
  role: 'crypto-user',
  version: '',
  objects: new Map(),
  end: () => undefined,
};
const secret = createSecretKey(randomBytes(32));
const wraps = (key: Parameters<typeof wrapToHost>[1]) => [wrapToHost(secret, key)];

async function activeHsm(name: string) {
  const local = await new LocalHsm({ folder: join(root, name) }).start();
  await local.activate();
  const { active } = local.machine;
  return { local, active, vault: active.hsm.vault };
}

function draftKey(vault: Vault, owner = 'alice'): string {
  const handle = newHandle();
  const made = { label: 'k', usage: 'wrap', origin: 'generated', extractable: true } as const;
  vault.draft('key', handle, keyOf(owner, { ...made, material: newAesKey(32) }));
  return handle;
}

test('a backup that would be too large to restore is not made', async () => {
  const { local, active, vault } = await activeHsm('size');
  vault.draft('export', 'large', { receipt: Buffer.alloc(MAX_BACKUP) });
  await assert.rejects(local.machine.backup(), { code: 'full' });
  vault.draft('export', 'large', { receipt: Buffer.alloc(100) });
  await local.machine.backup();
  for (let i = 0; i < 100_000; i += 1) vault.draft('share', `0123456789abcdef/user${i}`, {});
  assert.throws(() => makeBackup(active.hsm, wraps), { code: 'full' });
  local.drop();
});

test('removed objects are not in backups', async () => {
  const { local, active, vault } = await activeHsm('removed');
  const handle = draftKey(vault);
  vault.put('share', `${handle}/bob`, {});
  vault.remove('share', `${handle}/bob`);
  const blob = makeBackup(active.hsm, wraps);
  const sealed = parseBackup(blob);
  const key = openWithHostSecret(sealed.header.wraps, secret);
  assert.ok(key);
  const changes = openBackup(sealed, key);
  assert.ok(changes.some(({ id }) => id === handle));
  assert.ok(changes.every(({ removed }) => !removed));
  local.drop();
});

test('routine wraps never use up the receipts, and a new recipient of a stored key always gets one', async () => {
  const { local, active, vault } = await activeHsm('receipts');
  active.hsm.parts.sessions.add(ALICE);
  const operations = { ...keyOperations(active), ...objectOperations(active, new RsaGenerator(() => false)) };
  const wrap = async (handle: string, wrappingHandle: string, mechanism = 2) =>
    operations.wrapKey({ handle, wrappingHandle, mechanism }, ALICE);
  const handle = draftKey(vault);
  const wrapping = draftKey(vault);
  const { receipt } = await wrap(handle, wrapping);
  for (let i = 2; i < MAX_EXPORTS_OF_KEY; i += 1) vault.draft('export', `${handle}/${i}`, { receipt });
  await wrap(handle, draftKey(vault));
  await assert.rejects(wrap(handle, draftKey(vault)), { code: 'full' });
  await wrap(handle, wrapping, 3);
  assert.equal(vault.count('export'), MAX_EXPORTS_OF_KEY);

  const routine = RESERVED_EXPORTS_OF_KEY + MAX_EXPORTS_OF_USER * ROUTINE_PART_OF_QUOTA;
  for (let i = MAX_EXPORTS_OF_KEY; i < routine; i += 1) vault.draft('export', `x/${i}`, { receipt });
  const template = templateOf({ VALUE_LEN: 32, EXTRACTABLE: true });
  const passing = await operations.generateSecret({ mechanism: CKM.AES_KEY_GEN, template }, ALICE);
  assert.ok((await wrap(passing.handle, wrapping)).receipt.length > 0);
  assert.equal(vault.count('export'), routine);
  const store = async () =>
    operations.copyObject({ ...passing, template: templateOf({ TOKEN: true }) }, ALICE);
  await assert.rejects(store, { code: 'prohibited' });
  await wrap(draftKey(vault), wrapping);
  assert.equal(vault.count('export'), routine + 1);
  local.drop();
});

test('a user who has used up its receipts stops no other, and frees them once the server has recorded them', async () => {
  const { local, active, vault } = await activeHsm('quota');
  const bob: Session = { ...ALICE, user: 'bob' };
  const operations = keyOperations(active);
  const wrap = async (by: Session, handle = draftKey(vault, by.user)) => ({
    handle,
    ...(await operations.wrapKey({ handle, wrappingHandle: handle, mechanism: 2 }, by)),
  });
  const ofAlice = await wrap(ALICE);
  const ofBob = await wrap(bob);
  await operations.deleteKey(ofAlice, ALICE);
  const reported = local.machine.describe().exports;
  // These are the receipts of keys that bob has deleted.
  const junk = Array.from({ length: MAX_EXPORTS_OF_USER + 1 }, (_, i) => `deleted${i}/0`);
  for (const id of junk) vault.draft('export', id, ofBob);
  const refused = draftKey(vault, 'bob');
  await assert.rejects(wrap(bob, refused), { code: 'full' });
  await wrap(ALICE);
  assert.notEqual(local.machine.describe().exports, reported);

  const stored = () => active.keys.everyExport().flatMap(({ id, receipt }) => (receipt.length > 0 ? id : []));
  const before = stored();
  await active.receipts.release(before.filter((id) => id !== junk[0]));
  assert.deepEqual(
    stored(),
    before.filter((id) => !junk.slice(1).includes(id)),
  );
  await wrap(bob, refused);
  const { audit } = active.hsm;
  const [last] = audit.read(audit.head.sequence - 5, 6).filter((line) => line.includes('REMOVE_RECEIPT'));
  assert.ok(last?.includes(ofBob.handle));
  // A copy in a session on another member must not be stored again as a key that never left.
  const copy = { ...active.keys.visible(refused, bob), handle: 'deleted1' };
  assert.deepEqual(
    [copy, { ...copy, handle: 'deleted0' }].map((each) => active.keys.lacksReceipts(each)),
    [true, false],
  );
  local.drop();
});

test('a session key does not keep the receipts of its deleted copy from being removed', async () => {
  const { local, active, vault } = await activeHsm('pinned');
  const alice: Session = { ...ALICE, objects: new Map() };
  active.hsm.parts.sessions.add(alice);
  const operations = { ...keyOperations(active), ...objectOperations(active, new RsaGenerator(() => false)) };
  const template = templateOf({ VALUE_LEN: 32, EXTRACTABLE: true });
  const { handle } = await operations.generateSecret({ mechanism: CKM.AES_KEY_GEN, template }, alice);
  const copy = await operations.copyObject({ handle, template: templateOf({ TOKEN: true }) }, alice);
  const made = await operations.wrapKey({ ...copy, wrappingHandle: draftKey(vault), mechanism: 2 }, alice);
  for (let i = 0; i < MAX_EXPORTS_OF_USER; i += 1) vault.draft('export', `${handle}/${i}`, made);
  assert.equal(active.receipts.removable().size, 0);
  await operations.deleteKey(copy, alice);
  assert.equal(active.receipts.removable().size, MAX_EXPORTS_OF_USER + 1);
  local.drop();
});

test('six users who use up their quotas leave a seventh all of its own', async () => {
  const { local, active, vault } = await activeHsm('shares');
  const operations = keyOperations(active);
  const [[, admin] = assert.fail()] = vault.entries('user');
  const addUser = (user: string) =>
    vault.draft('user', user, { ...admin, role: userRoles.indexOf('crypto-user') });
  const others = ['u1', 'u2', 'u3', 'u4', 'u5', 'u6'];
  for (const user of [...others, 'alice']) addUser(user);
  const quota = Math.floor(MAX_UNRESERVED_EXPORTS / 7);
  const wrap = async (user: string, handle: string) =>
    operations.wrapKey({ handle, wrappingHandle: draftKey(vault, user), mechanism: 2 }, { ...ALICE, user });
  const useUp = async (user: string) => {
    const kept = draftKey(vault, user);
    const handle = draftKey(vault, user);
    const { receipt } = await wrap(user, kept);
    for (let i = 1; i < quota; i += 1) vault.draft('export', `${kept}/${i}`, { receipt });
    for (let i = 0; i <= RESERVED_EXPORTS_OF_KEY; i += 1) await wrap(user, handle);
    await assert.rejects(wrap(user, handle), { code: 'full' });
    return { kept, receipt };
  };
  for (const user of others) await useUp(user);
  const { kept, receipt } = await useUp('alice');

  // A user who is added after the others took everything still has the room that is reserved for its keys.
  for (let i = 0; i < 7; i += 1) vault.draft('export', `${kept}/rest${i}`, { receipt });
  addUser('late');
  const handle = draftKey(vault, 'late');
  for (let i = 0; i < RESERVED_EXPORTS_OF_KEY; i += 1) await wrap('late', handle);
  await assert.rejects(wrap('late', handle), { code: 'full' });
  local.drop();
});

test('an oversized backup is discarded so that another can be written', () => {
  const backups = new BackupTransfer();
  const part = Buffer.alloc(MAX_BACKUP / 2 + 1);
  backups.write(part);
  assert.throws(() => backups.write(part), { code: 'refused' });
  backups.write(part);
  assert.throws(() => backups.write(part), { code: 'refused' });
});

test('a backup that contains anything but changes is refused', () => {
  const key = createSecretKey(randomBytes(32));
  const nonce = randomBytes(12);
  const aad = Buffer.from('aad');
  const header = { version: 2, clusterId: '', clusterCertificate: '', wraps: [], mac: Buffer.alloc(0) };
  for (const content of [Buffer.from([0, 1, 134, 161]), Buffer.from([0, 0, 0, 1])]) {
    const sealed = Buffer.alloc(content.length + 16);
    gcmSeal(key, nonce, aad, content, sealed, 0);
    assert.throws(() => openBackup({ header, aad, nonce, sealed }, key), { code: 'refused' });
  }
});

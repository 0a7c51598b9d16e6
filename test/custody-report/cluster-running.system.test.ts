/**
 * Tests a running server's custody report for a cluster whose users keep their keys there without a key
 * store. Its HSMs run as the server's user, so on the operator's machine the service account can read their
 * memory (docs/internals/custody-model.md).
 */
import assert from 'node:assert/strict';
import { constants, createSecretKey, generateKeyPairSync, privateDecrypt } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { hostname, userInfo } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import {
  CreateKeyCommand,
  EncryptCommand,
  GetParametersForImportCommand,
  ImportKeyMaterialCommand,
} from '@aws-sdk/client-kms';
import { canonicalContext } from '../../src/base/aws/encryption-context.ts';
import { schemaProblems } from '../../src/base/text/schema.ts';
import { packReport } from '../../src/custody-report/format/packed.ts';
import { reportSchema } from '../../src/custody-report/format/schema.ts';
import { openMessage } from '../../src/keys/engine/algorithms/symmetric/message.ts';
import type { HsmConnection } from '../../src/keys/hsm/client/connection.ts';
import { unlock } from '../../src/keys/hsm/client/unlock.ts';
import { modes } from '../../src/keys/hsm/protocol/values.ts';
import { alone, both, needs, onlyThrough } from '../custody-rules/verdicts.ts';
import { connectByIdentity, HsmUser } from '../support/cloudhsm.ts';
import { AES, ObjectClient, READABLE } from '../support/hsm-objects.ts';
import { assertAlone, commandOnly, type RunningServer, reportedCells, startRunning } from './running.ts';

const actors = ['staff', 'service-account', 'operator-as-one', 'attacker-with-disk', 'attacker-with-backup'];
const ALICE = { user: 'alice', password: 'alice-password' };
const closing: (() => unknown)[] = [];
after(async () => {
  for (const close of closing.reverse()) await close();
});

/** A cluster with a key that its user made, and a backup that holds it. */
async function clusterOn(server: RunningServer) {
  const user = new HsmUser(server);
  closing.push(() => user.close());
  const { id, hsm } = await user.active();
  const second = await user.join(id, hsm);
  const admin = await user.login(id, hsm);
  await admin.call('createUser', { ...ALICE, role: 1 });
  const alice = await user.login(id, hsm, ALICE);
  const { handle } = (await alice.call('generateKey', { label: 'own', usage: 0, extractable: true })).key;
  const { length } = await user.backups(id);
  await user.deleteHsm(id, second);
  await user.readyBackups(id, length + 1);
  return { id, user, alice, handle };
}

/** A crypto user wraps a key under one of her own, and has it. */
async function wrappedOut(crypto: HsmConnection, handle: string): Promise<Buffer> {
  const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const spki = publicKey.export({ type: 'spki', format: 'der' });
  const { key } = await crypto.call('importPublicKey', { label: 'hers', publicKey: spki });
  const { wrapped } = await crypto.call('wrapKey', { handle, wrappingHandle: key.handle, mechanism: 0 });
  const padding = constants.RSA_PKCS1_OAEP_PADDING;
  return privateDecrypt({ key: privateKey, padding, oaepHash: 'sha256' }, wrapped);
}

async function running(facts?: readonly object[]): Promise<RunningServer> {
  const server = await startRunning(facts);
  closing.push(() => server.stop());
  return server;
}

test("a cluster on the operator's machine is evaluated like a disconnected key store", async () => {
  const server = await running();
  const { id, user, alice, handle } = await clusterOn(server);
  const inUnlockedHsm = [
    both(onlyThrough('operator', 'tenant')),
    both(alone),
    both(alone),
    both(needs('tenant')),
    both(needs('tenant')),
  ];
  assert.deepEqual(await server.cells(id, actors), inUnlockedHsm);

  const off = await server.report(id, '--stopped');
  assert.deepEqual(schemaProblems(reportSchema(), packReport(off)), []);
  assert.deepEqual(reportedCells(off.subjects[0], actors), [
    both(onlyThrough('tenant')),
    // The server's user and root could copy the key while the HSMs were unlocked.
    both('not known'),
    both('not known'),
    both(needs('tenant')),
    both(needs('tenant')),
  ]);
  assert.equal(off.subjects[0]?.state, 'ACTIVE, 0 of 1 HSMs unlocked');

  const all = await server.report();
  assert.deepEqual(schemaProblems(reportSchema(), packReport(all)), []);
  const [found] = all.subjects;
  assert.deepEqual(
    [found?.kind, found?.name, found?.state, found?.arrangements],
    ['hsm-cluster', id, 'ACTIVE, 1 of 1 HSMs unlocked', ['HSM cluster used directly']],
  );
  assert.ok(found?.exposed.some(({ party, to }) => party === 'root' && to === undefined));

  const why = await server.custody('ask', 'root', id, '--question', 'material');
  assert.match(why.stdout, /They can get the keys of cluster-\w+\. \[rule 8\]/);
  const broken = await server.custody('report', id, '--fail-if', 'provider permanently');
  assert.deepEqual([broken.code, broken.stderr.includes(`${id}: Yes, permanently`)], [3, true]);
  const page = join(server.folder, 'page.html');
  assert.equal((await server.custody('report', id, '--html', page)).code, 0);
  assert.match(await readFile(page, 'utf8'), new RegExp(id));
  const arn = `arn:aws:cloudhsm:us-east-1:000000000000:cluster/${id}`;
  assert.deepEqual(await server.cells(arn, actors), inUnlockedHsm);

  // The tenant makes HSMs of a backup. They are locked, and their administrator has the unlock code.
  const [newest] = await user.readyBackups(id, 1);
  const restored = await user.create({ SourceBackupId: newest?.BackupId });
  const hsm = await user.createHsm(restored);
  await user.hsmReaches(restored, hsm, 'CREATE_IN_PROGRESS', /^Locked/);
  const [locked] = (await server.report(restored)).subjects;
  assert.equal(locked?.state, 'ACTIVE, 0 of 1 HSMs unlocked');
  const toUnlock = await connectByIdentity((await user.hsm(restored, hsm))?.EniIp ?? '');
  await unlock(toUnlock, user.unlockCode);
  toUnlock.close();
  await user.hsmReaches(restored, hsm, 'ACTIVE');
  const admin = await user.login(restored, hsm);
  await admin.call('changePassword', { user: ALICE.user, password: 'another-password' });
  const asAlice = await user.login(restored, hsm, { user: ALICE.user, password: 'another-password' });
  assert.deepEqual(await wrappedOut(asAlice, handle), await wrappedOut(alice, handle));
  assertAlone(locked, 'M', 'hsm-administrator');
  assertAlone(locked, 'U', 'hsm-administrator');
  // An attacker who runs the machine can answer in place of a locked HSM, and gets what is sent at the next
  // unlock.
  assertAlone(locked, 'M', 'service-account');
  assertAlone(locked, 'U', 'root');
  assert.match(locked?.notes.join() ?? '', /locked software HSM has nothing that its machine lacks/);
});

test('a cluster that is switched to automatic unlock mode is evaluated as such at once', async () => {
  const server = await running();
  const user = new HsmUser(server);
  closing.push(() => user.close());
  const { id, hsm } = await user.active();
  assert.deepEqual(await server.cells(id, ['attacker-with-disk']), [both(needs('tenant'))]);
  const admin = await user.login(id, hsm);
  await admin.call('setMode', { mode: modes.indexOf('automatic') });
  assert.deepEqual(await server.cells(id, ['attacker-with-disk']), [both(alone)]);
});

test("with a cluster on the tenant's machine, the operator holds at most locked copies", async () => {
  const by = { 'declared-by': 'A', 'declared-at': '2026-11-24' };
  const party = 'Example';
  const server = await running([
    ...commandOnly,
    { fact: 'party', party, kind: 'tenant', owner: 'tenant', ...by },
    { fact: 'root', party, host: hostname(), ...by },
    { fact: 'provider', party, host: hostname(), ...by },
    { fact: 'account', party, user: userInfo().username, ...by },
  ]);
  const { id } = await clusterOn(server);
  assert.deepEqual(await server.cells(id, actors), [
    both(onlyThrough('tenant')),
    both(needs('tenant')),
    both(needs('tenant')),
    both(needs('tenant')),
    both(needs('tenant')),
  ]);
});

test('an exported key is evaluated separately, with an unknown holder until its destination is known', async () => {
  const server = await running();
  const { id, alice } = await clusterOn(server);
  const asked = { label: 'master', usage: 0, extractable: true };
  const { handle } = (await alice.call('generateKey', asked)).key;
  const name = `${id}/0x${handle}`;
  const wrapUnder = async (publicKey: Uint8Array) => {
    const { key } = await alice.call('importPublicKey', { label: 'rsa', publicKey });
    return (await alice.call('wrapKey', { handle, wrappingHandle: key.handle, mechanism: 0 })).wrapped;
  };

  // Into KMS, without the receipt handed in.
  const { KeyMetadata } = await server.kms.send(new CreateKeyCommand({ Origin: 'EXTERNAL' }));
  const KeyId = KeyMetadata?.Arn ?? '';
  const wanted = { KeyId, WrappingAlgorithm: 'RSAES_OAEP_SHA_256', WrappingKeySpec: 'RSA_2048' } as const;
  const { PublicKey = new Uint8Array(), ImportToken } = await server.kms.send(
    new GetParametersForImportCommand(wanted),
  );
  const EncryptedKeyMaterial = await wrapUnder(PublicKey);
  const ExpirationModel = 'KEY_MATERIAL_DOES_NOT_EXPIRE';
  await server.kms.send(
    new ImportKeyMaterialCommand({ KeyId, ImportToken, EncryptedKeyMaterial, ExpirationModel }),
  );
  const [inKms] = (await server.report(KeyId)).subjects;
  assert.deepEqual(inKms?.arrangements, ['HSM key exported to KMS']);
  assert.deepEqual(reportedCells(inKms, ['staff']), [
    { material: onlyThrough('operator', 'tenant'), use: alone },
  ]);
  const [cluster, left, ...others] = (await server.report(id)).subjects;
  assert.deepEqual([cluster?.name, left?.name, others], [id, name, []]);
  const all = (await server.report()).subjects.map((subject) => subject.name);
  assert.deepEqual(all, [KeyId, id, name]);
  const opened = reportedCells(left, ['staff', 'operator-as-one', 'attacker-with-disk']);
  assert.deepEqual(opened, [both(onlyThrough('operator', 'tenant')), both(alone), both(alone)], 'KMS has it');

  // Under a key of her own: with it she reads what KMS encrypted, and KMS is not asked.
  const Plaintext = Buffer.from('the payroll');
  const { CiphertextBlob = [] } = await server.kms.send(new EncryptCommand({ KeyId, Plaintext }));
  const material = createSecretKey(await wrappedOut(alice, handle));
  assert.deepEqual(openMessage(material, Buffer.from(CiphertextBlob), canonicalContext({})), Plaintext);
  assertAlone(inKms, 'M', 'crypto-user');
  assertAlone(inKms, 'U', 'crypto-user');
  for (const subject of [name, KeyId]) {
    const [found] = (await server.report(subject)).subjects;
    assert.match(found?.rows.find(({ actor }) => actor.id === 'staff')?.cells.M.text ?? '', /not known/);
    assert.match(
      found?.notes.join() ?? '',
      /exported the key at .* not imported into this server.*--only-copy/,
    );
  }
  assert.equal(
    (await server.custody('ask', 'anybody', id)).code,
    4,
    'the cluster covers the key that left it',
  );
});

test('a key imported into HSMs is evaluated separately, as if only its importer had the original', async () => {
  const server = await running();
  const { id, alice } = await clusterOn(server);
  const wrapping = (await alice.call('generateKey', { label: 'kek', usage: 2, extractable: false })).key
    .handle;
  const own = (await alice.call('generateKey', { label: 'own', usage: 0, extractable: true })).key.handle;
  const by = { wrappingHandle: wrapping, mechanism: 2 };
  const { wrapped } = await alice.call('wrapKey', { handle: own, ...by });
  const asked = { wrapped, label: 'brought', usage: 0, extractable: false };
  const { handle } = (await alice.call('unwrapKey', { ...by, ...asked })).key;

  const { subjects } = await server.report(id);
  const found = subjects.find(({ name }) => name === `${id}/0x${handle}`);
  const [staff] = reportedCells(found, ['staff']);
  assert.equal(staff?.material, onlyThrough('operator', 'tenant'));
  assert.match(found?.notes.join() ?? '', /brought into the HSMs.*--only-copy/);
  assert.match(
    subjects.find(({ name }) => name === `${id}/0x${own}`)?.notes.join() ?? '',
    /as safe as the wrapped copy.*as a readable key/,
  );
  assert.deepEqual(
    reportedCells(subjects[0], ['staff']),
    [{ material: onlyThrough('operator', 'tenant'), use: 'not known' }],
    'the cluster covers its imported keys',
  );

  const objects = new ObjectClient(alice);
  const inClear = await objects.create({ ...AES, TOKEN: true, VALUE: Buffer.alloc(32, 1) });
  const read = await objects.secret({ ...READABLE, TOKEN: true });
  await objects.get(read, 'VALUE');
  const later = (await server.report(id)).subjects;
  for (const [each, material, note] of [
    [inClear, /^O or T\.$/, /imported into the HSMs unencrypted/],
    [read, /not known/, /not sensitive.*gave the key to its owner unencrypted/],
  ] as const) {
    const subject = later.find(({ name }) => name === `${id}/0x${each}`);
    assert.match(reportedCells(subject, ['staff'])[0]?.material ?? '', material);
    assert.match(subject?.notes.join() ?? '', note);
  }
});

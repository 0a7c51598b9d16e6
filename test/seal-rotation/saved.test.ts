/** The note that says which version of the seal is saved, and the copies in a recovery folder. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { registerSave } from '../../src/cli/commands/seal/save.ts';
import { markSaved, readMachineSeals, storeSeals } from '../../src/cli/setup/seal-copies.ts';
import type { SealPlace } from '../../src/keys/seal/changes.ts';
import { createSealFile } from '../../src/keys/seal/file/file.ts';
import { writePermit } from '../../src/keys/seal/permit.ts';
import { savedNotePath } from '../../src/keys/seal/saved.ts';
import { nextSealPath, ServerSeal } from '../../src/keys/seal/server-seal.ts';
import type { SealChange } from '../../src/keys/seal/state.ts';
import { findOperatorSocket } from '../../src/operator/socket.ts';
import { inThisProcess } from '../support/command-line.ts';

function newSeal(t: TestContext, hasRecoveryFolder = true, place: SealPlace = 'server') {
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-saved-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const [path, safe] = [join(folder, 'seal'), join(folder, 'safe')];
  mkdirSync(safe, { mode: 0o700 });
  createSealFile(path);
  copyFileSync(path, join(safe, 'seal'));
  const settings = () => ({
    data: join(folder, 'data'),
    sealCommand: `echo ${'0123456789abcdef'.repeat(4)}`,
    sealPkcs11: null,
    recoveryFolder: hasRecoveryFolder ? safe : null,
  });
  let seal: ServerSeal;
  /** Loads the seal, as a start does. The key host of a cluster then admits a node. */
  function start(): void {
    seal = new ServerSeal(path, settings, undefined, place);
    if (place === 'key-host') seal.writeChangesTo(nextSealPath(path));
  }
  start();
  async function change(asked: SealChange): Promise<void> {
    writePermit(path, asked);
    await seal.call({ call: 'prepare', ...asked });
    await seal.call({ call: 'apply' });
    if (seal.isRotating) await seal.call({ call: 'finish-rotation', families: [] });
  }
  return {
    path,
    safe,
    change,
    start,
    describe: () => seal.describe(),
    lastSaved: () => seal.describe().LastSavedGeneration,
  };
}

test('saving a version that has been replaced meanwhile leaves the seal unsaved', async (t) => {
  const { path, change, lastSaved } = newSeal(t);
  assert.equal(lastSaved(), undefined);
  await change({ change: 'rotate' });
  const { present } = readMachineSeals(path);
  await change({ change: 'rotate' });
  assert.equal(lastSaved(), 1);
  markSaved(present);
  assert.equal(lastSaved(), 2);
  markSaved(readMachineSeals(path).present);
  assert.equal(lastSaved(), undefined);
});

test('a rotation by an earlier release, and a damaged note, count as unsaved', async (t) => {
  const { path, change, lastSaved } = newSeal(t);
  await change({ change: 'rotate' });
  rmSync(savedNotePath(path));
  assert.equal(lastSaved(), 1);
  rmSync(`${path}.generation-1`);
  assert.equal(lastSaved(), undefined);
  writeFileSync(savedNotePath(path), '{');
  assert.equal(lastSaved(), 1);
});

test('a server without a recovery folder never has an unsaved seal', async (t) => {
  const { change, lastSaved } = newSeal(t, false);
  await change({ change: 'rotate' });
  assert.equal(lastSaved(), undefined);
});

test('after several unsaved changes, the earlier seal is kept without its removed slot', async (t) => {
  const { path, safe, change } = newSeal(t);
  await change({ change: 'add', slot: { Kind: 'command' } });
  await change({ change: 'remove', id: 'file' });
  await change({ change: 'rotate' });
  for (const _ of [1, 2]) await storeSeals(safe, readMachineSeals(path));
  assert.deepEqual(readdirSync(safe), ['seal', 'seal.generation-1']);
  for (const name of readdirSync(safe))
    assert.deepEqual(readFileSync(join(safe, name)), readFileSync(join(path, '..', name)));
});

test('a copy with a slot that the machine’s seal has never had is kept', async (t) => {
  const { path, safe, change } = newSeal(t);
  const before = readFileSync(path);
  await change({ change: 'add', slot: { Kind: 'command' } });
  const later = readFileSync(path);
  writeFileSync(join(safe, 'seal'), later);
  writeFileSync(path, before);
  await storeSeals(safe, readMachineSeals(path));
  assert.deepEqual(readFileSync(join(safe, 'seal.generation-1')), later);
});

test('a plain seal, which gets another slot key at each load, counts as saved and is replaced', async (t) => {
  const { path, safe, change, lastSaved } = newSeal(t);
  markSaved(readMachineSeals(path).present);
  assert.equal(lastSaved(), undefined);
  await change({ change: 'add', slot: { Kind: 'command' } });
  assert.equal(lastSaved(), 1);
  await storeSeals(safe, readMachineSeals(path));
  assert.deepEqual(readdirSync(safe), ['seal']);
});

test('the plain seal of another installation is kept', async (t) => {
  const [{ path }, { safe }] = [newSeal(t), newSeal(t)];
  const other = readFileSync(join(safe, 'seal'));
  await storeSeals(safe, readMachineSeals(path));
  assert.deepEqual(readFileSync(join(safe, 'seal.generation-1')), other);
});

test('after a rollback, another seal of the saved generation is unsaved, and replaces no copy', async (t) => {
  const { path, safe, change, start, lastSaved } = newSeal(t);
  await change({ change: 'rotate' });
  const abandoned = readMachineSeals(path);
  await storeSeals(safe, abandoned);
  markSaved(abandoned.present);
  copyFileSync(`${path}.generation-1`, path);
  start();
  await change({ change: 'rotate' });
  assert.equal(lastSaved(), 1);
  await storeSeals(safe, readMachineSeals(path));
  assert.deepEqual(readFileSync(join(safe, 'seal.generation-2')), abandoned.present.bytes);
});

test('a changed seal that is installed on the key hosts of a cluster is unsaved on each', async (t) => {
  const [one, other] = [newSeal(t, true, 'key-host'), newSeal(t, true, 'key-host')];
  await one.change({ change: 'add', slot: { Kind: 'command' } });
  for (const { path, start, lastSaved } of [other, one]) {
    assert.equal(lastSaved(), undefined);
    copyFileSync(nextSealPath(one.path), path);
    start();
    assert.equal(lastSaved(), 1);
    markSaved(readMachineSeals(path).present);
    assert.equal(lastSaved(), undefined);
  }
});

test('`seal save` refuses while a changed seal waits to be installed', async (t) => {
  const { path, safe, change, describe } = newSeal(t, true, 'key-host');
  await change({ change: 'rotate' });
  const data = join(path, '../data');
  mkdirSync(data);
  await using keyHost = createServer((_, response) => response.end(JSON.stringify(describe())));
  await once(keyHost.listen(await findOperatorSocket(data)), 'listening');
  const env = { LOCKHOLM_SEAL: path, LOCKHOLM_RECOVERY_FOLDER: safe };
  const { code, stderr } = await inThisProcess(registerSave, ['save', '--data', data], { env });
  assert.match(stderr, /next-seal is not in force yet/);
  assert.equal(code, 1);
});

/** Returns a saved seal whose only slot is a command. */
async function newCommandSeal(t: TestContext) {
  const made = newSeal(t);
  await made.change({ change: 'add', slot: { Kind: 'command' } });
  await made.change({ change: 'remove', id: 'file' });
  const seals = readMachineSeals(made.path);
  await storeSeals(made.safe, seals);
  markSaved(seals.present);
  return made;
}

for (const isSavedElsewhere of [false, true])
  test(`no copy keeps a replaced only slot${isSavedElsewhere ? ', also after --save-to' : ''}`, async (t) => {
    const { path, safe, change } = await newCommandSeal(t);
    copyFileSync(join(safe, 'seal'), join(safe, 'seal.~1~'));
    await change({ change: 'add', slot: { Kind: 'command' } });
    if (isSavedElsewhere) markSaved(readMachineSeals(path).present, true);
    await storeSeals(safe, readMachineSeals(path));
    assert.deepEqual(readdirSync(safe), ['seal']);
  });

test('without the note, a file slot shows that a copy with a replaced slot has the same root key', async (t) => {
  const { path, safe, change } = await newCommandSeal(t);
  await change({ change: 'add', slot: { Kind: 'command' } });
  await change({ change: 'add', slot: { Kind: 'file' } });
  rmSync(savedNotePath(path));
  await storeSeals(safe, readMachineSeals(path));
  assert.deepEqual(readdirSync(safe), ['seal']);
});

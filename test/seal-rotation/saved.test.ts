/** The note that says which version of the seal is saved, and the copies in a recovery folder. */
import assert from 'node:assert/strict';
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { markSaved, readMachineSeals, storeSeals } from '../../src/cli/setup/seal-copies.ts';
import { createSealFile } from '../../src/keys/seal/file/file.ts';
import { writePermit } from '../../src/keys/seal/permit.ts';
import { savedNotePath } from '../../src/keys/seal/saved.ts';
import { ServerSeal } from '../../src/keys/seal/server-seal.ts';
import type { SealChange } from '../../src/keys/seal/state.ts';

function newSeal(t: TestContext, hasRecoveryFolder = true) {
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-saved-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const [path, safe] = [join(folder, 'seal'), join(folder, 'safe')];
  mkdirSync(safe, { mode: 0o700 });
  createSealFile(path);
  copyFileSync(path, join(safe, 'seal'));
  const seal = new ServerSeal(path, () => ({
    data: join(folder, 'data'),
    sealCommand: `echo ${'0123456789abcdef'.repeat(4)}`,
    sealPkcs11: null,
    recoveryFolder: hasRecoveryFolder ? safe : null,
  }));
  async function change(asked: SealChange): Promise<void> {
    writePermit(path, asked);
    await seal.call({ call: 'prepare', ...asked });
    await seal.call({ call: 'apply' });
    if (seal.isRotating) await seal.call({ call: 'finish-rotation', families: [] });
  }
  return { path, safe, change, lastSaved: () => seal.describe().LastSavedGeneration };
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

/** The supervisor's use of a seal with slots, without a server. */
import assert from 'node:assert/strict';
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, test } from 'node:test';
import { parseKeyUri } from '../../src/base/crypto/pkcs11-uri.ts';
import { machineOf } from '../../src/custody-report/sources/machines/machine.ts';
import { encodeDocument, newFileSlot, type SealDocument } from '../../src/keys/seal/file/document.ts';
import { createSealFile, loadSeal, openByFile, requireOpened } from '../../src/keys/seal/file/file.ts';
import { hostSecretOf } from '../../src/keys/seal/file/host-secret.ts';
import { writePermit } from '../../src/keys/seal/permit.ts';
import { ServerSeal } from '../../src/keys/seal/server-seal.ts';
import type { NewSlot, SealChange } from '../../src/keys/seal/state.ts';
import { readVectors } from '../support/vectors.ts';
import { shareOf, twoOfThree } from './commands.ts';

type Vector = { seal: SealDocument } & Record<
  'rootKey' | 'formerKey' | 'family' | 'hostSecret' | 'commandOutput',
  string
>;
const { slots: vector } = readVectors<{ slots: Vector }>('seal-file');
const SALTED = 'echo "secret $SEAL_SALT"';

let data = '';
let path = '';
let sealCommand: string | null;
let seal: ServerSeal;
const load = () => new ServerSeal(path, () => ({ data, sealCommand, sealPkcs11: null }));

beforeEach(() => {
  data = mkdtempSync(join(tmpdir(), 'lockholm-test-'));
  path = join(data, 'seal');
  sealCommand = SALTED;
  createSealFile(path);
  seal = load();
});
afterEach(() => rmSync(data, { recursive: true }));

async function change(asked: SealChange) {
  writePermit(path, asked);
  await seal.call({ call: 'prepare', ...asked });
  return seal.call({ call: 'apply' });
}
const add = (slot: NewSlot) => change({ change: 'add', slot });
const remove = (id: string) => change({ change: 'remove', id });
const send = async (name: string) =>
  seal.call({ call: 'share', share: await shareOf(name, seal.describe()) });
async function rotate(...families: string[]) {
  await change({ change: 'rotate' });
  await seal.call({ call: 'finish-rotation', families });
}

test('a seal with slots has the documented format', () => {
  writeFileSync(path, JSON.stringify(vector.seal));
  const { seal: read } = loadSeal(path);
  for (const keys of [
    openByFile(read),
    requireOpened(read, read.slots[1] ?? assert.fail(), Buffer.from(vector.commandOutput)),
  ])
    assert.deepEqual(
      [keys.root.export(), keys.former?.export(), hostSecretOf(keys, vector.family)].map((key) =>
        key?.toString('hex'),
      ),
      [vector.rootKey, vector.formerKey, vector.hostSecret],
    );
});

test('a damaged seal is refused, and so is one with a planted slot', async () => {
  await add({ Kind: 'command' });
  const text = readFileSync(path, 'utf8');
  const { seal: read } = loadSeal(path);
  for (const damaged of [text.slice(0, -9), text.replace('"generation": 1', '"generation": 2')]) {
    writeFileSync(path, damaged);
    assert.throws(load, { code: 'torn', message: /damaged/ });
  }
  writeFileSync(
    path,
    encodeDocument({ ...read, slots: [...read.slots, newFileSlot(openByFile(read).root)] }),
  );
  assert.throws(load, /was edited/);
});

test('a seal without a file slot may be readable, but not writable by others', async () => {
  await add({ Kind: 'command' });
  chmodSync(path, 0o644);
  assert.throws(load, { code: 'permissions' });
  chmodSync(path, 0o600);
  await remove('file');
  chmodSync(path, 0o644);
  assert.equal(load().isOpen, false);
  chmodSync(path, 0o664);
  assert.throws(load, { code: 'permissions' });
});

test('a program that could not open the seal later is refused, and nothing is written', async () => {
  const before = readFileSync(path);
  for (const [command, message] of [
    [null, /setting seal-command is missing/],
    ['echo short', /fewer than 32 bytes/],
    [`${SALTED} $$`, /two different keys/],
    [`${SALTED}; echo broken >&2; exit 3`, /exited with 3: broken/],
    [`while :; do ${SALTED}; done`, /more than 4096 bytes/],
  ] as const) {
    sealCommand = command;
    await assert.rejects(add({ Kind: 'command' }), message);
  }
  assert.deepEqual(readFileSync(path), before);
});

test('a slot is removed only while another one is proved to open', async () => {
  await assert.rejects(remove('file'), /add another one first/);
  await add(twoOfThree);
  await add({ Kind: 'command' });
  sealCommand = `${SALTED} changed`;
  await send('ana');
  await send('ana');
  await assert.rejects(remove('file'), /2 of its share holders must run.*is not the one/);
  await assert.rejects(rotate(), /slot command does not open/);
  await send('cho');
  assert.deepEqual(
    (await remove('file')).Slots.map(({ Id }) => Id),
    ['quorum-1', 'command'],
  );
});

test('a wrong share is named, and the right ones are kept', async () => {
  await add(twoOfThree);
  for (const name of ['ana', 'ben']) await send(name);
  await remove('file');
  const { root } = seal.keys();
  seal = load();
  await send('ana');
  const share = await shareOf('cho', seal.describe());
  await assert.rejects(
    seal.call({ call: 'share', share: share.replace(' cho ', ' ben ') }),
    /share of ben is wrong/,
  );
  await assert.rejects(
    seal.call({ call: 'share', share: share.replace(/ \S+\n/, ' AAAA') }),
    /share of cho is wrong/,
  );
  assert.equal(seal.isOpen, false);
  await send('ben');
  assert.ok(seal.keys().root.equals(root));
});

test('a program that exits with 77 is tried once', async () => {
  await add({ Kind: 'command' });
  await remove('file');
  sealCommand = `echo >> ${data}/tries; exit 77`;
  seal = load();
  for (let i = 0; i < 2; i++) await seal.tryPrograms(new AbortController().signal);
  assert.equal(readFileSync(join(data, 'tries'), 'utf8'), '\n');
});

test('changes of the seal do not retry a refused credential either', async () => {
  await add({ Kind: 'command' });
  sealCommand = `echo >> ${data}/tries; exit 77`;
  for (const attempt of [rotate, () => remove('file'), () => add({ Kind: 'command' })])
    await assert.rejects(attempt(), /exited with 77/);
  assert.equal(readFileSync(join(data, 'tries'), 'utf8'), '\n');
});

test('rotations keep the host secrets of existing HSM families only', async () => {
  const secrets = () =>
    ['old', 'later', 'new'].map((family) => hostSecretOf(seal.keys(), family).toString('hex'));
  const first = secrets();
  await rotate('old');
  const second = secrets();
  await rotate('later');
  seal = load();
  assert.deepEqual(secrets().slice(0, 2), [first[0], second[1]]);
  assert.equal(new Set([...first, ...second, ...secrets()]).size, 6);
});

test('a seal that was replaced under the running server is not changed', async () => {
  rmSync(path);
  createSealFile(path);
  await assert.rejects(rotate(), /replaced after the start/);
});

test('a rotation does not overwrite the earlier seal of other data', async () => {
  await rotate();
  const earlier = readFileSync(`${path}.generation-1`);
  rmSync(path);
  createSealFile(path);
  seal = load();
  await assert.rejects(change({ change: 'rotate' }), /generation-1 has another root key/);
  assert.deepEqual(readFileSync(`${path}.generation-1`), earlier);

  // A crash may leave a copy of this seal there.
  writeFileSync(`${path}.generation-1`, readFileSync(path));
  await add({ Kind: 'command' });
  await rotate();
});

test('the custody report goes by the weakest slot, also a removed or retired one', async () => {
  const facts = async () => {
    const { isThere, needsQuorum = false } = (
      await machineOf({ data, seal: (call) => seal.call(call), endpoint: () => '' }, '::1')
    ).seal;
    return { isThere, needsQuorum };
  };
  const weak = { isThere: true, needsQuorum: false };
  const forget = async (generation: number) => {
    assert.deepEqual(await facts(), await rotate().then(facts));
    rmSync(`${path}.generation-${generation}`);
  };
  await add({ Kind: 'command' });
  await remove('file');
  await forget(1);
  assert.deepEqual(await facts(), weak);
  await add({ Kind: 'command', OffDisk: true });
  assert.deepEqual(await facts(), weak);
  await forget(2);
  assert.deepEqual(await facts(), weak, 'a TPM is stolen with the machine');
  await add(twoOfThree);
  for (const name of ['ana', 'ben']) await send(name);
  await remove('command');
  await forget(3);
  assert.deepEqual(await facts(), { isThere: false, needsQuorum: true });
});

test('the URI of a device has no PIN, and absolute paths', () => {
  const uri = 'pkcs11:token=my%20seal?module-path=/m.so&pin-source=file:/pin';
  const { token, object, pinFile } = parseKeyUri(uri) ?? assert.fail();
  assert.deepEqual([token, object, pinFile], ['my seal', 'lockholm-seal', '/pin']);
  for (const wrong of [
    `${uri}&pin-value=1234`,
    `${uri}&token=other`,
    uri.replace('/m.so', 'm.so'),
    `${uri}%`,
  ])
    assert.equal(parseKeyUri(wrong), undefined);
});

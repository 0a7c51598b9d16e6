/** What the supervisor checks before it creates, opens or writes a seal, and before a restore. */
import assert from 'node:assert/strict';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, test } from 'node:test';
import { databasePath } from '../../src/base/files/data-files.ts';
import { newDomainState, sealDomainState } from '../../src/keys/engine/domain-state.ts';
import { createSeal } from '../../src/keys/seal/create.ts';
import { createSealFile } from '../../src/keys/seal/file/file.ts';
import { type FindShares, requireOpenSeal } from '../../src/keys/seal/offline-unseal.ts';
import { recordSealUser, requireUnusedSeal, usersNotePath } from '../../src/keys/seal/owner.ts';
import { writePermit } from '../../src/keys/seal/permit.ts';
import type { SealFileSettings } from '../../src/keys/seal/program.ts';
import { backupKeyIn, requireSealOpens } from '../../src/keys/seal/restore-check.ts';
import { ServerSeal } from '../../src/keys/seal/server-seal.ts';
import {
  MAX_FAMILIES,
  type NewSlot,
  retiredPath,
  type SealChange,
  type SealRequest,
} from '../../src/keys/seal/state.ts';
import { SealClient } from '../../src/seal-rotation/client.ts';
import type { Settings } from '../../src/settings/settings.ts';
import { shareOf, twoOfThree } from './commands.ts';

const SALTED = 'echo "secret $SEAL_SALT"';
let data = '';
let path = '';
let sealCommand = '';
let seal: ServerSeal;
const settings = (file = path) => ({ data, seal: file, sealCommand, sealPkcs11: null }) as Settings;

beforeEach(() => {
  data = mkdtempSync(join(tmpdir(), 'lockholm-test-'));
  path = join(data, 'seal');
  sealCommand = SALTED;
  createSealFile(path);
  seal = new ServerSeal(path, settings);
});
afterEach(() => rmSync(data, { recursive: true }));

function prepare(asked: SealChange) {
  writePermit(path, asked);
  return seal.call({ call: 'prepare', ...asked });
}
const change = (asked: SealChange) => prepare(asked).then(() => seal.call({ call: 'apply' }));
const add = (slot: NewSlot) => change({ change: 'add', slot });
const finishRotation = () => seal.call({ call: 'finish-rotation', families: [] });
const rotate = () => change({ change: 'rotate' }).then(finishRotation);
const problems = () => seal.describe().Slots.flatMap(({ Id, Problem }) => (Problem ? [Id] : []));
const noShares = async () => [];
const twoShares = () => Promise.all(['ana', 'ben'].map((name) => shareOf(name, seal.describe())));
async function sendShares() {
  for (const share of await twoShares()) await seal.call({ call: 'share', share });
}
async function keepOnlyQuorum() {
  await add(twoOfThree);
  await sendShares();
  await change({ change: 'remove', id: 'file' });
}

test('no program is run for a new seal whose folder is missing, or writable by others', async () => {
  sealCommand = 'exit 1';
  await assert.rejects(createSeal(settings(join(data, 'disk/seal'))), /does not exist: create it, or mount/);
  chmodSync(data, 0o777);
  await assert.rejects(createSeal(settings(`${path}-new`)), { code: 'permissions' });
});

test('a seal in a data folder belongs to that folder, without a note', () => {
  recordSealUser(path, data);
  assert.equal(existsSync(usersNotePath(path)), false);
  requireUnusedSeal(path, '/new');
  writeFileSync(databasePath(data), '');
  assert.throws(() => requireUnusedSeal(path, '/new'), /belongs to a server/);
});

test('the seal of another data folder is not adopted, and is rotated only once that data is gone', async () => {
  const other = join(data, 'other');
  mkdirSync(other);
  writeFileSync(databasePath(other), '');
  recordSealUser(path, other);
  assert.throws(() => requireUnusedSeal(path, data), /belongs to a server.*or remove .*used-by/);
  await assert.rejects(rotate(), /other uses the same seal/);
  rmSync(databasePath(other));
  assert.equal((await rotate()).Generation, 2);
});

for (const asked of [{ change: 'rotate' }, { change: 'add', slot: { Kind: 'file' } }] as const)
  test(`${asked.change} writes nothing if the seal is replaced after the change was prepared`, async () => {
    await prepare(asked);
    rmSync(path);
    createSealFile(path);
    const replacement = readFileSync(path);
    await assert.rejects(seal.call({ call: 'apply' }), /replaced after the start/);
    await assert.rejects(prepare(asked), /replaced after the start/);
    assert.deepEqual([readFileSync(path), existsSync(retiredPath(path, 1))], [replacement, false]);
  });

test('a change needs a permit for exactly that change, which expires and is spent', async () => {
  const asked = { change: 'add', slot: twoOfThree } as const;
  const ask = () => seal.call({ call: 'prepare', ...asked });
  await assert.rejects(ask(), /No command has permitted/);
  writePermit(path, { change: 'add', slot: { ...twoOfThree, Threshold: 3 } });
  writePermit(`${path}-of-another-server`, asked);
  writePermit(path, asked, Date.now() - 3_600_000);
  await assert.rejects(ask(), /No command has permitted/);
  await change(asked);
  await assert.rejects(ask(), /No command has permitted/);
});

test('a prepared change is not applied once its command has withdrawn the permit', async () => {
  const permit = writePermit(path, { change: 'rotate' });
  await seal.call({ call: 'prepare', change: 'rotate' });
  rmSync(permit);
  await assert.rejects(seal.call({ call: 'apply' }), /No command has permitted/);
  assert.equal(seal.describe().Generation, 1);
});

test('only a rotation can be finished, and only with a bounded list of cluster ids', async () => {
  await assert.rejects(finishRotation(), /not being rotated/);
  await change({ change: 'rotate' });
  const before = readFileSync(path);
  const tooMany = Array.from({ length: MAX_FAMILIES + 1 }, (_, i) => `cluster-${i}`);
  for (const families of [tooMany, ['c'.repeat(33)], [{}], 'text'])
    await assert.rejects(seal.call({ call: 'finish-rotation', families } as SealRequest), /at most/);
  await assert.rejects(seal.call(JSON.parse('{"call": "other", "families": []}')), /no such call/);
  assert.deepEqual(readFileSync(path), before);
});

test('a seal behind a symbolic link is not changed', async () => {
  await keepOnlyQuorum();
  renameSync(path, join(data, 'mounted'));
  symlinkSync('mounted', path);
  await assert.rejects(prepare({ change: 'rotate' }), /cannot be changed: it is a symbolic link/);
});

test('a seal is not changed during its rotation', async () => {
  await change({ change: 'rotate' });
  await assert.rejects(prepare({ change: 'rotate' }), /is being rotated/);
});

test('the keys of a file slot are not kept in memory after a rotation, but the backup key is', async () => {
  await rotate();
  rmSync(path);
  assert.throws(() => seal.keys(), { code: 'missing' });
  assert.equal((await seal.call({ call: 'backup-key' })).BackupKey?.generation, 2);
});

test('a proved quorum is not written again, and text that is no share is refused', async () => {
  await keepOnlyQuorum();
  const before = readFileSync(path);
  await sendShares();
  assert.deepEqual(readFileSync(path), before);
  await assert.rejects(seal.call({ call: 'share', share: 'hello' }), /not a decrypted share/);
});

test('a check reports a failing program until it works again, and does not count as an opening', async () => {
  await add(twoOfThree);
  await add({ Kind: 'command' });
  sealCommand = 'exit 1';
  await seal.call({ call: 'check' });
  assert.deepEqual(problems(), ['command']);
  sealCommand = SALTED;
  const { Slots, OpenedBy } = await seal.call({ call: 'check' });
  assert.deepEqual([problems(), OpenedBy?.Slot], [[], 'file']);
  assert.deepEqual(Slots[0], { Id: 'file', Kind: 'file', OffDisk: false, Fixed: false, Proved: true });
});

test('a server that stops runs no more programs, and does not blame the one that it ends', async () => {
  await add({ Kind: 'command' });
  await change({ change: 'remove', id: 'file' });
  seal = new ServerSeal(path, settings);
  const stop = new AbortController();
  const trying = seal.tryPrograms(stop.signal);
  stop.abort();
  await trying;
  await seal.tryPrograms(stop.signal);
  assert.deepEqual([seal.isOpen, problems()], [false, []]);
});

test('a node writes a change to another file, and keeps its own seal with its problems', async () => {
  await add({ Kind: 'command' });
  const before = readFileSync(path);
  seal = new ServerSeal(path, settings, `${path}.next`);
  sealCommand = 'exit 1';
  await seal.tryPrograms();
  const { Next } = await change({ change: 'remove', id: 'command' });
  assert.deepEqual(
    Next?.Slots.map(({ Id }) => Id),
    ['file'],
  );
  assert.deepEqual([readFileSync(path), problems()], [before, ['command']]);
});

test('an unreadable copy of the seal counts as a key in clear', () => {
  writeFileSync(`${path}.bak`, 'damaged');
  assert.equal(seal.describe().Copies?.[0]?.Slots[0]?.Kind, 'file');
});

test('the API process reports the advice of the supervisor as SealException', async () => {
  const client: SealClient = new SealClient((id) =>
    queueMicrotask(() => client.answered(id, { problem: 'Wait.' })),
  );
  await assert.rejects(client.call({ call: 'apply' }), { code: 'SealException', message: 'Wait.' });
});

test('the key of a backup needs an open seal, and the refusal says whose shares open it', async () => {
  const openBackupKey = async (...given: [SealFileSettings, FindShares]) =>
    (await (await requireOpenSeal(...given, 'It is encrypted')).call({ call: 'backup-key' })).BackupKey;
  const key = await openBackupKey(settings(), noShares);
  await keepOnlyQuorum();
  await assert.rejects(openBackupKey(settings(), noShares), /2 of ana, ben, cho: name the file of each/);
  assert.deepEqual(await openBackupKey(settings(), twoShares), key);
});

/** Takes a backup, and returns the check of a seal file against it. */
function backUp(isEncrypted = false) {
  const domainState = sealDomainState(seal.keys().root, newDomainState(0, false), Buffer.alloc(12));
  return (file: string) =>
    requireSealOpens(settings(file), { generation: 1, time: 0, domainState, isEncrypted }, noShares);
}

test('a restore accepts its own seal or none, but not that of another server', async () => {
  const check = backUp();
  const other = join(data, 'other');
  assert.deepEqual([await check(path), await check(other)], [await backupKeyIn(seal), 'absent']);
  createSealFile(other);
  await assert.rejects(check(other), /cannot decrypt the recovery point.*Name generation 1 of the seal/);
});

test('a restore of encrypted rows refuses a seal that is absent or stays sealed', async () => {
  const check = backUp(true);
  await assert.rejects(check(join(data, 'other')), /is encrypted, and there is no seal at .* with --seal/);
  await keepOnlyQuorum();
  await assert.rejects(check(path), /is encrypted, and no slot opened .*name the file of each with --share/s);
});

test('during a rotation, a restore of encrypted rows from before it names the earlier seal', async () => {
  const checkEarlier = backUp(true);
  await change({ change: 'rotate' });
  await assert.rejects(checkEarlier(path), /seal\.generation-1 does: name it with --seal/);
});

test('a restore from before a rotation names the earlier seal', async () => {
  const check = backUp();
  await rotate();
  await assert.rejects(check(path), /seal.generation-1 does: name it with --seal/);
});

test('a restore evaluates a closed seal by its generation', async () => {
  await keepOnlyQuorum();
  const check = backUp();
  assert.equal(await check(path), 'closed');
  await change({ change: 'rotate' });
  assert.equal(await check(path), 'closed');
  await finishRotation();
  await assert.rejects(check(path), /seal.generation-1 is of the right generation/);
});

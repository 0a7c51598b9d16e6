/** An HSM's files when another program changes them, and when the disk fails. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import fs from 'node:fs';
import { type TestContext, test } from 'node:test';
import type { RecordRef } from '../../../src/keys/hsm/files/log.ts';
import { decodeValue, encodeValue, kinds } from '../../../src/keys/hsm/files/objects.ts';
import { formatSuperblock, readSuperblock } from '../../../src/keys/hsm/files/superblock.ts';
import { TamperWatch } from '../../../src/keys/hsm/files/tamper-watch.ts';
import { HsmError } from '../../../src/keys/hsm/protocol/errors.ts';
import { lockedParts, openStore } from '../../../src/keys/hsm/unlock/open-store.ts';
import { failingWith } from '../../support/replace-builtin.ts';
import { createStore, flipped, IDS, NONE, randomKey, type StoreFixture } from './store-fixture.ts';

const MINUTE_MS = 60_000;
const ignore = () => undefined;
/** In a record, the length and the number come first, then the nonce and the content. */
const NUMBER_END = 12;
const CONTENT_AT = 24;
const TAG_SIZE = 16;
const zeroed = (log: Buffer, { offset, size }: RecordRef) =>
  log.fill(0, offset + NUMBER_END, offset + CONTENT_AT + size);

/** Stores an object, and returns the position of its record. */
function addRecord({ store, vault }: StoreFixture): RecordRef {
  const offset = store.log.end.end;
  vault.put('share', `${offset}/alice`, {});
  return { offset, size: store.log.end.end - offset - CONTENT_AT - TAG_SIZE };
}

const start = ({ restart, key, audit }: StoreFixture, mark = { records: 0, tag: NONE as Uint8Array }) =>
  openStore(IDS.hsmId, restart(), key, audit, mark, ignore);

/** Starts a watch with a mock clock. `reactions` gets what was altered, and whether it is a rollback. */
function watchFiles(t: TestContext, files: StoreFixture) {
  t.mock.timers.enable({ apis: ['setInterval', 'setTimeout', 'Date'], now: 1000 });
  t.mock.method(performance, 'now', () => Date.now());
  const reactions: unknown[] = [];
  const watch = new TamperWatch((what, isRollback) => {
    reactions.push([what, isRollback]);
    return new HsmError('tampered', what);
  });
  watch.begin(files);
  return { watch, reactions };
}

const logDamage: Record<string, (log: Buffer, last: RecordRef) => Buffer> = {
  'a changed record': (log, { offset }) => flipped(log, offset + CONTENT_AT),
  'a missing record': (log, { offset }) => log.subarray(0, offset),
  'a record that was overwritten without a deletion': zeroed,
};
for (const [what, damage] of Object.entries(logDamage))
  test(`${what} is noticed at the next use, and at the next start`, (t) => {
    const files = createStore(t);
    const last = addRecord(files);
    const { watch, reactions } = watchFiles(t, files);
    assert.ok('vault' in start(files));
    files.edit('log', (log) => damage(log, last));
    assert.throws(() => watch.check(), { code: 'tampered' });
    assert.deepEqual(reactions, [['the log', false]]);
    assert.deepEqual(start(files), { altered: 'the log' });
  });

const erasedDamage: typeof logDamage = {
  number: (log, { offset }) => flipped(log, offset + NUMBER_END - 1),
  content: (log, { offset }) => flipped(log, offset + CONTENT_AT),
};
for (const [what, damage] of Object.entries(erasedDamage))
  test(`the ${what} of an erased record cannot be changed, although no tag covers it`, (t) => {
    const files = createStore(t);
    const record = addRecord(files);
    files.store.log.overwrite(record);
    const open = () => files.restart().open(files.key, ignore);
    assert.deepEqual(open().at(-1), { ref: record, content: undefined });
    files.edit('log', (log) => damage(log, record));
    assert.throws(open, { code: 'tampered', message: 'the log was altered' });
  });

const otherDamage: readonly (readonly [string, string, (files: StoreFixture) => void])[] = [
  ['a changed slot', 'the superblock', ({ edit }) => edit('slotA', (slot) => flipped(slot, 20))],
  ['a changed audit entry', 'the audit log', ({ edit }) => edit('audit', (lines) => flipped(lines, 20))],
  [
    'a deleted file',
    'the log',
    ({ edit, path }) => {
      edit('log', (same) => same);
      fs.rmSync(path('log'));
    },
  ],
];
for (const [what, altered, damage] of otherDamage)
  test(`${what} is noticed at the next use, and is not mistaken for a rollback`, (t) => {
    const files = createStore(t);
    files.audit.begin();
    const { watch, reactions } = watchFiles(t, files);
    damage(files);
    assert.throws(() => watch.check(), { code: 'tampered' });
    assert.deepEqual(reactions, [[altered, false]]);
  });

test('a file that was written again with the same bytes is accepted, and nothing is added to an altered one', (t) => {
  const files = createStore(t);
  watchFiles(t, files);
  files.edit('log', (same) => same);
  addRecord(files);
  files.edit('log', (log) => flipped(log, -1));
  const before = fs.readFileSync(files.path('log'));
  assert.throws(() => addRecord(files), { code: 'tampered' });
  assert.deepEqual(fs.readFileSync(files.path('log')), before);
});

test('the uses of one millisecond share one look at the files', (t) => {
  const files = createStore(t);
  const { watch } = watchFiles(t, files);
  watch.check();
  files.edit('log', (log) => flipped(log, -1));
  watch.check();
  t.mock.timers.tick(1);
  assert.throws(() => watch.check(), { code: 'tampered' });
});

for (const isEnded of [false, true])
  test(`the verification of each minute ${isEnded ? 'stops when the watch ends' : 'finds damage in an idle HSM'}`, (t) => {
    const files = createStore(t);
    addRecord(files);
    const { watch, reactions } = watchFiles(t, files);
    files.edit('log', (log) => flipped(log, -1));
    t.mock.timers.tick(MINUTE_MS);
    if (isEnded) watch.end();
    t.mock.timers.tick(1000);
    assert.deepEqual(reactions, isEnded ? [] : [['the log', false]]);
  });

test('older files count as a rollback only if they are authentic and whole', (t) => {
  const files = createStore(t);
  const { store, edit } = files;
  const older = store.facts ?? assert.fail();
  const putBack = files.keepCopy();
  addRecord(files);
  putBack();
  assert.equal(store.isRolledBack, true);
  edit('log', (log) => flipped(log, -1));
  assert.equal(store.isRolledBack, false);
  putBack();
  for (const slot of ['slotA', 'slotB'] as const) edit(slot, () => formatSuperblock({ ...older, mode: 1 }));
  assert.equal(store.isRolledBack, false);
  putBack();
  t.mock.method(store.files[0], 'read', failingWith('EIO'));
  assert.throws(() => store.isRolledBack, { code: 'EIO' });
});

test("a start refuses files that are older than the host's mark, or that took another course before it", (t) => {
  const files = createStore(t);
  const { records, tag } = files.store.log.end;
  assert.ok('vault' in start(files, { records, tag }));
  assert.deepEqual(start(files, { records: records + 1, tag }), { older: true });
  assert.deepEqual(start(files, { records, tag: Buffer.alloc(TAG_SIZE) }), { older: true });
});

test('the end of the audit log is stored once, and a start then refuses a shorter log', (t) => {
  const files = createStore(t);
  const { store, audit } = files;
  audit.begin();
  store.recordAuditEnd();
  const stored = store.facts;
  store.recordAuditEnd();
  assert.deepEqual(store.facts, stored);
  assert.deepEqual(start({ ...files, audit: createStore(t).audit }), { altered: 'the audit log' });
  assert.deepEqual(audit.read(1000, 1), []);
});

test("a superblock is not authentic under another store's key", (t) => {
  const store = createStore(t).restart();
  assert.throws(() => store.open(randomKey(), ignore), { message: 'the superblock was altered' });
  assert.equal(store.authentic, false);
});

test('a slot that is torn, changed or of another format is not parsed', (t) => {
  const block = createStore(t).store.facts ?? assert.fail();
  const slot = formatSuperblock(block);
  const withHash = (bytes: Buffer) => Buffer.concat([bytes, hash('sha256', bytes, 'buffer')]);
  const damaged = {
    torn: slot.subarray(0, -1),
    changed: flipped(slot, 20),
    'another magic': withHash(flipped(slot.subarray(0, -32), 0)),
    'another version': formatSuperblock({ ...block, version: block.version + 1 }),
    'no body': withHash(Buffer.concat([slot.subarray(0, 8)], 12)),
  };
  assert.equal(readSuperblock(slot)?.generation, block.generation);
  for (const [what, bytes] of Object.entries(damaged)) assert.equal(readSuperblock(bytes), undefined, what);
  assert.throws(() => lockedParts(undefined, undefined), { code: 'state' });
});

for (const names of [['log'], ['slotA', 'slotB']] as const)
  test(`a change that does not fit into ${names.join(' or ')} is refused, and the next one takes its place`, (t) => {
    const files = createStore(t);
    for (const code of ['ENOSPC', 'EDQUOT', 'EFBIG']) {
      using _ = files.failWrites(code, names);
      assert.throws(() => files.vault.put('share', 'refused', {}), { code: 'full' });
    }
    files.vault.put('share', 'kept', {});
    const opened = start(files);
    assert.deepEqual('vault' in opened && [...opened.vault.entries('share')], [['kept', {}]]);
  });

test('a full disk is found before a change begins, and so is a record that could not be read again', (t) => {
  const { store, failWrites } = createStore(t);
  assert.throws(() => store.append(Buffer.alloc(2 ** 20 + 1)), /log is full/);
  using _ = failWrites('ENOSPC');
  assert.throws(() => store.requireSpace(), { code: 'full' });
});

/** Each prepares a write that must not fail for lack of space, and returns it. */
const optionalWrites: Record<string, (files: StoreFixture, t: TestContext) => () => unknown> = {
  'a note in the audit log':
    ({ audit }) =>
    () =>
      audit.note('STOP', {}),
  "a member's position":
    ({ vault }) =>
    () =>
      vault.advanceSequences([{ origin: 'b', sequence: vault.sequence('b') + 1 }]),
  'the repair of a slot': ({ edit, restart, key }) => {
    edit('slotA', () => NONE);
    return () => restart().open(key, ignore);
  },
  'the end of the audit log': (files, t) => {
    const { watch } = watchFiles(t, files);
    files.audit.begin();
    return () => watch.recordAuditEnd();
  },
};
for (const [what, prepare] of Object.entries(optionalWrites))
  test(`${what} is skipped on a full disk, but a broken disk is reported`, (t) => {
    const files = createStore(t);
    const write = prepare(files, t);
    using _full = files.failWrites('ENOSPC');
    write();
    using _broken = files.failWrites('EIO');
    assert.throws(write, { code: 'EIO' });
  });

test('a member can change no local object, and a change that it repeats is stored once', (t) => {
  const { vault, store } = createStore(t);
  const change = {
    kind: kinds.share.number,
    id: 'x',
    origin: 'b',
    sequence: 1,
    clock: 9,
    removed: false,
    content: NONE,
  };
  for (const kind of [99, kinds.erased.number])
    assert.throws(() => vault.receive({ ...change, kind }), { code: 'refused', message: /unknown kind/ });
  vault.receive(change);
  const { end } = store.log;
  vault.receive(change);
  assert.deepEqual(store.log.end, end);
  assert.throws(() => vault.draftReceived({ ...change, kind: 99 }), { code: 'tampered' });
});

test('the record of a key in a device has only its label, and unknown types of material are refused', () => {
  const key = {
    label: '',
    owner: '',
    usage: 0,
    origin: 0,
    extractable: false,
    neverExtractable: true,
    created: 0,
    lineage: '',
    checkValue: NONE,
  };
  const material = { type: 'device', label: 'outside' } as const;
  assert.deepEqual(decodeValue('key', encodeValue('key', { ...key, material })).material, material);
  const unknown = encodeValue('key', { ...key, material: { type: 'none' } }).with(-1, 99);
  assert.throws(() => decodeValue('key', unknown), /unknown type of material/);
});

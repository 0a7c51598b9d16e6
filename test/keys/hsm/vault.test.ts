import assert from 'node:assert/strict';
import { createSecretKey, type KeyObject } from 'node:crypto';
import { closeSync, futimesSync, mkdtempSync, openSync, readSync, rmSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { encodeValue } from '../../../src/keys/hsm/files/objects.ts';
import { HsmStore, type StoreMetadata } from '../../../src/keys/hsm/files/store.ts';
import { type Change, Vault } from '../../../src/keys/hsm/files/vault.ts';
import { keyOf } from '../../../src/keys/hsm/objects/key-record.ts';
import { HsmError } from '../../../src/keys/hsm/protocol/errors.ts';

const folder = mkdtempSync(join(tmpdir(), 'lockholm-vault-'));
const fds: number[] = [];
after(() => {
  for (const fd of fds) closeSync(fd);
  rmSync(folder, { recursive: true });
});

/** A store on a disk with space for a limited number of records. */
class SmallStore extends HsmStore {
  room = Number.POSITIVE_INFINITY;
  override append(content: Uint8Array): ReturnType<HsmStore['append']> {
    if (this.room <= 0) throw new HsmError('full', 'no room');
    this.room -= 1;
    return super.append(content);
  }
}

const none = Buffer.alloc(0);
const facts: Omit<StoreMetadata, 'wraps'> = {
  clusterId: 'cluster',
  hsmId: 'a',
  mode: 0,
  tamperAnswer: 0,
  zeroized: false,
  lockedKey: none,
  lockedCertificate: '',
  clusterCertificate: '',
  trustAnchor: '',
  opensWith: none,
};

/** An empty vault, and a function that opens its files again. */
function begin(hsmId: string): { vault: Vault; store: SmallStore; log: number; reopen: () => Vault } {
  const [log = 0, slotA = 0, slotB = 0] = ['log', 'a', 'b'].map((name) =>
    openSync(join(folder, `${hsmId}-${fds.length}-${name}`), 'w+', 0o600),
  );
  fds.push(log, slotA, slotB);
  const files = { log, slotA, slotB };
  const noAudit = () => ({ sequence: 0, hash: '' });
  let storageKey: KeyObject | undefined;
  const store = new SmallStore(files, noAudit);
  const vault = new Vault(hsmId, store);
  vault.rewrite(facts, (key) => {
    storageKey = key;
    return [];
  });
  const reopen = (): Vault => {
    const again = new SmallStore(files, noAudit);
    again.room = store.room;
    const opened = new Vault(hsmId, again);
    opened.replay(again.open(storageKey as KeyObject, () => undefined));
    return opened;
  };
  return { vault, store, log, reopen };
}

const readBytes = (fd: number, at: number, size: number): Buffer => {
  const out = Buffer.alloc(size);
  readSync(fd, out, 0, size, at);
  return out;
};
function verified(store: HsmStore) {
  const steps = store.verify();
  for (;;) {
    const { done, value } = steps.next();
    if (done) return value;
  }
}

const newKey = () =>
  keyOf('alice', {
    label: 'k',
    usage: 'data',
    origin: 'generated',
    extractable: false,
    material: createSecretKey(Buffer.alloc(32, 7)),
  });
const user = { role: 1, salt: none, verifier: none, version: 'v' };
const all = new Map<string, number>();
const changeOf = (part: Partial<Change>): Change => ({
  kind: 3,
  id: 'bob',
  origin: 'b',
  sequence: 1,
  clock: 1,
  removed: false,
  content: encodeValue('user', user),
  ...part,
});

test('on a full disk a key is deleted, and its record is overwritten later', () => {
  const { vault, store, reopen } = begin('a');
  vault.put('key', '01', newKey());
  store.room = 1;
  vault.remove('key', '01');
  assert.equal(vault.get('key', '01'), undefined);
  assert.equal(vault.count('erased'), 0);
  assert.equal(vault.unerased, 1);
  assert.equal(reopen().count('key'), 0, 'a start without room is none with an altered log');
  store.room = 2;
  vault.put('share', '02/alice', {});
  assert.deepEqual([vault.count('erased'), vault.unerased], [1, 0]);
  assert.equal(reopen().count('erased'), 1);
});

test('changes before a failure are sent with the next ones', () => {
  const { vault, store } = begin('a');
  vault.put('share', '01/alice', {});
  const told = vault.revision;
  store.room = 1;
  vault.remove('share', '01/alice');
  assert.throws(() => vault.put('share', '02/alice', {}), { code: 'full' });
  store.room = 1;
  vault.put('user', 'bob', user);
  assert.deepEqual(
    vault.changesSince(told).map(({ id, removed, sequence }) => [id, removed, sequence]),
    [
      ['01/alice', true, 2],
      ['bob', false, 3],
    ],
  );
  store.room = 1;
  const received = changeOf({ id: 'other', sequence: 9 });
  const { revision } = vault;
  vault.receive(received);
  assert.deepEqual(vault.changesSince(revision), [received], 'the changes of others are forwarded');
  vault.receive(received);
  assert.equal(vault.revision, revision + 1, 'but only once');
});

test('a store is verified in steps while it changes', () => {
  const { vault, store, log } = begin('a');
  for (let i = 0; i < 1200; i += 1) vault.put('key', `${i}`, newKey());
  const steps = store.verify();
  let parts = 0;
  for (let step = steps.next(); !step.done; step = steps.next()) {
    vault.remove('key', `${parts}`);
    vault.put('user', `${parts}`, user);
    parts += 1;
  }
  assert.ok(parts > 1, `${parts} parts`);
  assert.equal(verified(store), undefined);
  const [byte] = readBytes(log, store.log.end.end - 200, 1);
  writeSync(log, Buffer.from([(byte ?? 0) ^ 1]), 0, 1, store.log.end.end - 200);
  assert.equal(verified(store), 'the log');
});

test('a store that is closed during a rewrite stays closed', () => {
  const { vault, store } = begin('a');
  const slots = store.files.slice(1);
  for (const [index, slot] of slots.entries()) {
    while (!slot.touched) futimesSync(fds.at(index - slots.length) ?? 0, 0, 0);
    slot.guard = () => {
      store.close();
      throw new HsmError('tampered', 'touched');
    };
  }
  assert.throws(() => vault.rewrite(facts, () => []), { code: 'tampered' });
  assert.throws(() => store.log, { code: 'state' });
});

test('a change that cannot be read is not stored', () => {
  const { vault, reopen } = begin('a');
  const { records } = vault.store.log.end;
  for (const content of [none, Buffer.alloc(3), Buffer.concat([encodeValue('user', user), Buffer.alloc(1)])])
    assert.throws(() => vault.receive(changeOf({ content })), { code: 'refused' });
  const broken = Buffer.from(encodeValue('key', newKey())).subarray(0, -1);
  assert.throws(() => vault.receive(changeOf({ kind: 5, content: broken })), { code: 'refused' });
  assert.equal(vault.store.log.end.records, records);
  assert.equal(vault.sequence('b'), 0);
  assert.equal(reopen().count('user'), 0);
});

test('a removal wins over a concurrent change, in any order and after a restart', () => {
  const removal = changeOf({ removed: true, content: none });
  const change = changeOf({ origin: 'c' });
  for (const order of [
    [removal, change],
    [change, removal],
  ]) {
    const { vault, reopen } = begin('a');
    for (const each of order) vault.receive(each);
    for (const each of [vault, reopen()]) {
      assert.equal(each.get('user', 'bob'), undefined);
      assert.deepEqual([each.sequence('b'), each.sequence('c')], [1, 1]);
    }
  }
});

test('a change whose clock would overflow is refused, and the store still opens', () => {
  const { vault, reopen } = begin('a');
  vault.receive(changeOf({ clock: Number.MAX_SAFE_INTEGER - 1 }));
  assert.throws(() => vault.remove('user', 'bob'), { code: 'refused' });
  assert.equal(reopen().count('user'), 1);
});

test('a change that lost a conflict does not remove the newer one', () => {
  const { vault, reopen } = begin('a');
  vault.receive(changeOf({ origin: 'c', content: encodeValue('user', { ...user, version: 'c' }) }));
  vault.receive(changeOf({ origin: 'b' }));
  for (const each of [vault, reopen()]) {
    assert.equal(each.get('user', 'bob')?.version, 'c');
    assert.equal(each.sequence('b'), 1);
  }
});

test('replaced changes count as known, also after a restart', () => {
  const one = begin('a');
  const two = begin('b');
  const third = begin('c');
  one.vault.put('user', 'bob', user);
  for (const made of one.vault.changesMissingFrom(all)) two.vault.receive(made);
  two.vault.put('user', 'bob', { ...user, version: 'second' });
  for (const made of two.vault.changesMissingFrom(all)) third.vault.receive(made);
  assert.equal(third.vault.sequence('a'), 0, 'the change itself never comes');
  third.vault.advanceSequences(two.vault.sequences);
  for (const each of [third.vault, third.reopen()]) assert.equal(each.sequence('a'), 1);
  const { records } = third.vault.store.log.end;
  third.vault.advanceSequences(two.vault.sequences);
  assert.equal(third.vault.store.log.end.records, records, 'nothing new is not written');
});

test('an HSM still knows its last change after another member has deleted that key', () => {
  const { vault, reopen } = begin('a');
  vault.put('key', '01', newKey());
  vault.receive(changeOf({ kind: 5, id: '01', clock: 9, removed: true, content: none }));
  assert.equal(vault.count('erased'), 1);
  // Otherwise the other member would know a later change of this HSM, which halts it as rolled back.
  assert.equal(reopen().sequence('a'), 1);
});

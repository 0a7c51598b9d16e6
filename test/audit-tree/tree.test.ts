/**
 * The tree under races and faults, with a journal in memory and no engine. tree.system.test.ts has the real
 * ones.
 */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { mkdir, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { HistoryFile } from '../../src/audit-tree/history/history-file.ts';
import { beginNewLog, getIdentity } from '../../src/audit-tree/identity.ts';
import { BUNDLE_LEAVES } from '../../src/audit-tree/tree/bundle.ts';
import { bundlesInFolder } from '../../src/audit-tree/tree/bundle-store.ts';
import { signCheckpoint } from '../../src/audit-tree/tree/checkpoint.ts';
import { beginTree, extendTree } from '../../src/audit-tree/tree/extend.ts';
import { Leaves } from '../../src/audit-tree/tree/leaves.ts';
import type { TreeParts } from '../../src/audit-tree/tree/parts.ts';
import { readRecord, StoredTree } from '../../src/audit-tree/tree/stored-tree.ts';
import { Tiles } from '../../src/audit-tree/tree/tiles.ts';
import { ServerTree } from '../../src/audit-tree/tree/tree.ts';
import { leafHash } from '../../src/audit-verifier/log/entry.ts';
import { verifyEntries } from '../../src/audit-verifier/log/whole-log.ts';
import { HOME_REGION } from '../../src/base/ids.ts';
import { NO_PROXIES } from '../../src/base/net/proxy.ts';
import { verifierKey } from '../../src/base/tlog/note.ts';
import { type EncodedEvent, JournalError } from '../../src/platform/audit/contract.ts';
import { entryFacts } from '../../src/platform/audit/entry-facts.ts';
import { createEncoder } from '../../src/platform/audit/event.ts';
import { chainsTable, tileTable, treeTable } from '../../src/platform/audit/tree-rows.ts';
import { Leadership } from '../../src/platform/database/leader.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import { withCommit } from '../../src/platform/database/with-commit.ts';
import { setUp as setUpJournal } from '../platform/audit/derived.ts';
import { collect, event, NODE, temporaryFolder } from '../platform/audit/sample.ts';
import { createVolatileFolder } from '../support/power-cut.ts';

const outage = () => Promise.reject(new JournalError('unavailable', 'outage'));
const publicKey = Buffer.alloc(32, 9);
const witness = {
  key: verifierKey('witness', 'witness.example', publicKey).text,
  url: 'http://witness.example',
};

/** Returns the parts of a node whose journal has three entries. */
async function setUp(t: TestContext) {
  const { store, authenticator, journal, entries, clock, append } = await setUpJournal(t);
  const rows = await openRows(
    withCommit(store, ({ event: _, ...change }) => store.commit(change)),
    authenticator,
  );
  const data = await temporaryFolder(t);
  const leaves = new Leaves(journal);
  const log = { info() {}, warn() {}, error() {} };
  const parts = {
    rows,
    treeRows: rows,
    leaves,
    clock,
    region: HOME_REGION,
    encodeEvent: createEncoder(NODE),
    journal: Object.assign(journal, {
      async append({ copies = [], ...first }: EncodedEvent) {
        for (const each of [first, ...copies]) entries.push({ ...each, index: entries.length });
      },
    }),
    tiles: new Tiles({ rows, store: bundlesInFolder(data), leaves, log }),
    engine: { call: async () => ({ signature: Buffer.alloc(64), publicKey }) },
    historyFile: new HistoryFile(data),
    witnesses: () => [],
    proxies: NO_PROXIES,
    report: assert.ifError,
  } as unknown as TreeParts;
  for (const _ of [1, 2, 3]) append({});
  const load = async () => (await new StoredTree(parts).load()) ?? assert.fail();
  return { ...parts, parts, entries, append, load, tree: new ServerTree(parts) };
}

/** The same after a checkpoint of four entries, of which the last is a digest. */
async function published(t: TestContext) {
  const site = await setUp(t);
  await site.tree.publish(0);
  return { ...site, current: await site.load() };
}

it('the status of a new server creates no ids, and its first tree no event', async (t) => {
  const { tree, rows, parts, entries } = await setUp(t);
  assert.deepEqual([await tree.newest(), await getIdentity(rows)], [undefined, undefined]);
  await beginTree(parts);
  assert.equal(entries.length, 3);
});

it('nothing is written for work that is already done', async (t) => {
  const { tree, parts, current, rows, historyFile } = await published(t);
  await tree.publish(0);
  const commit = t.mock.method(rows, 'commit');
  const update = t.mock.method(historyFile, 'update');
  await beginTree(parts);
  assert.equal(await extendTree(parts, current, 2, true), 2);
  await tree.publish(0);
  assert.deepEqual([commit.mock.callCount(), update.mock.callCount()], [0, 0]);
});

it('no checkpoint is signed over a journal that lacks or changes an entry, nor over an older tree', async (t) => {
  const { tree, entries, leaves, rows, append, current, load } = await published(t);
  const refused = (message: RegExp) => assert.rejects(tree.publish(0), { code: 'mismatch', message });
  const last = entries.pop() ?? assert.fail();
  await refused(/has 3 entries, but its tree has 4/);
  append({});
  await refused(/entry 3 of the audit log is not the one in its tree/);
  entries[3] = last;
  t.mock.method(leaves, 'read', () => [], { times: 1 });
  await refused(/entry 3 is missing/);
  append({});
  await tree.publish(0);
  await rows.commit(treeTable.update((await load()).stored, current.stored.value));
  await refused(/has seen a tree of 6 entries/);
});

it('other chains of digests are a conflict if another node has extended the tree, and otherwise an attack', async (t) => {
  const { tree, parts, current, append, rows } = await published(t);
  append({});
  await tree.publish(0);
  await assert.rejects(extendTree(parts, current, 5, true), {
    code: 'conflict',
    message: 'the tree has grown',
  });
  const [chains = assert.fail()] = await rows.scan(chainsTable, current.stored.value.prefix, { limit: 1 });
  await rows.commit(chainsTable.delete(chains));
  append({});
  await assert.rejects(tree.publish(0), /was removed or replaced/);
});

it('one commit has the digests of about 2,000 accounts', async (t) => {
  const { parts, append, load } = await setUp(t);
  for (let i = 0; i < 2100; i++) append({ account: String(100 * i).padStart(12, '0') });
  await beginTree(parts);
  assert.equal(await extendTree(parts, await load(), 2103, true), 2048);
});

it('a new log continues the tree only if the journal has all of it, and waits out an outage', async (t) => {
  const { tree, rows, tiles, entries, load } = await published(t);
  const isContinued = async () => {
    const before = await readRecord(rows);
    await rows.commit(await beginNewLog(rows));
    await tree.publish(0);
    return (await load()).stored.value.prefix === before?.value.prefix;
  };
  t.mock.method(tiles, 'open', outage, { times: 1 });
  await assert.rejects(isContinued(), /outage/);
  assert.equal(await isContinued(), true);
  entries.pop();
  assert.equal(await isContinued(), false);
  const { stored } = await load();
  await rows.commit(treeTable.update(stored, { ...stored.value, isAbandoned: true }));
  assert.equal(await isContinued(), false);
});

it('a slow checkpoint replaces neither a newer one nor that of a new log', async (t) => {
  const { tree, parts, current, append, rows } = await published(t);
  const signLate = () => signCheckpoint(parts, current, [], t.signal, false);
  append({});
  const newer = await tree.publish(0);
  await signLate();
  assert.deepEqual(await tree.newest(), newer);
  await rows.commit(await beginNewLog(rows));
  await beginTree(parts);
  await signLate();
  assert.equal(await tree.newest(), undefined);
});

it('a witness is not blamed if the server cannot make the proof', async (t) => {
  const { parts, current } = await published(t);
  t.mock.method(current.tree, 'proveConsistency', outage);
  await assert.rejects(signCheckpoint(parts, current, [witness], t.signal, true), /outage/);
});

it('an action waits for a checkpoint only if its rules ask for cosignatures', async (t) => {
  const { tree, engine, entries } = await published(t);
  const act = (cosignatures: number) =>
    tree.beforeAction('request', { witnesses: [witness], cosignatures } as never);
  t.mock.method(engine, 'call', outage);
  await act(0);
  await assert.rejects(act(1), { code: 'WitnessesRequiredException', message: /no checkpoint: outage/ });
  assert.deepEqual(
    entries.slice(4).map((entry) => entryFacts(entry).name),
    ['ApprovalAccepted'],
  );
});

it('a new leader asks the witnesses and checks a bundle at once', { timeout: 30_000 }, async (t) => {
  const { parts, tiles } = await setUp(t);
  await using server = createServer((_, response) => response.destroy());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const start = () => new ServerTree({ ...parts, witnesses: () => [{ ...witness, url }] });
  const checked = Promise.withResolvers<void>();
  await start().publish(0);
  const asked = once(server, 'request');
  t.mock.method(tiles, 'check', async () => checked.resolve());
  const stop = Leadership.sole().whileLeading(start().lead);
  await Promise.all([asked, checked.promise]).finally(stop);
});

it('a verification counts the entries after its checkpoint, and does not check them', async (t) => {
  const { current, journal, append } = await published(t);
  append({});
  const log = { read: journal.read, readTile: outage, firstRetained: async () => 0 };
  const { checked, later } = await verifyEntries(current.tree, 0, log, t.mock.fn(), t.mock.fn());
  assert.deepEqual([checked, later], [4, 1]);
});

describe('tiles', () => {
  it('stay in their rows until they fill a bundle, but those of another tree go', async (t) => {
    const { tiles, rows, current } = await published(t);
    const { stored } = current;
    await rows.commit(tileTable.insert('other/0/0', { hashes: '' }));
    assert.deepEqual([await tiles.shrinkRows(stored), await tiles.shrinkRows(stored)], [true, false]);
    await tiles.check(stored.value, 0);
    assert.deepEqual(await rows.count(tileTable, ''), 1);
    assert.equal(await tiles.read(stored.value.prefix, 0, 1), undefined);
  });

  it('count as lost if the journal is damaged too, but not during an outage', async (t) => {
    const { tiles, rows, leaves, current } = await published(t);
    const full = { ...current.stored, value: { ...current.stored.value, size: BUNDLE_LEAVES } };
    t.mock.method(rows, 'getTogether', outage, { times: 1 });
    await assert.rejects(tiles.shrinkRows(full), /outage/);
    const reports: unknown[] = [];
    tiles.onDamage = (...report) => reports.push(report);
    const readMissing = (failure: JournalError) => {
      t.mock.method(leaves, 'read', () => assert.fail(failure), { times: 1 });
      return tiles.readBundle({ first: 0, sha256: '0'.repeat(64) });
    };
    await assert.rejects(readMissing(new JournalError('unavailable', 'outage')), /outage/);
    assert.deepEqual(reports, []);
    assert.deepEqual(
      [await readMissing(new JournalError('corrupt', 'damaged')), reports],
      [undefined, [[0, false]]],
    );
  });
});

describe('a bundle in a folder', () => {
  const bytes = Buffer.from('tiles');
  const name = hash('sha256', 'tiles');

  it('survives a power cut, even if it is the first', async (t) => {
    const { folder, cutPower } = await createVolatileFolder(t);
    await bundlesInFolder(folder).write(name, bytes);
    assert.deepEqual(await bundlesInFolder(cutPower()).read(name, 0, 99), bytes);
  });

  it('cannot name another file, and does not count as missing after an unexpected error', async (t) => {
    const data = await temporaryFolder(t);
    const store = bundlesInFolder(data);
    await writeFile(join(data, 'secret'), bytes);
    assert.equal((await store.read('../secret', 0, 99)).length, 0);
    await mkdir(store.place(name), { recursive: true });
    await assert.rejects(store.read(name, 0, 99), { code: 'EISDIR' });
  });
});

describe('leaves', () => {
  const entries = [0, 1, 2, 4].map((index) => ({ ...event(), index }));
  const hashes = Buffer.concat(entries.slice(0, 3).map(({ envelope }) => leafHash(envelope)));
  const runsOf = async (leaves: Leaves, to: number) =>
    (await collect(leaves.read(0, to))).map((run) => run.hashes);

  it('are kept once if the follower repeats entries', async () => {
    const leaves = new Leaves({ read: () => assert.fail() });
    for (const entry of [...entries.slice(0, 2), ...entries.slice(0, 3)]) leaves.add(entry);
    assert.deepEqual(await runsOf(leaves, 3), [hashes]);
  });

  it('are read back in runs, which end at a missing entry', async () => {
    let reads = 0;
    const read = (from: number) => (++reads > 2 ? assert.fail() : ReadableStream.from(entries.slice(from)));
    assert.deepEqual(await runsOf(new Leaves({ read }), 5), [hashes]);
  });
});

/**
 * The tree over a real journal, store and engine.
 * test/audit-verifier/verify-log.system.test.ts has whole servers.
 */
import assert from 'node:assert/strict';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { HistoryFile } from '../../src/audit-tree/history/history-file.ts';
import { beginNewLog } from '../../src/audit-tree/identity.ts';
import { BUNDLE_LEAVES } from '../../src/audit-tree/tree/bundle.ts';
import {
  digestHash,
  isDigest,
  isDigested,
  parseDigest,
} from '../../src/audit-verifier/log/account-digest.ts';
import { entryAccount, leafHash } from '../../src/audit-verifier/log/entry.ts';
import { historyPath, TILES_FOLDER } from '../../src/base/files/data-files.ts';
import { isStatementSigned, openCheckpoint } from '../../src/base/tlog/checkpoint.ts';
import { parseVerifierKey, verifierKey } from '../../src/base/tlog/note.ts';
import type { JournalEntry } from '../../src/platform/audit/contract.ts';
import { chainsTable, TREE_ROW, tileId, tileTable, treeTable } from '../../src/platform/audit/tree-rows.ts';
import { StoreError } from '../../src/platform/database/contract.ts';
import { Leadership } from '../../src/platform/database/leader.ts';
import { settingTable } from '../../src/platform/database/table.ts';
import { ACCOUNT, journalled, startNode } from '../operator/node.ts';
import { lockholm } from '../support/command-line.ts';
import { testRules } from '../support/custodians.ts';
import { waitFor } from '../support/polling.ts';
import { engines, folder, setUp } from './tree-site.ts';

const OTHER = '444455556666';

/**
 * Checks the chain of an account's digests as a tenant would. Returns the number of entries that each covers.
 */
async function checkDigests(entries: AsyncIterable<JournalEntry>, account: string): Promise<number[]> {
  const own = (await Array.fromAsync(entries)).filter((entry) => entryAccount(entry) === account);
  let from = 0;
  let previous = '';
  return own.filter(isDigest).map((entry) => {
    const { start, journal, ...digest } = parseDigest(entry);
    const { to } = digest;
    const covered = own.filter((one) => from <= one.index && one.index < to && isDigested(one));
    const hash = digestHash(covered.map(({ envelope }) => leafHash(envelope)));
    assert.deepEqual(digest, { from, to, count: covered.length, hash, previous });
    assert.ok(journal && covered.every(({ index }) => index >= start));
    [from, previous] = [to, leafHash(entry.envelope).toString('hex')];
    return covered.length;
  });
}

test('digests cover each entry once, also if two nodes publish at once, and an idle server writes nothing', async (t) => {
  const site = await setUp(t);
  const a = site.tree();
  const b = site.tree({ historyFile: new HistoryFile(folder.path) });
  const { journal, store } = site.node;
  await Promise.all([site.write(600), site.write(3, OTHER)]);
  await Promise.all([a.publish(0), b.publish(0)]);
  await site.write(2);
  await a.beforeAction('request', testRules);
  assert.equal((await b.newest())?.size, journal.size);
  await site.write(1);
  const checkpoint = await site.tree().publish(0);
  assert.equal(checkpoint.size, journal.size);
  assert.deepEqual(await checkDigests(journal.read(0), ACCOUNT), [600, 3]);
  assert.deepEqual(await checkDigests(journal.read(0), OTHER), [3]);
  await a.publish(0);
  const position = await store.position();
  assert.deepEqual(await b.publish(0), checkpoint);
  assert.deepEqual([journal.size, await store.position()], [checkpoint.size, position]);
  const content = Buffer.from('report');
  const key = parseVerifierKey('log', checkpoint.key);
  assert.ok(isStatementSigned(key, 'custody-report', content, await a.sign('custody-report', content)));
  assert.equal((await site.verify()).code, 0);
});

test('a crash before or after any commit of the tree loses no digest and raises no alarm', async (t) => {
  const site = await setUp(t);
  let crashes = 0;
  for (let hasCrashed = true; hasCrashed; crashes += 1) {
    await site.write(100);
    const { rows } = site.node;
    let left = crashes;
    const crash = () => assert.ok(left-- > 0, 'crash');
    const treeRows = {
      getTogether: rows.getTogether.bind(rows),
      async commit(change: never) {
        crash();
        await rows.commit(change);
        crash();
      },
    } as never;
    hasCrashed = await site
      .tree({ treeRows })
      .publish(0)
      .then(
        () => false,
        (error) => assert.match(error.message, /crash/) ?? true,
      );
    await site.node.stop();
    site.node = await startNode(site.data, engines);
    assert.equal((await site.tree().publish(0)).size, site.node.journal.size);
    assert.equal((await site.verify()).code, 0);
  }
  assert.ok(crashes > 6);
  assert.deepEqual(await checkDigests(site.node.journal.read(0), ACCOUNT), Array(crashes).fill(100));
});

test('the leader builds the tree of a journal whose beginning is gone, and retention waits for it', async (t) => {
  let needed = () => Number.POSITIVE_INFINITY;
  const site = await setUp(t, { journal: { segmentBytes: 1, retentionDays: 1, needed: () => needed() } });
  const { journal } = site.node;
  const expire = async () => {
    await site.write(300, ACCOUNT, 'Test', 1000);
    t.mock.timers.tick(3 * 86_400_000);
    for (const _ of [1, 2]) await site.write(1);
  };
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() });
  journal.keepFrom(Number.POSITIVE_INFINITY);
  // The domain moves that limit in the background.
  t.mock.method(journal, 'keepFrom', () => undefined);
  await expire();
  const { first } = journal;
  assert.ok(first > 300);
  const tree = site.tree({ intervalMs: 60 });
  needed = () => tree.needed;
  const stop = Leadership.sole().whileLeading(tree.lead);
  await waitFor('the first checkpoint', async () => (await tree.newest()) !== undefined);
  await stop();
  await expire();
  t.mock.timers.tick(3 * 86_400_000);
  for (const _ of [1, 2]) await site.write(1);
  assert.ok(journal.first > first && journal.first <= tree.needed);
  await tree.publish(0);
  await site.write(1);
  const { GoneBeforeTree, Removed } = JSON.parse((await site.verify('--json')).stdout);
  assert.deepEqual([GoneBeforeTree, Removed > 300], [first, true]);
  assert.equal((await site.verify('--all')).code, 3);
});

/** Writes a configuration file for the data folder, and returns the flags that name it. */
async function configure(data: string, settings = ''): Promise<readonly string[]> {
  await writeFile(`${data}.yaml`, `data: ${data}\n${settings}`);
  return ['--config', `${data}.yaml`];
}

test('verify fails if entries are removed although the configuration file sets no retention', async (t) => {
  // Only `expire` applies the retention, because the node also appends entries on a timer.
  const site = await setUp(t, { journal: { segmentBytes: 1 } });
  const { journal } = site.node;
  const tree = site.tree();
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() });
  journal.keepFrom(Number.POSITIVE_INFINITY);
  t.mock.method(journal, 'keepFrom', () => undefined);
  const expire = async () => {
    const { first } = journal;
    await site.write(3);
    await tree.publish(0);
    t.mock.timers.tick(3 * 86_400_000);
    for (const _ of [1, 2]) await site.write(1);
    await journal.expire(1, tree.needed);
    await tree.publish(0);
    assert.ok(journal.first > first);
  };
  const verify = async (settings?: string) =>
    site.verify('--quiet', ...(await configure(site.data, settings)));
  await site.write(3);
  await tree.publish(0);
  assert.equal((await verify()).code, 0);

  await expire();
  for (const _ of [1, 2]) {
    const { code, stderr } = await verify();
    assert.equal(code, 3);
    assert.match(stderr, /WRONG: .* removed or erased since the last verification/);
  }
  assert.equal((await verify('audit-retention-days: 1')).code, 0);
  // Entries that expired under an earlier setting do not fail later verifications.
  assert.equal((await verify()).code, 0);

  await expire();
  assert.equal((await verify()).code, 3);
  await rm(join(site.data, 'saved'));
  const first = await verify();
  assert.equal(first.code, 0);
  assert.match(first.stderr, /WARNING: .* removed or erased before this first verification/);
  assert.equal((await verify()).stderr, '');

  // The weekly check runs in a sandbox, which hides the configuration file.
  const args = ['audit', 'verify', '--confined', ...(await configure(site.data))];
  const weekly = () => lockholm(args, { env: { XDG_STATE_HOME: `${site.data}-state` } });
  assert.equal((await weekly()).code, 0);
  await expire();
  assert.equal((await weekly()).code, 3);
});

test('the leader moves tiles into a bundle, and a saved checkpoint still verifies', async (t) => {
  const site = await setUp(t);
  await site.write(300);
  await site.tree().publish(0);
  assert.equal((await site.verify()).code, 0);
  for (let i = 0; i < 16; i++) await site.write(BUNDLE_LEAVES / 16);
  const tree = site.tree();
  await tree.publish(0);
  const stop = Leadership.sole().whileLeading(tree.lead);
  await waitFor(
    'the removal of tile rows',
    async () => (await site.node.rows.count(tileTable, '')) < 9,
  ).finally(stop);
  assert.ok(JSON.parse((await site.verify('--json')).stdout).Extends.Size < 400);
  await rm(join(site.data, TILES_FOLDER), { recursive: true });
  assert.match((await site.verify()).stderr, /WRONG: tile \S+ is damaged or missing in .*tiles/);
  const reports: unknown[] = [];
  tree.tiles.onDamage = (...report) => reports.push(report);
  await (await tree.open(await tree.publish(0))).proveInclusion(0);
  assert.deepEqual(reports, [[0, true]]);
});

test('a new leader signs an overdue checkpoint at once', async (t) => {
  const site = await setUp(t);
  const intervalMs = 3_600_000;
  for (const hours of [1, 2]) {
    await site.write(1);
    const { size } = site.node.journal;
    const tree = site.tree({ intervalMs, clock: { now: () => Date.now() + hours * intervalMs } });
    const stop = Leadership.sole().whileLeading(tree.lead);
    await waitFor(
      `a checkpoint of ${size} entries`,
      async () => ((await tree.newest())?.size ?? 0) >= size,
    ).finally(stop);
  }
});

test('an outage is a problem of the checkpoints only once it has lasted', async (t) => {
  const site = await setUp(t);
  await site.tree().publish(0);
  let now = performance.now();
  t.mock.method(performance, 'now', () => now);
  const engine = { call: () => Promise.reject(new StoreError('unavailable', 'outage')) };
  const tree = site.tree({ engine });
  for (const problem of [undefined, undefined, undefined, 'outage']) {
    await assert.rejects(tree.publish(0), /outage/);
    const status = await tree.status();
    assert.deepEqual([status.problem, status.doubt], [problem, 'no newer checkpoint can be signed']);
    now += 61_000;
  }
});

test('a tree that is put back or removed is never signed, also after a restart', async (t) => {
  const site = await setUp(t);
  const tree = site.tree();
  await tree.publish(0);
  const putBack = await site.keep(treeTable, TREE_ROW);
  await site.write(5);
  await tree.publish(0);
  await site.verify();
  await putBack();
  for (const each of [tree, site.tree()]) {
    await assert.rejects(each.publish(0), /this node has seen a tree of \d+ entries/);
    assert.match((await each.status()).problem ?? '', /no longer has/);
  }
  assert.match((await site.verify()).stderr, /does not extend the saved checkpoint/);
  const unsaved = await site.verify('--state', join(site.data, 'none'));
  assert.match(unsaved.stderr, /this node has seen a tree/);
  assert.equal(unsaved.code, 3);
  const head = await site.node.rows.get(treeTable, TREE_ROW);
  assert.ok(head);
  await site.node.rows.commit(treeTable.delete(head));
  await assert.rejects(site.tree().publish(0), /its row is gone/);
  assert.equal((await site.verify()).code, 3);
  await writeFile(historyPath(site.data), '{');
  await assert.rejects(site.tree().publish(0), /history.json is damaged/);
});

test('an older row of chains cannot cut digests out of a chain', async (t) => {
  const site = await setUp(t);
  const tree = site.tree();
  await site.write(1);
  await tree.publish(0);
  const putBack = await site.keep(chainsTable, `${await site.prefix()}/33`);
  await site.write(1);
  await tree.publish(0);
  await putBack();
  await site.write(1);
  await assert.rejects(tree.publish(0), /was removed or replaced/);
});

test('verify names the first entry that is changed or missing, and a damaged tile', async (t) => {
  const site = await setUp(t);
  assert.match((await site.verify()).stderr, /no checkpoint yet/);
  await site.write(600);
  const { size, key } = await site.tree().publish(0);
  assert.deepEqual(await site.verify('--quiet', '--key', key), { code: 0, stdout: '', stderr: '' });
  const saved = await readFile(join(site.data, 'saved'), 'utf8');
  const wrong = async (message: RegExp, ...args: string[]) => {
    const { code, stderr } = await site.verify(...args);
    assert.match(stderr, message);
    assert.equal(code, 3);
    assert.equal(await readFile(join(site.data, 'saved'), 'utf8'), saved);
  };
  await wrong(/not signed by the key/, '--key', verifierKey('log', 'other', Buffer.alloc(32, 9)).text);
  await wrong(
    /other has not cosigned/,
    '--witness',
    verifierKey('witness', 'other', Buffer.alloc(32, 9)).text,
  );
  const id = tileId(await site.prefix(), 0, 1);
  const putBack = await site.keep(tileTable, id);
  await site.node.rows.commit(
    tileTable.upsert(id, await site.node.rows.get(tileTable, id), { hashes: 'AAAA' }),
  );
  await wrong(/tile 0\/1 has 3 bytes/);
  await putBack();
  await site.rewrite((entries) => entries.slice(0, 500));
  await wrong(/entry 500 is missing/);
  await assert.rejects(
    site.tree().publish(0),
    new RegExp(`the audit log has 500 entries, but its tree has ${size}`),
  );
  await site.rewrite((entries) => entries.toSpliced(300, 1));
  await site.write(200);
  await wrong(/entry 300 is not the one that the checkpoint covers/);
  await assert.rejects(site.tree().publish(0), /of the audit log is not the one in its tree/);
});

test('entries that are dropped before the next checkpoint go unnoticed', async (t) => {
  const site = await setUp(t);
  const { size } = await site.tree().publish(0);
  await site.write(5);
  assert.equal(JSON.parse((await site.verify('--json')).stdout).Later, 5);
  await site.rewrite((entries) => entries.slice(0, size));
  await site.tree().publish(0);
  assert.equal((await site.verify()).code, 0);
});

test('verify refuses real leaves that are said to be blank', async (t) => {
  const site = await setUp(t);
  await site.write(5);
  await site.tree().publish(0);
  const head = await site.node.rows.get(treeTable, TREE_ROW);
  assert.ok(head);
  await site.node.rows.commit(treeTable.update(head, { ...head.value, first: 3 }));
  assert.match((await site.verify()).stderr, /WRONG: the tree of \d+ entries does not extend that of 3/);
});

test('the engine signs only checkpoints and known statements', async () => {
  const refused = { code: 'refused' };
  const root = Buffer.alloc(32);
  await assert.rejects(engines.engine.call('signCheckpoint', { origin: 'other', size: 1, root }), refused);
  await assert.rejects(engines.engine.call('signStatement', { purpose: 'other', digest: root }), refused);
});

test('verify names an action that the custodians did not approve', async (t) => {
  const site = await setUp(t);
  await site.write(1, ACCOUNT, 'ProduceOrder');
  await site.tree().publish(0);
  const { code, stderr } = await site.verify();
  assert.match(stderr, /entry \d+ \(ProduceOrder at .*\) has no approval/);
  assert.equal(code, 3);
});

test('a new log names the last checkpoint of the one before, which cannot be revived', async (t) => {
  const site = await setUp(t);
  const { rows } = site.node;
  const old = await site.tree().publish(0);
  const putBack = await site.keep(settingTable, 'identity');
  await rows.commit(await beginNewLog(rows));
  assert.equal(await site.tree().newest(), undefined);
  const next = await site.tree().publish(0);
  assert.notEqual(openCheckpoint(next.note, parseVerifierKey('log', old.key)).origin, old.origin);
  assert.deepEqual(await journalled(site.node, 'LogStarted'), [
    { origin: next.origin, previous: old.note, isContinued: true },
  ]);
  await putBack();
  await rm(historyPath(site.data));
  await assert.rejects(site.tree().publish(0), /which has ended/);
});

test('a new log gets a new tree if the old one was abandoned, or contradicts the journal', async (t) => {
  const site = await setUp(t);
  const abandon = async () => {
    const head = await site.node.rows.get(treeTable, TREE_ROW);
    assert.ok(head);
    await site.node.rows.commit(treeTable.update(head, { ...head.value, isAbandoned: true }));
  };
  for (const end of [abandon, () => site.rewrite((entries) => entries.slice(0, -2))]) {
    await site.write(5);
    await site.tree().publish(0);
    await end();
    await site.node.rows.commit(await beginNewLog(site.node.rows));
    await site.tree().publish(0);
    assert.equal((await journalled(site.node, 'LogStarted')).at(-1)?.isContinued, false);
  }
});

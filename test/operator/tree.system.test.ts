/** The tree over a real journal, store and engine. test/audit/verify-log.system.test.ts has whole servers. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { cp, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { registerAudit } from '../../src/cli/audit.ts';
import { isStatementSigned, openCheckpoint } from '../../src/core/tlog/checkpoint.ts';
import { parseVerifierKey, signatureLine, verifierKey } from '../../src/core/tlog/note.ts';
import { describeLog } from '../../src/custody/report/checkpoint.ts';
import { journalPath, treeHeadsPath } from '../../src/operator/data-files.ts';
import { recordedSince } from '../../src/operator/domain-keys/recorded-state.ts';
import { beginNewLog } from '../../src/operator/identity.ts';
import type { TreeParts } from '../../src/operator/tree/parts.ts';
import { ServerTree } from '../../src/operator/tree/tree.ts';
import type { JournalEntry } from '../../src/platform/audit/contract.ts';
import { entryAccount, leafHash } from '../../src/platform/audit/entry.ts';
import { openJournal } from '../../src/platform/audit/journal/journal.ts';
import { lockholmEvent } from '../../src/platform/audit/lockholm-event.ts';
import { digestHash, isDigest, isDigested, parseDigest } from '../../src/platform/audit/tree/digest.ts';
import { Leaves } from '../../src/platform/audit/tree/leaves.ts';
import { chainsTable, TREE_ROW, tileId, tileTable, treeTable } from '../../src/platform/audit/tree/rows.ts';
import { Leadership } from '../../src/platform/database/leader.ts';
import { settingTable, type Table } from '../../src/platform/database/table.ts';
import { inThisProcess } from '../support/command-line.ts';
import { testRules } from '../support/custodians.ts';
import { startEngines } from '../support/engines.ts';
import { startCarelessWitness } from '../support/witness.ts';
import {
  ACCOUNT,
  eventually,
  journalled,
  type NodeOptions,
  REGION,
  startNode,
  temporaryFolder,
} from './node.ts';

const OTHER = '444455556666';
const [folder, engines] = await Promise.all([temporaryFolder(), startEngines({ domain: false })]);
// One pair of engines has one domain state, so every test begins with a copy of this folder.
await (await startNode(join(folder.path, 'first'), engines)).stop();
after(() => engines.stop().then(folder.remove));

async function setUp(t: TestContext, options: NodeOptions = {}) {
  const data = join(folder.path, crypto.randomUUID());
  await cp(join(folder.path, 'first'), data, { recursive: true });
  const site = {
    data,
    node: await startNode(data, engines, options),
    /** Each tree stands for a start of the server, or for another node. */
    tree(more: Partial<TreeParts> = {}) {
      const { parts, rows, journal } = site.node;
      const leaves = new Leaves(journal);
      const [witnesses, report] = [() => [], assert.ifError];
      const own = { ...parts, leaves, rows, treeRows: rows, engine: engines.engine, data, witnesses, report };
      journal.onWrite ??= leaves.add;
      return new ServerTree({ ...own, ...more });
    },
    async write(count: number, account: string = ACCOUNT, name = 'Test', time = Date.now()) {
      const { journal, encodeEvent } = site.node.parts;
      const event = () => encodeEvent(lockholmEvent(name, { account, region: REGION }, time, {}));
      await Promise.all(Array.from({ length: count }, () => journal.append(event())));
    },
    /** Replaces the journal's files by intact ones with other entries. */
    async rewrite(change: (entries: JournalEntry[]) => readonly JournalEntry[]) {
      const entries = change(await Array.fromAsync(site.node.journal.read(0)));
      await site.node.stop();
      await rm(journalPath(data), { recursive: true });
      const journal = await openJournal(journalPath(data), { node: 'node-1' });
      await Promise.all(entries.map((entry) => journal.append(entry)));
      await journal.close();
      site.node = await startNode(data, engines);
    },
    /** Returns a function that puts the row back as it is now, with a valid MAC. */
    async keep<Row extends object>(table: Table<Row>, id: string) {
      const { rows } = site.node;
      const kept = await rows.get(table, id);
      assert.ok(kept);
      return async () => rows.commit(table.upsert(id, await rows.get(table, id), kept.value));
    },
    prefix: async () => (await site.node.rows.get(treeTable, TREE_ROW))?.value.prefix ?? '',
    verify: (...args: string[]) =>
      inThisProcess(
        registerAudit,
        ['audit', 'verify', '--data', data, '--state', join(data, 'saved'), ...args],
        {},
      ),
  };
  t.after(() => site.node.stop());
  return site;
}

/** Checks the chain of an account's digests as a tenant would. Returns the number of entries that each covers. */
async function checkDigests(entries: AsyncIterable<JournalEntry>, account: string): Promise<number[]> {
  const own = (await Array.fromAsync(entries)).filter((entry) => entryAccount(entry) === account);
  let [from, previous] = [0, ''];
  return own.filter(isDigest).map((entry) => {
    const { to } = parseDigest(entry);
    const covered = own.filter((one) => from <= one.index && one.index < to && isDigested(one));
    const hash = digestHash(covered.map(({ envelope }) => leafHash(envelope)));
    assert.deepEqual(parseDigest(entry), { from, to, count: covered.length, hash, previous });
    [from, previous] = [to, leafHash(entry.envelope).toString('hex')];
    return covered.length;
  });
}

test('digests cover each entry once, also if two nodes publish at once, and an idle server writes nothing', async (t) => {
  const site = await setUp(t);
  const [a, b] = [site.tree(), site.tree({ data: folder.path })];
  const { journal, store } = site.node;
  await Promise.all([site.write(600), site.write(3, OTHER), site.write(1, ACCOUNT, 'CounterSessionClosed')]);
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
    for (const _ of [1, 2]) await site.write(1);
  };
  // The entry of the domain state is recent, so the clock must be ahead of it.
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + 3 * 86_400_000 });
  journal.keepFrom(Number.POSITIVE_INFINITY);
  // The domain moves that limit in the background.
  t.mock.method(journal, 'keepFrom', () => undefined);
  await expire();
  const { first } = journal;
  assert.ok(first > 300);
  const tree = site.tree({ intervalMs: 60 });
  needed = () => tree.needed;
  const stop = Leadership.sole().whileLeading(tree.lead);
  await eventually(async () => (await tree.newest()) !== undefined);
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
  await writeFile(treeHeadsPath(site.data), '{');
  await assert.rejects(site.tree().publish(0), /tree-heads.json is damaged/);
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
    new RegExp(`the journal has 500 entries, but its tree has ${size}`),
  );
  await site.rewrite((entries) => entries.toSpliced(300, 1));
  await site.write(200);
  await wrong(/entry 300 is not the one that the checkpoint covers/);
  await assert.rejects(site.tree().publish(0), /of the journal is not the one in its tree/);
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
  const [refused, root] = [{ code: 'refused' }, Buffer.alloc(32)];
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
  await rm(treeHeadsPath(site.data));
  await assert.rejects(site.tree().publish(0), /which has ended/);
});

test('a hostile witness gets a clear error, and never stops the checkpoint', async (t) => {
  const site = await setUp(t);
  const key = verifierKey('witness', 'witness.example', Buffer.alloc(32, 9));
  const reply = (status: number, text: string) => (response: ServerResponse) =>
    response.writeHead(status).end(text);
  const cases = [
    [reply(200, ''), /does not end with a signature/],
    [reply(200, '\u001b[2J\n'), /control character/],
    [reply(200, '— other AAAAAAAA\n'), /no cosignature by its key/],
    [reply(200, signatureLine(key, Buffer.alloc(72))), /cosignature of witness.example is not valid/],
    [reply(200, signatureLine(key, Buffer.alloc(3))), /is not valid/],
    [reply(200, 'x'.repeat(1_000_000)), /too long/],
    [reply(302, ''), /status 302/],
    [reply(403, ''), /does not know this log/],
    [reply(409, '-1\n'), /does not have a size/],
    [reply(409, '1\n'), /keeps refusing/, true],
    [reply(409, '9999999999999999999\n'), /a longer log/, true],
    [reply(422, ''), /another history/, true],
    [(response: ServerResponse) => response.destroy(), /cannot be reached/, true],
  ] as const;
  let answer: (response: ServerResponse) => unknown = () => undefined;
  const server = createServer((request, response) => request.resume().on('end', () => answer(response)));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  const witnesses = [{ key: key.text, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` }];
  const silent = await site.tree({ witnesses: () => witnesses, witnessWaitMs: 20 }).publish(0);
  assert.match(silent.witnesses[0]?.problem ?? '', /does not answer in time/);
  const tree = site.tree({ witnesses: () => witnesses, witnessWaitMs: 60_000 });
  for (const [hostile, problem, disagrees] of cases) {
    answer = hostile;
    const { note, witnesses: states } = await tree.publish(0);
    assert.match(states[0]?.problem ?? '', problem);
    assert.deepEqual([states[0]?.disagrees, note], [disagrees, silent.note]);
  }
  await tree.beforeAction('request', { ...testRules, witnesses, cosignatures: 0 });
  await assert.rejects(
    tree.beforeAction('request', { ...testRules, witnesses, cosignatures: 1 }),
    /but has 0/,
  );
});

test('calls that wait for a slow witness share the next checkpoint', async (t) => {
  const site = await setUp(t);
  const key = verifierKey('witness', 'witness.example', Buffer.alloc(32, 9)).text;
  let asked = 0;
  const server = createServer((_, response) => {
    if (++asked === 1) server.emit('stalled', response);
    else response.writeHead(500).end();
  }).listen(0, '127.0.0.1');
  t.after(() => server.close().closeAllConnections());
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const tree = site.tree({ witnesses: () => [{ key, url }], witnessWaitMs: 60_000 });
  const first = tree.publish(0);
  const [response] = await once(server, 'stalled');
  const later = Array.from({ length: 20 }, () => tree.publish(0));
  response.writeHead(500).end();
  await Promise.all([first, ...later]);
  assert.equal(asked, 2);
});

async function setUpWitnessed(t: TestContext) {
  const [site, witness] = [await setUp(t), await startCarelessWitness()];
  t.after(witness.stop);
  const start = (more: Partial<TreeParts> = {}) => site.tree({ witnesses: () => [witness], ...more });
  await start().publish(0);
  return { site, witness, start };
}

test('a report gives no credit for a cosignature from before this start, even if the log has not grown', async (t) => {
  const { site, witness, start } = await setUpWitnessed(t);
  const heard = await describeLog(start());
  assert.deepEqual([heard.checkpoint?.witnesses, heard.warnings], [['witness.test'], []]);
  for (const [status, added, warning] of [
    [
      500,
      0,
      /witness.test has not cosigned the newest checkpoint.* Its last cosignature, of 20.*, is 0 entries behind/,
    ],
    [500, 3, /is 4 entries behind/],
    [422, 0, /witness.test claims to have seen a log that this one does not extend/],
    // Cutting the witness off does not erase its refusal.
    [500, 0, /witness.test claims/],
  ] as const) {
    witness.status = status;
    await site.write(added);
    const { checkpoint, warnings } = await describeLog(start());
    assert.deepEqual(checkpoint?.witnesses, []);
    assert.doesNotMatch(checkpoint?.note ?? '', /witness.test/);
    assert.match(String(warnings), warning);
  }
  witness.status = 200;
  assert.deepEqual((await describeLog(start())).warnings, []);
});

test('a report names no checkpoint while none can be signed, also on a node that does not lead', async (t) => {
  const { site, start } = await setUpWitnessed(t);
  let isDown = false;
  const call: typeof engines.engine.call = (...args) =>
    isDown ? Promise.reject(new Error('a detail for the operator')) : engines.engine.call(...args);
  const engine = { call } as TreeParts['engine'];
  const [idle, failed] = [start({ engine, intervalMs: 0 }), start({ engine })];
  for (const tree of [idle, failed]) await tree.publish(0);
  isDown = true;
  await assert.rejects(failed.publish(0));
  assert.match((await failed.status()).doubt ?? '', /no newer checkpoint/);
  // The first tree would share its last result for a second.
  const now = performance.now() + 1000;
  t.mock.method(performance, 'now', () => now);
  for (const tree of [idle, failed]) {
    const { checkpoint, warnings } = await describeLog(tree);
    assert.equal(checkpoint, undefined);
    assert.match(String(warnings), /^The server cannot sign a checkpoint/);
    assert.doesNotMatch(String(warnings), /detail/);
  }
  await site.rewrite((entries) => entries.slice(0, -1));
  await site.write(2);
  const { checkpoint, warnings } = await describeLog(start());
  assert.equal(checkpoint, undefined);
  assert.match(String(warnings), /does not match its own tree/);
});

test('the status doubts cosignatures until a node has asked again, which the leader does at its start', async (t) => {
  const { site, start } = await setUpWitnessed(t);
  const [follower, leader] = [start({ data: folder.path }), start()];
  assert.match((await follower.status()).doubt ?? '', /not been asked since this start/);
  await site.write(1);
  const stop = Leadership.sole().whileLeading(leader.lead);
  await eventually(async () => (await follower.status()).doubt === undefined).finally(stop);
});

test('a domain state whose entry lost its body is not skipped', async (t) => {
  const { journal } = (await setUp(t)).node;
  async function* read() {
    for await (const entry of journal.read(0)) yield { ...entry, body: Buffer.alloc(0) };
  }
  await assert.rejects(recordedSince({ read }), /its body was erased/);
});

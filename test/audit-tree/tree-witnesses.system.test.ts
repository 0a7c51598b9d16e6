/** Witnesses that fail or lie, and what reports and the status then say. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import { HistoryFile } from '../../src/audit-tree/history/history-file.ts';
import { describeCheckpoint } from '../../src/audit-tree/operations/tree.ts';
import type { TreeParts } from '../../src/audit-tree/tree/parts.ts';
import { signatureLine, verifierKey } from '../../src/base/tlog/note.ts';
import { checkpointLines } from '../../src/cli/commands/audit/checkpoint.ts';
import { describeLog } from '../../src/custody-report/reporter/checkpoint.ts';
import { Leadership } from '../../src/platform/database/leader.ts';
import { testRules } from '../support/custodians.ts';
import { waitFor } from '../support/polling.ts';
import { startCarelessWitness } from '../support/witness.ts';
import { engines, folder, setUp } from './tree-site.ts';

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
  const site = await setUp(t);
  const witness = await startCarelessWitness();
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
  const idle = start({ engine, intervalMs: 0 });
  const failed = start({ engine });
  for (const tree of [idle, failed]) await tree.publish(0);
  isDown = true;
  await assert.rejects(failed.publish(0), /a detail for the operator/);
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
  const follower = start({ historyFile: new HistoryFile(folder.path) });
  const leader = start();
  assert.match((await follower.status()).doubt ?? '', /not been asked since this start/);
  const { checkpoint = assert.fail(), doubt } = await follower.status();
  assert.match(
    checkpointLines(describeCheckpoint(checkpoint, doubt)).join(),
    /NOT confirmed by witness.test/,
  );
  await site.write(1);
  const stop = Leadership.sole().whileLeading(leader.lead);
  await waitFor(
    'the follower to have no doubt',
    async () => (await follower.status()).doubt === undefined,
  ).finally(stop);
});

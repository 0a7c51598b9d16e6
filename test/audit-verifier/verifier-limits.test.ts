/** A hostile server cannot make a tenant's check use unbounded memory, or pass by exceeding a limit. */
import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { ApprovalCheck } from '../../src/audit-verifier/approvals/replay.ts';
import { RulesHistory } from '../../src/audit-verifier/approvals/rules-history.ts';
import { readEvidence } from '../../src/cli/commands/audit/tenant/export-file.ts';
import { ForgedLog, rules } from './forged-log.ts';

test('a line of an export has at most 1 MiB', async (t) => {
  const folder = await mkdtemp(join(tmpdir(), 'lockholm-limits-'));
  t.after(() => rm(folder, { recursive: true }));
  await writeFile(join(folder, 'export'), 'x'.repeat(1024 * 1024 + 1));
  await assert.rejects(Array.fromAsync(readEvidence(join(folder, 'export'))), /line 1 .* is too long/);
});

test('oversized rules and proofs are refused', async () => {
  const text = JSON.stringify(rules);
  for (const more of [
    { Rules: text.padEnd(64 * 1024 + 1) },
    { EarlierRules: Array(65).fill(text) },
    { Inclusion: Array(65).fill(Buffer.alloc(32).toString('base64')) },
  ])
    await assert.rejects(
      new ForgedLog().check(undefined, false, (reply) => ({ ...reply, ...more })),
      /(?:checkpoint|proof) is malformed/,
    );
});

test('a check names the first 100 gaps', async () => {
  const log = new ForgedLog();
  for (let i = 0; i <= 100; i++) log.write('JournalGap');
  assert.equal((await log.check()).incomplete.length, 100);
});

test('a replay keeps 1,000 versions of the rules', () => {
  const history = new RulesHistory([]);
  for (let i = 0; i <= 1000; i++) history.noteStated(String(i));
  assert.deepEqual([history.wasInForce('999'), history.wasInForce('1000')], [true, false]);
  const enact = (maxNoticeDelayDays: number) => history.enact({ ...rules, maxNoticeDelayDays }, 0);
  for (let i = 0; i < 1000; i++) enact(i);
  assert.throws(() => enact(1000), /changed too often/);
});

test('a replay is incomplete beyond 100,000 orders', () => {
  const check = new ApprovalCheck({ origin: '' }, []);
  const envelope = { type: 'LockholmEvent', name: 'OrderNotice' };
  for (let orderId = 0; orderId <= 100_000; orderId++)
    check.add({ envelope, body: { additionalEventData: { orderId } } } as never, `entry ${orderId}`);
  assert.match(check.end().join(), /so many approvals and orders: see entry 100000/);
});

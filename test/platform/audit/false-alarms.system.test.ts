/** What happens to a server without an attacker must neither hold it nor stop its checkpoints. */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { checkLog } from '../../../src/audit-verifier/tenant/check.ts';
import type { SavedLogCheck } from '../../../src/audit-verifier/tenant/saved-state.ts';
import { DAY_MS } from '../../../src/base/clock.ts';
import { ApiClient } from '../../../src/cli/client/api-client.ts';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { firstRetained } from '../../../src/cli/commands/audit/journal.ts';
import { fetchEvidence } from '../../../src/cli/commands/audit/tenant/fetch.ts';
import { FreshRows } from '../../../src/platform/audit/fresh-rows/fresh-rows.ts';
import { engineAuthenticator } from '../../../src/platform/database/engine-authenticator.ts';
import { openRows } from '../../../src/platform/database/rows.ts';
import { defineTable, untypedTable } from '../../../src/platform/database/table.ts';
import { withCommit } from '../../../src/platform/database/with-commit.ts';
import { engines, folder, setUp } from '../../audit-tree/tree-site.ts';
import { ACCOUNT, REGION, startNode } from '../../operator/node.ts';
import { anyCaller } from '../../support/any-service.ts';
import { createRootKey } from '../../support/nodes.ts';
import { waitFor } from '../../support/polling.ts';
import { startProcess, type TestServer } from '../../support/server.ts';

const table = defineTable<object>({ ...untypedTable('policy'), isDeciding: true });

/** Starts the node again, with its states of rows. `step` runs before and after each commit. */
async function restart(site: Awaited<ReturnType<typeof setUp>>, step: () => void = () => undefined) {
  await site.node.stop();
  site.node = await startNode(site.data, engines);
  const { parts, store: inner } = site.node;
  const store = withCommit(inner, async (change) => {
    step();
    const result = await inner.commit(change);
    step();
    return result;
  });
  const log = { info() {}, warn() {}, error: assert.fail };
  const fresh = new FreshRows({ ...parts, store, log, home: { account: ACCOUNT, region: REGION } }, [table]);
  const authenticator = engineAuthenticator(engines.engine);
  await fresh.open(authenticator);
  const rows = await openRows(fresh.store, authenticator);
  await fresh.holdIfIncomplete();
  await fresh.compare();
  const tree = site.tree({ treeRows: rows });
  return { fresh, rows, tree, change: () => rows.commit(table.insert(crypto.randomUUID(), {})) };
}

test('a kill before or after any commit of a change, its checkpoint and its snapshot', async (t) => {
  const site = await setUp(t);
  let steps = 0;
  for (let wasKilled = true; wasKilled; steps += 1) {
    let left = steps;
    const { fresh, tree, change } = await restart(site, () => assert.ok(left-- > 0, 'killed'));
    wasKilled = await change()
      .then(() => tree.publish(0))
      .then(fresh.log.save)
      .then(
        () => false,
        (error) => assert.match(error.message, /killed/) ?? true,
      );
    await (await restart(site)).tree.publish(0);
  }
  assert.ok(steps > 10);
  assert.equal((await site.verify()).code, 0);
});

async function requireNoAlarm(server: TestServer): Promise<void> {
  await callOperator(server.data, 'CreateCheckpoint', {});
  const { Count, Incomplete, RecoveryMode } = await callOperator(server.data, 'CheckRows', {});
  assert.deepEqual([Count, Incomplete, RecoveryMode], [0, false, false]);
  assert.doesNotMatch(server.logged(), /derived (?:page|row)|trusts the rows/);
}

test("retention, after which a tenant's check fails only if it had not seen the entries", async (t) => {
  const data = join(folder.path, 'expiring');
  const args = ['--journal-segment-size', '64KiB'];
  const NODE_OPTIONS = `--import ${import.meta.resolve('../../operator/orders/clock-ahead.ts')}`;
  let server = await startProcess({ data, args });
  t.after(() => server.stop());
  const credentials = await createRootKey(data);
  const check = (saved?: SavedLogCheck) => {
    const endpoint = new URL(server.endpoint);
    const client = new ApiClient({ endpoint, region: 'us-east-1', credentials, ca: undefined });
    return checkLog(fetchEvidence(client, saved), {
      key: undefined,
      witnesses: [],
      saved,
      acceptsLoss: false,
    });
  };
  const fill = async () => {
    for (let i = 0; i < 60; i++) await anyCaller(server)('kms:ListKeys', {});
  };
  const early = await check();
  await server.stop();
  // A segment ends after a day, so the next check is in a new one. Requests must be signed with the same
  // time.
  const env = { NODE_OPTIONS, CLOCK_AHEAD_MS: String(3 * DAY_MS) };
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + 3 * DAY_MS });
  server = await startProcess({ data, args, env });
  const late = await check(early.saved);
  await server.stop();
  args.push('--audit-retention-days', '1');
  server = await startProcess({ data, args, env });
  // Retention pauses after the jump of the clock.
  await waitFor(
    'the doubt',
    async () => (await callOperator(data, 'GetStatus', {})).Jobs.Clock !== 'trusted',
  );
  await callOperator(data, 'AcknowledgeClock', {});
  while ((await firstRetained(data)) === 0) {
    await fill();
    await requireNoAlarm(server);
  }
  await server.kill();
  server = await startProcess({ data, args, env });
  await requireNoAlarm(server);
  const { earlier, incomplete } = await check();
  assert.deepEqual([Object(earlier).days, incomplete], [1, []]);
  await assert.rejects(check(early.saved), /have expired or were left out, but the last check ended/);
  assert.deepEqual((await check(late.saved)).incomplete, []);
});

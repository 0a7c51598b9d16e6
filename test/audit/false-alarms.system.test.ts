/** What happens to a server without an attacker must neither hold it nor stop its checkpoints. */

import assert from 'node:assert/strict';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { ApiClient } from '../../src/cli/api-client.ts';
import { firstRetained } from '../../src/cli/audit/journal.ts';
import { checkLog } from '../../src/cli/audit/tenant/check.ts';
import { fetchEvidence } from '../../src/cli/audit/tenant/fetch.ts';
import type { Saved } from '../../src/cli/audit/tenant/saved.ts';
import { callOperator } from '../../src/cli/operator-client.ts';
import { DAY_MS } from '../../src/core/clock.ts';
import { FreshRows } from '../../src/platform/audit/fresh-rows/fresh-rows.ts';
import { engineAuthenticator } from '../../src/platform/database/engine-authenticator.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import { defineTable, untypedTable } from '../../src/platform/database/table.ts';
import { withCommit } from '../../src/platform/database/with-commit.ts';
import { journalPath } from '../../src/platform/files/data-files.ts';
import { engines, folder, setUp } from '../log/tree-site.ts';
import { ACCOUNT, REGION, startNode } from '../operator/node.ts';
import { anyCaller } from '../support/any-service.ts';
import { createRootKey } from '../support/nodes.ts';
import { startProcess, type TestServer } from '../support/server.ts';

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
  const { Count, Incomplete, Held } = await callOperator(server.data, 'CheckRows', {});
  assert.deepEqual([Count, Incomplete, Held], [0, false, false]);
  assert.doesNotMatch(server.logged(), /last-usage|trusts the rows/);
}

test("retention, after which a tenant's check fails only if it had not seen the entries", async (t) => {
  const data = join(folder.path, 'expiring');
  const args = ['--journal-segment-size', '64KiB', '--journal-retention-days', '1'];
  const NODE_OPTIONS = `--import ${import.meta.resolve('../orders/clock-ahead.ts')}`;
  let server = await startProcess({ data, args });
  t.after(() => server.stop());
  const credentials = await createRootKey(data);
  const check = (saved?: Saved) => {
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
  // The next check is at the start of a segment. If one ended just after it, the entries in between would expire unseen.
  const segments = async () => (await readdir(journalPath(data))).filter((name) => name.endsWith('.blocks'));
  while ((await segments()).length < 2) await anyCaller(server)('kms:ListKeys', {});
  const late = await check(early.saved);
  await server.stop();
  // Requests are signed with the present time, so only the server that expires entries is ahead.
  server = await startProcess({ data, args, env: { NODE_OPTIONS, CLOCK_AHEAD_MS: String(3 * DAY_MS) } });
  while ((await firstRetained(data)) === 0) {
    await fill();
    await requireNoAlarm(server);
  }
  await server.kill();
  server = await startProcess({ data, args });
  await requireNoAlarm(server);
  assert.equal((await check()).hasGap, true);
  await assert.rejects(check(early.saved), /have expired, but the last check ended/);
  await check(late.saved);
});

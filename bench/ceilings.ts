/**
 * Measures the two things that all nodes of a database share, without and with a synchronous standby.
 *
 * The commit lock: three writers send changes like those of PutObject straight to the store, which leaves the
 * CPU to the database. The leader: only another node gets calls, so the leader's CPU time is all for
 * numbering and deriving their events.
 */
import { randomBytes, randomUUID } from 'node:crypto';
import { assertDefined } from '../src/base/ids.ts';
import type { StoreChange } from '../src/platform/database/contract.ts';
import { parsePostgresUrl } from '../src/platform/database/postgres/address.ts';
import { openPostgresStore } from '../src/platform/database/postgres/store.ts';
import { startNodes } from '../test/support/nodes.ts';
import { sql, startPostgres } from '../test/support/postgres.ts';
import { findLeader, until } from '../tools/cluster/checker.ts';
import { measureTurn, spanOf } from './harness/measure.ts';
import { encryptsWith, makeKey, signedRequests } from './harness/workload.ts';

const SECONDS = Number(process.env.TURN_SECONDS ?? 5);
const WRITERS = 3;
const SETTINGS = { fsync: 'on', shared_buffers: '128MB' };
const content = randomBytes(700);
const mac = randomBytes(32);
const data = randomBytes(900);
const amounts = {
  rowCount: 1,
  rowBytes: content.length,
  contentBytes: 4096,
  provisionedBytes: 0,
  processes: 0,
};

const newObject = (): StoreChange => ({
  put: [{ table: 'object', id: randomUUID(), version: 1, content, mac }],
  entries: [{ account: '', bucket: 'bench', table: 'object', ...amounts }],
  batch: { data, mac },
});

/** Returns the commits per second of all writers. */
async function measureLock(url: string, groupSize: number): Promise<number> {
  const stores = await Array.fromAsync({ length: WRITERS }, () => openPostgresStore(parsePostgresUrl(url)));
  const end = performance.now() + SECONDS * 1000;
  let commits = 0;
  await Promise.all(
    stores.map(async (store) => {
      for (; performance.now() < end; commits += groupSize)
        await Promise.all(Array.from({ length: groupSize }, () => store.commit(newObject())));
      await store.close();
    }),
  );
  return commits / SECONDS;
}

/** Returns the events of another node for each CPU-second of the leader. */
async function measureLeader(url: string): Promise<number> {
  await using running = new AsyncDisposableStack();
  const { nodes, credentials } = running.adopt(await startNodes(url, 2), (open) => open.stop());
  const leading = await until('a node leads', () => findLeader(nodes.map((node) => node.data)));
  const node = (leads: boolean) =>
    assertDefined(
      nodes.find((each) => (each.data === leading) === leads),
      'node',
    );
  const target = { port: Number(new URL(node(false).endpoint).port), credentials };
  const signed = await signedRequests(target, 'Encrypt', encryptsWith(await makeKey(target)));
  const requests = signed.map((request) => ({ bytes: request.toString('base64') }));
  const plan = {
    ...spanOf(SECONDS),
    warmUpMs: SECONDS * 1000,
    host: '127.0.0.1',
    port: target.port,
    connections: 64,
    requests,
  };
  const {
    errors,
    firstError,
    requestsPerCpuSecond = 0,
  } = await measureTurn('load.ts', plan, { server: node(true).pid });
  if (errors > 0) throw new Error(`a call failed: ${firstError}`);
  return requestsPerCpuSecond;
}

await using closing = new AsyncDisposableStack();
const primary = closing.adopt(await startPostgres(SETTINGS), (open) => open.destroy());

async function measureAll(title: string): Promise<void> {
  console.log(title);
  for (const size of [1, 20]) {
    const rate = await measureLock(await primary.createDatabase(), size);
    console.log(`  commit lock, groups of ${size}: ${rate.toFixed(0)} commits a second`);
  }
  console.log(
    `  leader: ${(await measureLeader(await primary.createDatabase())).toFixed(0)} events for each CPU-second`,
  );
}

await measureAll('Without a standby:');
closing.adopt(await startPostgres(SETTINGS, { standbyOf: primary.url }), (open) => open.destroy());
await sql(primary.url, "ALTER SYSTEM SET synchronous_standby_names = '*'");
await sql(primary.url, 'SELECT pg_reload_conf()');
await until(
  'the standby is synchronous',
  async () => (await sql(primary.url, "SELECT 1 FROM pg_stat_replication WHERE sync_state = 'sync'"))[0],
);
await measureAll('With a synchronous standby on the same disk:');

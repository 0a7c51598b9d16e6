/**
 * Nodes on PostgreSQL, without TLS. The database's CPU time counts, and that of the objects' store does not.
 */
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { StoreChange } from '../../src/platform/database/contract.ts';
import { parsePostgresUrl } from '../../src/platform/database/postgres/address.ts';
import { openPostgresStore } from '../../src/platform/database/postgres/store.ts';
import { bucketFlags, startLockholmStore } from '../../test/support/buckets.ts';
import { lockholmMain } from '../../test/support/environment.ts';
import { startNodes } from '../../test/support/nodes.ts';
import { waitFor } from '../../test/support/polling.ts';
import { type PostgresPlace, sql, startPostgres } from '../../test/support/postgres.ts';
import { skipWithout } from '../../test/support/programs.ts';
import { requireAvailable, Unavailable } from '../harness/child.ts';
import { serve, serverOf } from '../harness/lockholm.ts';
import { ask, BUCKET, makeKey, type Server, s3Message } from '../harness/requests.ts';
import { on, type Row, type SetUp, type Stage, shared, type Work } from '../table/row.ts';
import { encrypts, PLAINTEXT, seededBytes } from './common.ts';
import { listFlat, listFolders, withBucket } from './listing.ts';
import { objectOf, put } from './objects.ts';

const WRITERS = 3;
const GROUPS_PER_RUN = 20;
const LOG_BYTES = `SELECT sum(pg_total_relation_size(oid))::float8
  / (SELECT (convert_from(content, 'UTF8')::json->>'size')::float8 FROM lockholm.log_head) AS bytes
  FROM pg_class WHERE relkind = 'r' AND relname ~ '^log_(block|account)_'`;

async function startDatabase({ closing }: Stage, place: PostgresPlace = {}) {
  requireAvailable(skipWithout('postgres'));
  const started = await startPostgres({ fsync: 'on', shared_buffers: '128MB' }, place);
  closing.defer(() => started.destroy());
  return { ...started, pid: Number.parseInt(readFileSync(join(started.data, 'postmaster.pid'), 'utf8'), 10) };
}

export const database = shared((stage) => startDatabase(stage));

const withStandby = shared(async (stage) => {
  const primary = await startDatabase(stage);
  await startDatabase(stage, { standbyOf: primary.url });
  await sql(primary.url, "ALTER SYSTEM SET synchronous_standby_names = '*'");
  await sql(primary.url, 'SELECT pg_reload_conf()');
  const synchronous = "SELECT 1 FROM pg_stat_replication WHERE sync_state = 'sync'";
  await waitFor('the standby to be synchronous', async () => (await sql(primary.url, synchronous))[0]);
  return primary;
});

export const objectStore = shared(async ({ closing }) =>
  closing.adopt(await startLockholmStore(), (open) => open.stop()),
);

export async function objectFlags(stage: Stage): Promise<string[]> {
  const prefix = (await objectStore(stage)).newPrefix();
  return ['--objects', prefix.url, ...bucketFlags('objects', prefix)];
}

/** Two nodes. The first one leads, and the second gets the requests. */
const nodes = shared(async (stage) => {
  const postgres = await database(stage);
  const url = await postgres.createDatabase();
  const started = await startNodes(url, 1, { program: stage.program, args: await objectFlags(stage) });
  stage.closing.defer(() => started.stop());
  const leader = started.nodes.map(({ pid }) => pid);
  const { pids, target } = serverOf(await started.add(), started.credentials);
  await ask(target, s3Message('PUT', `/${BUCKET}`));
  return { pids: [...leader, ...pids, postgres.pid], target, leader, url };
});

const single = shared(async (stage) => {
  const server = await serve(stage.closing, stage.program, { args: await objectFlags(stage) });
  await ask(server.target, s3Message('PUT', `/${BUCKET}`));
  return server;
});

const encrypt = async (server: Server, bytes: number, stage: Stage): Promise<Work> =>
  encrypts(server, await makeKey(server.target), seededBytes(stage, 'plaintext', bytes));

const encryptOnNodes = on(nodes, async (server, bytes, stage) => ({
  ...(await encrypt(server, bytes, stage)),
  async finish() {
    const [log] = await sql<{ bytes: number }>(server.url, LOG_BYTES);
    return `the audit log has ${log?.bytes.toFixed(0)} bytes for each event`;
  },
}));

/** Returns a change of the size that an upload commits. */
function newObject(bytes: Buffer): StoreChange {
  const [content, mac] = [bytes.subarray(0, 700), bytes.subarray(0, 32)];
  const amounts = {
    rowCount: 1,
    rowBytes: content.length,
    contentBytes: 4096,
    provisionedBytes: 0,
    processes: 0,
  };
  return {
    put: [{ table: 'object', id: randomUUID(), version: 1, content, mac }],
    entries: [{ account: '', bucket: BUCKET, table: 'object', ...amounts }],
    batch: { data: bytes, mac },
  };
}

/** Sends changes straight to the store, which leaves the cores to the database. Nodes would use them up. */
const commits = (databaseOf: typeof database): SetUp =>
  on(databaseOf, async (postgres, groupSize, stage) => {
    if (stage.program !== lockholmMain) throw new Unavailable('this row runs the code of the working tree');
    const address = parsePostgresUrl(await postgres.createDatabase());
    const stores = await Array.fromAsync({ length: WRITERS }, async () =>
      stage.closing.adopt(await openPostgresStore(address), (open) => open.close()),
    );
    const bytes = seededBytes(stage, 'change', 900);
    const write = async (store: (typeof stores)[number]) => {
      for (let group = 0; group < GROUPS_PER_RUN; group++)
        await Promise.all(Array.from({ length: groupSize }, () => store.commit(newObject(bytes))));
    };
    return {
      pids: [postgres.pid],
      count: WRITERS * GROUPS_PER_RUN * groupSize,
      run: () => Promise.all(stores.map(write)),
    };
  });

const ON_SQLITE = 'floor: one server on SQLite';
const listed = withBucket(nodes);

export const clusterRows: readonly Row[] = [
  {
    name: 'cluster/encrypt',
    operation: 'Encrypt on a node, 64 in flight',
    interface: 'API',
    input: PLAINTEXT,
    needsLongWarmUp: true,
    ours: encryptOnNodes,
    peer: { name: ON_SQLITE, setUp: on(single, encrypt) },
  },
  {
    name: 'cluster/leader',
    operation: 'The leader’s part of an Encrypt on another node',
    interface: 'API',
    input: PLAINTEXT,
    ours: on(nodes, ({ leader, target }, bytes, stage) => encrypt({ pids: leader, target }, bytes, stage)),
    peer: { name: ON_SQLITE, setUp: on(single, encrypt) },
  },
  {
    name: 'cluster/put',
    operation: 'PutObject on a node, 10 in flight',
    interface: 'API',
    input: objectOf(40 * 1024),
    ours: on(nodes, put),
    peer: { name: ON_SQLITE, setUp: on(single, put) },
  },
  {
    name: 'cluster/list-folders',
    operation: 'ListObjectsV2 of 100 folders on PostgreSQL',
    interface: 'API',
    input: { large: 2000, unit: 'objects', growsAnswer: false },
    ours: on(listed, listFolders),
    peer: { name: 'floor: a flat listing', setUp: on(listed, listFlat) },
  },
  {
    name: 'cluster/commit-lock',
    operation: 'A commit of one of three writers, with a synchronous standby on the same disk',
    interface: 'internal',
    input: { large: 20, unit: 'commits in a group', growsAnswer: false },
    comparesElapsed: true,
    ours: commits(withStandby),
    peer: { name: 'floor: without a standby', setUp: commits(database) },
  },
];

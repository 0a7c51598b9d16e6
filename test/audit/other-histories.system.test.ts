/** An attacker who writes both database and journal brings in authentic rows, entries and snapshots of another history. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cp, mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { after, type TestContext, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { ListKeysCommand } from '@aws-sdk/client-kms';
import { callOperator } from '../../src/cli/operator-client.ts';
import { followJournal } from '../../src/log/check-rows.ts';
import { createEncoder } from '../../src/platform/audit/event.ts';
import {
  claimIn,
  isRowsChanged,
  ROWS_CHANGED,
  splitChange,
} from '../../src/platform/audit/fresh-rows/entries.ts';
import { FreshRows } from '../../src/platform/audit/fresh-rows/fresh-rows.ts';
import { stateOf } from '../../src/platform/audit/fresh-rows/state-map.ts';
import { openJournal } from '../../src/platform/audit/journal/journal.ts';
import { readJournalFiles } from '../../src/platform/audit/journal/read-files.ts';
import { lockholmEvent } from '../../src/platform/audit/lockholm-event.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import { defineTable, untypedTable } from '../../src/platform/database/table.ts';
import { journalPath, nodePath, storePath, treeHeadsPath } from '../../src/platform/files/data-files.ts';
import { startSite } from '../backup/site.ts';
import { kmsClient } from '../custodians/tenant.ts';
import { createRootKey, startNodes, type TestNodes } from '../support/nodes.ts';
import { sql, startPostgres } from '../support/postgres.ts';
import { requirePrograms } from '../support/programs.ts';
import { startServer, type TestServer } from '../support/server.ts';
import { authenticator, emptyDatabase, home } from './postgres.ts';

await requirePrograms('postgres');
const postgres = await startPostgres();
const folder = await mkdtemp(join(tmpdir(), 'lockholm-histories-'));
after(async () => {
  await postgres.destroy();
  await rm(folder, { recursive: true, force: true });
});

type StoredRow = [tbl: string, id: string, version: number, content: Uint8Array, mac: Uint8Array];

/** One store with its journal. Its server must not run during `fork`. */
interface History {
  start(): Promise<TestServer>;
  fork(): Promise<History>;
  rows(where: string): Promise<readonly StoredRow[]>;
  replace(where: string, rows: readonly StoredRow[]): Promise<void>;
}

const inFolder = (data: string): History => ({
  start: () => startServer({ data, refusesRows: true }),
  async fork() {
    await cp(data, `${data}-fork`, { recursive: true });
    execFileSync('chmod', ['-R', 'u=rwX,go=', `${data}-fork`]);
    return inFolder(`${data}-fork`);
  },
  async rows(where) {
    using database = new DatabaseSync(storePath(data), { timeout: 10_000 });
    return database.prepare(`SELECT * FROM row WHERE ${where}`).all().map(Object.values) as StoredRow[];
  },
  async replace(where, rows) {
    using database = new DatabaseSync(storePath(data), { timeout: 10_000 });
    database.exec(`DELETE FROM row WHERE ${where}`);
    for (const row of rows) database.prepare('INSERT INTO row VALUES (?, ?, ?, ?, ?)').run(...row);
    await rm(treeHeadsPath(data), { force: true });
  },
});

const inDatabase = (cluster: TestNodes, url: string): History => ({
  start: () => cluster.add({ args: ['--store', url] }),
  async fork() {
    const name = new URL(url).pathname.slice(1);
    await sql(url.replace(name, 'postgres'), `CREATE DATABASE fork TEMPLATE ${name}`);
    return inDatabase(cluster, url.replace(name, 'fork'));
  },
  rows: async (where) =>
    (await sql<object>(url, `SELECT * FROM lockholm.stored_row WHERE ${where}`)).map(
      Object.values,
    ) as StoredRow[],
  async replace(where, rows) {
    await sql(url, `DELETE FROM lockholm.stored_row WHERE ${where}`);
    for (const row of rows)
      await sql(url, 'INSERT INTO lockholm.stored_row VALUES ($1, $2, $3, $4, $5)', row);
  },
});

/** Starts the server for the time of `work`. */
async function run<T>(history: History, work: (server: TestServer) => Promise<T>): Promise<T> {
  const server = await history.start();
  return work(server).finally(() => server.stop());
}

type Credentials = TestNodes['credentials'];
const use = (server: TestServer, key: Credentials) => kmsClient(server, key).send(new ListKeysCommand());
const checkpoint = ({ data }: TestServer) => callOperator(data, 'CreateCheckpoint', {});
const check = ({ data }: TestServer) => callOperator(data, 'CheckRows', {});
const accept = async (server: TestServer) =>
  callOperator(server.data, 'AcceptRows', { Digest: (await check(server)).Digest });
const revoke = async (server: TestServer, { accessKeyId: AccessKeyId }: Credentials) => {
  await callOperator(server.data, 'UpdateAccessKey', { AccessKeyId, Status: 'Inactive' });
  await checkpoint(server);
};
const MUST_ACT = { message: /operator of this server must act/ };
const TREE = "tbl IN ('log-tree', 'log-tile')";

for (const store of ['SQLite', 'PostgreSQL'])
  test(`on ${store}, the snapshot of a fork is refused, or else ends the checkpoints`, async (t) => {
    const url = await postgres.createDatabase();
    const cluster = store === 'SQLite' ? undefined : await startNodes(url, 1, { refusesRows: true });
    if (cluster) t.after(cluster.stop);
    const main = cluster ? inDatabase(cluster, url) : inFolder(join(folder, 'data'));
    const first = cluster?.nodes[0] ?? (await main.start());
    const [key, spare] = [await createRootKey(first.data), await createRootKey(first.data)];
    await checkpoint(first);
    await first.stop();
    const fork = await main.fork();
    await run(main, (server) => revoke(server, key));

    // The fork becomes the longer journal, so that its snapshot skips the revocation. Accepting a row stores one.
    await fork.replace(`tbl = 'access-key' AND id = '${spare.accessKeyId}'`, []);
    await run(fork, async (server) => {
      for (let i = 0; i < 20; i++) await use(server, key);
      await accept(server);
    });
    const deciding = `NOT ${TREE} AND tbl NOT IN ('last-usage', 'node', 'leader')`;
    await main.replace(deciding, await fork.rows(deciding));
    const genuineTree = await main.rows(TREE);
    await main.replace(TREE, await fork.rows(TREE));
    await run(main, (server) => assert.rejects(checkpoint(server), /head was put back or removed/));

    await main.replace(TREE, []);
    await run(main, async (server) => {
      const { Digest, Incomplete } = await check(server);
      assert.equal(Incomplete, false);
      // The tree is hidden during a start. A node that signs no checkpoint must notice it too.
      const follower = cluster && (await main.start());
      await main.replace(TREE, genuineTree);
      await assert.rejects(callOperator(server.data, 'AcceptRows', { Digest }), /not the rows/);
      await assert.rejects(use(server, key), MUST_ACT);
      while (follower && (await use(follower, key).catch(() => undefined))) await delay(500);
      await follower?.stop();
    });
    await run(main, async (server) => {
      await assert.rejects(use(server, key), MUST_ACT);
      // A new log does not release the server.
      await callOperator(server.data, 'BeginNewLog', {});
      await checkpoint(server);
    });
    await run(main, async (server) => {
      await assert.rejects(use(server, key), MUST_ACT);
      await accept(server);
    });
    await run(main, async (server) => {
      await checkpoint(server);
      await use(server, key);
    });
  });

test('an access key that a restore left behind does not come back with its entry', async () => {
  await using site = await startSite();
  await site.saved();
  await site.server().stop();
  await cp(site.path('repo'), site.path('copy'), { recursive: true });
  await site.use('data');
  for (let i = 0; i < 12; i++) await site.operator('CreateAccount', { Name: `later-${i}` });
  const key = await createRootKey(site.path('data'));
  await site.restore('restored', undefined, 'copy');
  await site.use('restored', 'copy');
  await site.operator('PromoteServer', { UpToDate: true });
  await site.server().stop();

  const restored = inFolder(site.path('restored'));
  const ofKey = `id LIKE '%${key.accessKeyId}'`;
  await restored.replace(ofKey, await inFolder(site.path('data')).rows(ofKey));
  const changesIn = async (name: string) =>
    (await Array.fromAsync(readJournalFiles(journalPath(site.path(name))))).filter(isRowsChanged);
  const left = (await changesIn('data')).find((entry) => Buffer.from(entry.body).includes(key.accessKeyId));
  const own = (await changesIn('restored')).map(claimIn);
  assert(left && Number(claimIn(left).sequence) > Number(own.at(-1)?.sequence));
  assert.match(JSON.stringify(own.findLast(({ anchor }) => anchor)?.rows), /"identity"/);
  const node = (await readFile(nodePath(site.path('restored')), 'utf8')).trim();
  const journal = await openJournal(journalPath(site.path('restored')), { node });
  await journal.append(left);
  await journal.close();
  await site.use('restored', 'copy', { refusesRows: true });
  await assert.rejects(use(site.server(), key), MUST_ACT);
});

/** Returns a store with one deciding table, and how to start a node on it. */
async function inThisProcess(t: TestContext) {
  const { store, clock, open, closing } = await emptyDatabase(t, await postgres.createDatabase());
  const table = defineTable<object>({ ...untypedTable('policy'), isDeciding: true });
  const log = { info() {}, warn() {}, error() {} };
  const parts = { clock, home, log, encodeEvent: createEncoder('n'), journalled() {} };
  const start = async () => {
    const journal = closing.adopt(await open(), (opened) => opened.close());
    const fresh = new FreshRows({ ...parts, journal, store: journal.journalCommits(store) }, [table]);
    await fresh.open(authenticator);
    fresh.mode = 'serving';
    return { journal, fresh, rows: await openRows(fresh.store, authenticator, { cacheRows: 1 }) };
  };
  return { store, clock, closing, table, parts, start };
}

test('a node that cannot read the journal stops using its cached rows', async (t) => {
  const { closing, table, start } = await inThisProcess(t);
  const { journal, fresh, rows } = await start();
  await rows.commit(table.insert('cached', {}));
  await fresh.log.catchUp();
  const failing = t.mock.method(journal, 'catchUp', () => Promise.reject(new Error('withheld')));
  closing.defer(followJournal(fresh, rows, () => undefined, 10));
  assert(rows.peek(table, 'cached'));
  while (rows.peek(table, 'cached')) await delay(10);
  await assert.rejects(rows.get(table, 'cached'), /withheld/);
  failing.mock.restore();
  assert(await rows.get(table, 'cached'));
});

test('nodes commit while others anchor, and refuse the rows of an entry that names an earlier anchor', async (t) => {
  const { store, clock, table, parts, start } = await inThisProcess(t);
  const [a, b] = [await start(), await start()];
  await Promise.all(
    [a, b, a, b].map(async ({ fresh, rows }, writer) => {
      for (let i = 0; i < 15; i++) {
        await rows.commit(table.insert(`${writer}/${i}`, {}));
        if (writer < 2 && i % 3 === 0) await fresh.log.anchor(undefined);
      }
    }),
  );
  await Promise.all([a.fresh.log.save(), b.fresh.log.catchUp()]);
  for (const { fresh } of [b, await start()])
    assert.deepEqual([await fresh.compare(), fresh.log.proofs], [[], a.fresh.log.proofs]);

  const row = { table: table.name, id: 'left', version: 1, content: Buffer.from('{}') };
  const [mac = Buffer.alloc(0)] = await authenticator.authenticate([row]);
  await store.commit({ put: [{ ...row, mac }] });
  const [facts = {}] = await splitChange(authenticator, { rows: [[row.table, row.id, stateOf(row)]] });
  await a.journal.append(parts.encodeEvent(lockholmEvent(ROWS_CHANGED, home, clock.now(), facts)));
  await assert.rejects(b.rows.get(table, row.id), /is old/);
});

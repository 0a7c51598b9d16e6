/** A database that is away, stalled or blocked. These tests mostly wait, so they run at the same time. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { describe, type TestContext, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { KMS } from '@aws-sdk/client-kms';
import pg from 'pg';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { PostgresJournalStore } from '../../../src/platform/audit/journal/postgres-store.ts';
import { parsePostgresUrl } from '../../../src/platform/database/postgres/address.ts';
import { Database, type Prepared } from '../../../src/platform/database/postgres/database.ts';
import { findLoneStandby } from '../../../src/platform/database/postgres/standbys.ts';
import { openPostgresStore } from '../../../src/platform/database/postgres/store.ts';
import { lockholm } from '../../support/command-line.ts';
import { reservePorts } from '../../support/free-address.ts';
import { startNodes } from '../../support/nodes.ts';
import { waitFor } from '../../support/polling.ts';
import { sql, startPostgres } from '../../support/postgres.ts';
import { requirePrograms } from '../../support/programs.ts';
import { Link } from '../../tools/cluster/link.ts';
import { isCode, row } from './fixtures.ts';

await requirePrograms('postgres');

/** Opens a store that waits like that of a serving node. */
async function open(closing: AsyncDisposableStack, url: string) {
  const store = closing.adopt(await openPostgresStore(parsePostgresUrl(url)), (open) => open.close());
  store.database.waitMs = 120_000;
  return store;
}

async function start(t: TestContext) {
  const closing = new AsyncDisposableStack();
  t.after(() => closing.disposeAsync());
  return { closing, postgres: closing.adopt(await startPostgres(), (open) => open.destroy()) };
}

const sessionsThat = async (url: string, condition: string) =>
  (await sql(url, `SELECT FROM pg_stat_activity WHERE application_name = 'lockholm' AND ${condition}`))
    .length;

describe('outages', { concurrency: true }, () => {
  test('a call outlasts an outage on a node that stays ready, unless its client has left', async (t) => {
    const { closing, postgres } = await start(t);
    const cluster = await startNodes(postgres.url, 1, { args: ['--admin-listen', '127.0.0.1:0'] });
    closing.defer(() => cluster.stop());
    const { endpoint, data } = cluster.nodes[0] ?? assert.fail();
    const { AdminEndpoint } = await callOperator(data, 'GetStatus', {});
    const probe = async (query = '') => (await fetch(`${AdminEndpoint}/readyz${query}`)).status;
    const kms = new KMS({ endpoint, region: 'us-east-1', credentials: cluster.credentials, maxAttempts: 1 });
    const KeyId = (await kms.createKey({})).KeyMetadata?.KeyId;
    const { CiphertextBlob } = await kms.encrypt({ KeyId, Plaintext: Buffer.from('a') });

    await postgres.stop('immediate');
    const calls = Promise.all([
      kms.decrypt({ CiphertextBlob }),
      kms.createAlias({ AliasName: 'alias/a', TargetKeyId: KeyId }),
    ]);
    const leaving = kms.disableKey({ KeyId }, { abortSignal: AbortSignal.timeout(1000) });
    await assert.rejects(leaving, { name: 'AbortError' });
    // The operator's call is refused after five seconds, which is as long as every call once waited.
    await assert.rejects(callOperator(data, 'GetStatus', {}), /database is not available/);
    assert.deepEqual([await probe(), await probe('?waiting=404')], [200, 404]);
    await postgres.start();
    await calls;
    assert.equal((await kms.describeKey({ KeyId })).KeyMetadata?.KeyState, 'Enabled');
    await waitFor('the node is preferred again', async () => (await probe('?waiting=404')) === 200);
  });

  test('with admin-peers, a waiting node is unready only while another reaches the database', async (t) => {
    const { closing, postgres } = await start(t);
    const [ownLink, otherLink] = [new Link(() => postgres.port), new Link(() => postgres.port)];
    const through = async (link: Link) =>
      postgres.url.replace(`:${postgres.port}/`, `:${await link.listen()}/`);
    const own = await reservePorts();
    const other = own + 1;
    const cluster = await startNodes(await through(ownLink), 1, {
      args: ['--admin-listen', `127.0.0.1:${own}`, '--admin-peers', `localhost:${other}`],
    });
    closing.defer(() => cluster.stop());
    await cluster.add({
      args: ['--store', await through(otherLink), '--admin-listen', `127.0.0.1:${other}`],
    });
    const probe = async (port: number, query = '') =>
      (await fetch(`http://127.0.0.1:${port}/readyz${query}`)).status;
    const untilWaiting = (port: number) =>
      waitFor('the node waits', async () => (await probe(port, '?waiting=404')) === 404);

    ownLink.cut();
    await untilWaiting(own);
    await waitFor('the node is unready', async () => (await probe(own)) === 503);
    // If the node were unready only because its calls have failed, it would stay so.
    otherLink.cut();
    await untilWaiting(other);
    assert.deepEqual([await probe(own), await probe(other)], [200, 200]);
    for (const link of [ownLink, otherLink]) link.repair();
  });

  test('doctor names a lone synchronous standby, until it has a substitute', async (t) => {
    const { closing, postgres } = await start(t);
    const cluster = await startNodes(postgres.url, 1);
    closing.defer(() => cluster.stop());
    const { data } = cluster.nodes[0] ?? assert.fail();
    const addStandby = async () =>
      closing.adopt(await startPostgres({}, { standbyOf: postgres.url }), (open) => open.destroy());
    const isReported = async () =>
      (await callOperator(data, 'GetStatus', {})).Problems.some(
        ({ Kind }) => Kind === 'LoneSynchronousStandby',
      );
    await addStandby();
    await sql(postgres.url, "ALTER SYSTEM SET synchronous_standby_names = '*'");
    await sql(postgres.url, 'SELECT pg_reload_conf()');
    await waitFor('the standby is reported', isReported);
    const { code, stdout } = await lockholm(['doctor', '--data', data]);
    assert.equal(code, 1);
    assert.match(stdout, /LoneSynchronousStandby \(walreceiver\)/);
    // The default depends on the version of PostgreSQL.
    const isOn =
      (await sql(postgres.url, "SELECT WHERE current_setting('data_checksums') = 'on'")).length > 0;
    assert.match(stdout, isOn ? /^Passed: .*checksums/m : /^PROBLEM checksums: /m);
    await addStandby();
    await waitFor('the problem has ended', async () => !(await isReported()));
    // The standbys end before the node, whose last commits would wait for them.
    await sql(postgres.url, 'ALTER SYSTEM RESET synchronous_standby_names');
    await sql(postgres.url, 'SELECT pg_reload_conf()');
  });

  test('a silent session loses its lock, and the retries behind it do not pile up', async (t) => {
    const { closing, postgres } = await start(t);
    const store = await open(closing, postgres.url);
    const silent = new pg.Client(postgres.url).on('error', () => undefined);
    await silent.connect();
    closing.defer(() => silent.end());
    await silent.query('BEGIN; SELECT FROM lockholm.head FOR UPDATE');
    const committing = store.commit({ put: [row('a')] });
    let most = 0;
    while ((await Promise.race([committing, delay(500, 'waiting')])) === 'waiting')
      most = Math.max(most, await sessionsThat(postgres.url, "wait_event_type = 'Lock'"));
    assert.equal(most, 1);
    await assert.rejects(silent.query('COMMIT'), /not queryable|terminat/i);
  });

  // PostgreSQL regards these sessions as active, so its timeout for idle transactions does not apply.
  test('a client that freezes before its Sync message, or within a large result, loses its lock', async (t) => {
    const { closing, postgres } = await start(t);
    async function commitBehindFrozenClient(resultBytes: number, waitEvent: string): Promise<void> {
      const url = await postgres.createDatabase();
      const store = await open(closing, url);
      const frozen = new pg.Client(`${url}?application_name=lockholm`).on('error', () => undefined);
      await frozen.connect();
      const { connection } = frozen;
      closing.defer(() => void connection.stream.destroy());
      connection.stream.pause();
      const text = `SELECT repeat('a', ${resultBytes}) FROM lockholm.head FOR UPDATE`;
      connection.parse({ name: '', text, types: [] }, true);
      connection.bind({}, true);
      connection.execute({}, true);
      const holdsLock = `datname = current_database() AND state = 'active' AND backend_xid IS NOT NULL
        AND wait_event = '${waitEvent}'`;
      await waitFor('the session waits for its client', () => sessionsThat(url, holdsLock));
      await store.commit({ put: [row('a')] });
    }
    await Promise.all([
      commitBehindFrozenClient(1, 'ClientRead'),
      commitBehindFrozenClient(64 * 1024 * 1024, 'ClientWrite'),
    ]);
  });

  test('while the only synchronous standby is away, one session of a node waits for it', async (t) => {
    const { closing, postgres } = await start(t);
    const store = await open(closing, postgres.url);
    const setStandbyNames = async (names: string) => {
      await sql(postgres.url, `ALTER SYSTEM SET synchronous_standby_names = '${names}'`);
      await sql(postgres.url, 'SELECT pg_reload_conf()');
    };
    assert.equal(await findLoneStandby(store.database), undefined);
    await postgres.stop();
    postgres.writeFile('data/postgresql.auto.conf', "synchronous_standby_names = 'away'\n");
    await postgres.start();
    await sql(
      postgres.url,
      'SET synchronous_commit = local; UPDATE lockholm.head SET opened_on = pg_postmaster_start_time()',
    );
    assert.equal(await findLoneStandby(store.database), 'away');
    const appending = new PostgresJournalStore(store).append({ data: Buffer.alloc(1), mac: Buffer.alloc(1) });
    await waitFor('a retry waits for its predecessor', () =>
      sessionsThat(postgres.url, "wait_event = 'advisory'"),
    );
    assert.equal(await sessionsThat(postgres.url, "wait_event = 'SyncRep'"), 1);
    await setStandbyNames('');
    await appending;
  });

  test('a commit whose answer was lost is not applied again after its mark was pruned', async (t) => {
    const { closing, postgres } = await start(t);
    const store = await open(closing, postgres.url);
    await store.commit({ put: [row('first')] });
    // The first attempt commits. Before the second, others delete the row, and commit so much that the feed
    // has moved on.
    const { mock } = t.mock.method(
      store.database,
      'query',
      async (text: Prepared, values: () => unknown[]) => {
        mock.restore();
        await store.database.query(text, values);
        await sql(
          postgres.url,
          `DELETE FROM lockholm.stored_row; DELETE FROM lockholm.commit_mark;
         UPDATE lockholm.head SET position = 200000, pruned = 100000`,
        );
        return store.database.query(text, values);
      },
    );
    await assert.rejects(store.commit({ put: [row('a')] }), isCode('unavailable'));
    assert.equal(await store.get('key', 'a'), undefined);
  });

  test('one attempt finds out that all connections are dead', async (t) => {
    const { closing, postgres } = await start(t);
    const sockets: Socket[] = [];
    const proxy = createServer((client) => {
      const server = connect(postgres.port, '127.0.0.1').on('error', () => undefined);
      client.on('error', () => undefined).on('close', () => server.destroy());
      sockets.push(client.pipe(server).pipe(client));
    });
    await once(proxy.listen(0, '127.0.0.1').unref(), 'listening');
    const { port } = proxy.address() as AddressInfo;
    // A store has queries of its own, whose late answers would make a connection look alive.
    const database = new Database(parsePostgresUrl(postgres.url.replace(`:${postgres.port}/`, `:${port}/`)));
    closing.defer(() => database.close());
    database.waitMs = 120_000;
    await Promise.all([1, 2, 3, 4].map(() => database.query('SELECT pg_sleep(0.1)')));
    let swallowed = 0;
    for (const socket of sockets)
      socket
        .unpipe()
        .on('data', (sent: Buffer) => (swallowed += Number(sent.includes('wanted'))))
        .resume();
    assert.deepEqual(await database.query('SELECT 1 AS wanted'), [{ wanted: 1 }]);
    assert.equal(swallowed, 1);
  });
});

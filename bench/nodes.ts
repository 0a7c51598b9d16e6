/**
 * Compares the CPU time of calls on SQLite and on nodes, with PostgreSQL included. All keep their objects in
 * one bucket, whose time is not counted. Arguments: the numbers of nodes to try. It takes `OPERATIONS`,
 * `ROUNDS`, `TURN_SECONDS` and `CONNECTIONS`, for each node, from the environment.
 */

import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { assertDefined } from '../src/base/ids.ts';
import { bucketFlags, startLockholmStore } from '../test/support/buckets.ts';
import { startNodes } from '../test/support/nodes.ts';
import { sql, startPostgres } from '../test/support/postgres.ts';
import { startServer, type TestServer } from '../test/support/server.ts';
import { credentialsIn } from './contenders/lockholm.ts';
import type { LoadRequest } from './harness/load-contract.ts';
import { measureTurn, spanOf } from './harness/measure.ts';
import { type Credentials, s3Message, send, type Target, wireRequest } from './harness/requests.ts';
import { logProgress } from './harness/workbench.ts';
import { encryptsWith, makeKey, signedRequests } from './harness/workload.ts';

const {
  OPERATIONS = 'Encrypt,PutObject,CreateGrant',
  ROUNDS = 3,
  TURN_SECONDS = 10,
  CONNECTIONS = 64,
} = process.env;
const counts = process.argv.length > 2 ? process.argv.slice(2).map(Number) : [1];
const JOURNAL_BYTES = `SELECT sum(pg_total_relation_size(oid))::float8 / (SELECT (convert_from(content, 'UTF8')::json->>'size')::float8
  FROM lockholm.log_head) AS bytes FROM pg_class WHERE relkind = 'r' AND relname ~ '^log_(block|account)_'`;
const OBJECT_BYTES = 4096;

/** Writes cycle through more rows than there are calls in flight, so that they rarely wait for each other. */
const many = <T>(make: (index: number) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length: 256 }, (_, index) => make(index)));
const asLoad = (request: Buffer): LoadRequest => ({ bytes: request.toString('base64') });

/** Each returns the requests of one turn. */
const workloads: Readonly<Record<string, (target: Target) => Promise<readonly LoadRequest[]>>> = {
  Encrypt: async (target) =>
    (await signedRequests(target, 'Encrypt', encryptsWith(await makeKey(target)))).map(asLoad),
  async PutObject(target) {
    const bucket = `/${randomUUID()}`;
    (await send(target, s3Message('PUT', bucket))).resume();
    const heads = await many((index) =>
      wireRequest(target, s3Message('PUT', `${bucket}/${index}`), OBJECT_BYTES),
    );
    return heads.map((head) => ({ ...asLoad(head), bodyBytes: OBJECT_BYTES }));
  },
  async CreateGrant(target) {
    const grant = { GranteePrincipal: 'arn:aws:iam::000000000000:root', Operations: ['Decrypt'] };
    const inputs = await many(async () => ({ ...grant, KeyId: await makeKey(target) }));
    return (await signedRequests(target, 'CreateGrant', inputs)).map(asLoad);
  },
};

/**
 * Returns a function that measures one turn of an operation, and returns microseconds of CPU time for each
 * call.
 */
function subject(servers: readonly TestServer[], credentials: Credentials, others: readonly number[]) {
  const ports = servers.map(({ endpoint }) => Number(new URL(endpoint).port));
  const server = [...servers.map(({ pid }) => pid), ...others];
  const plan = { ...spanOf(Number(TURN_SECONDS)), host: '127.0.0.1', connections: Number(CONNECTIONS) };
  return async (operation: string): Promise<number> => {
    const workload = assertDefined(workloads[operation], `workload of ${operation}`);
    const plans = await Array.fromAsync(ports, async (port) => ({
      ...plan,
      port,
      requests: await workload({ port, credentials }),
    }));
    const results = await Promise.all(plans.map((each) => measureTurn('load.ts', each, { server })));
    const failed = results.find(({ errors }) => errors > 0);
    if (failed !== undefined) throw new Error(`a call failed: ${failed.firstError}`);
    return 1e6 / results.reduce((sum, { requestsPerCpuSecond = 0 }) => sum + requestsPerCpuSecond, 0);
  };
}

const median = (values: readonly number[]) => values.toSorted((a, b) => a - b)[values.length >> 1] ?? 0;

/** The current step of the run. With the defaults, each count takes over four minutes. */
let step = '';
const failure = new AbortController();
function beginStep(text: string): void {
  failure.signal.throwIfAborted();
  step = text;
  logProgress(text);
}
const closing = new AsyncDisposableStack();

async function compare(): Promise<void> {
  beginStep('Starting PostgreSQL, the bucket and the single server');
  const postgres = closing.adopt(await startPostgres({ fsync: 'on', shared_buffers: '128MB' }), (open) =>
    open.destroy(),
  );
  const postmaster = Number.parseInt(readFileSync(join(postgres.data, 'postmaster.pid'), 'utf8'), 10);
  const store = closing.adopt(await startLockholmStore(), (open) => open.stop());
  const withBucket = (prefix = store.newPrefix()) => ({
    args: ['--objects', prefix.url, ...bucketFlags('objects', prefix)],
  });
  const single = closing.adopt(await startServer(withBucket()), async (open) => void (await open.stop()));
  const onSqlite = subject([single], credentialsIn(single.data), []);
  for (const count of counts) {
    beginStep(`Starting ${count} node(s)`);
    const url = await postgres.createDatabase();
    const running = closing.use(new AsyncDisposableStack());
    const { nodes, credentials } = running.adopt(await startNodes(url, count, withBucket()), (open) =>
      open.stop(),
    );
    const onNodes = subject(nodes, credentials, [postmaster]);
    for (const operation of OPERATIONS.split(',')) {
      const title = `${operation} on ${count} node(s)`;
      const { sqlite, shared } = await alternate(
        title,
        () => onSqlite(operation),
        () => onNodes(operation),
      );
      const [journal] = await sql<{ bytes: number }>(url, JOURNAL_BYTES);
      console.log(
        `${title}: ${shared.toFixed(0)} µs of CPU for each call, ${(shared / sqlite).toFixed(2)} times ` +
          `SQLite's ${sqlite.toFixed(0)} µs; so far ${journal?.bytes.toFixed(0)} bytes of audit log for each entry`,
      );
    }
    beginStep(`Stopping ${count} node(s)`);
    await running.disposeAsync();
  }
}

/** Returns the median of each subject's turns. */
async function alternate(title: string, onSqlite: () => Promise<number>, onNodes: () => Promise<number>) {
  const turns: (readonly [number, number])[] = [];
  for (let round = 0; round <= Number(ROUNDS); round += 1) {
    beginStep(`${title}, ${round === 0 ? 'warm-up' : `round ${round} of ${ROUNDS}`}`);
    turns.push([await onSqlite(), await onNodes()]);
  }
  turns.shift();
  return { sqlite: median(turns.map(([us]) => us)), shared: median(turns.map(([, us]) => us)) };
}

/** Prints the first reason at once, because stopping the servers can hang too. */
function giveUp(reason: unknown): void {
  if (!failure.signal.aborted)
    console.error(`The benchmark did not finish. Its last step: ${step}. The reason:`, reason);
  failure.abort();
  process.exitCode = 1;
}

// The present step ends first, so that no starting server is left behind. A second signal ends the process.
for (const signal of ['SIGHUP', 'SIGINT', 'SIGTERM'])
  process.once(signal, () => giveUp(`it received ${signal}`));
await compare().catch(giveUp);
await closing.disposeAsync();

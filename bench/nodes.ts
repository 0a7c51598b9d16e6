/**
 * Compares the CPU time of Encrypt on SQLite and on nodes, with PostgreSQL included. Each node gets the same number of
 * connections. Arguments: the numbers of nodes to try. It takes `ROUNDS`, `TURN_SECONDS` and `CONNECTIONS` from the environment.
 */

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { JournalFiles } from '../src/platform/audit/journal/read-files.ts';
import { journalPath } from '../src/platform/files/data-files.ts';
import { startNodes } from '../test/support/nodes.ts';
import { sql, startPostgres } from '../test/support/postgres.ts';
import { startServer, type TestServer } from '../test/support/server.ts';
import { credentialsIn } from './contenders/lockholm.ts';
import { measureTurn, spanOf } from './measure.ts';
import type { Credentials } from './requests.ts';
import { makeKey, makeWorkload, signedRequests } from './workload.ts';

const { ROUNDS = 3, TURN_SECONDS = 10, CONNECTIONS = 64 } = process.env;
const counts = process.argv.length > 2 ? process.argv.slice(2).map(Number) : [1];
const JOURNAL_BYTES = `SELECT sum(pg_total_relation_size(oid))::float8 / (SELECT (convert_from(content, 'UTF8')::json->>'size')::float8
  FROM lockholm.log_head) AS bytes FROM pg_class WHERE relkind = 'r' AND relname ~ '^log_(block|account)_'`;

/** Returns a function that measures one turn, and returns microseconds of CPU time for each call. */
async function subject(servers: readonly TestServer[], credentials: Credentials, others: readonly number[]) {
  const targets = servers.map(({ endpoint }) => ({ port: Number(new URL(endpoint).port), credentials }));
  const server = [...servers.map(({ pid }) => pid), ...others];
  const loads = await Promise.all(
    targets.map(async (target) => ({ target, ...(await makeWorkload(target, await makeKey(target))) })),
  );
  return async (): Promise<number> => {
    const results = await Promise.all(
      loads.map(async ({ target, Encrypt }) => {
        const signed = await signedRequests(target, 'Encrypt', Encrypt);
        const requests = signed.map((request) => ({ bytes: request.toString('base64') }));
        const place = { host: '127.0.0.1', port: target.port, connections: Number(CONNECTIONS) };
        return measureTurn('load.ts', { ...spanOf(Number(TURN_SECONDS)), ...place, requests }, { server });
      }),
    );
    const failed = results.find(({ errors }) => errors > 0);
    if (failed !== undefined) throw new Error(`a call failed: ${failed.firstError}`);
    return 1e6 / results.reduce((sum, { requestsPerCpuSecond = 0 }) => sum + requestsPerCpuSecond, 0);
  };
}

const median = (values: readonly number[]) => values.toSorted((a, b) => a - b)[values.length >> 1] ?? 0;

await using closing = new AsyncDisposableStack();
const postgres = closing.adopt(await startPostgres(), (open) => open.destroy());
const postmaster = Number.parseInt(readFileSync(join(postgres.data, 'postmaster.pid'), 'utf8'), 10);
const single = closing.adopt(await startServer(), async (open) => void (await open.stop()));
const onSqlite = await subject([single], credentialsIn(single.data), []);
for (const count of counts) {
  const url = await postgres.createDatabase();
  await using running = new AsyncDisposableStack();
  const { nodes, credentials } = running.adopt(await startNodes(url, count), (open) => open.stop());
  const onNodes = await subject(nodes, credentials, [postmaster]);
  const turns: (readonly [number, number])[] = [];
  // The first round only warms up.
  for (let round = 0; round <= Number(ROUNDS); round += 1) turns.push([await onSqlite(), await onNodes()]);
  const [sqlite, shared] = [
    median(turns.slice(1).map(([us]) => us)),
    median(turns.slice(1).map(([, us]) => us)),
  ];
  const [journal] = await sql<{ bytes: number }>(url, JOURNAL_BYTES);
  console.log(
    `${count} node(s): ${shared.toFixed(0)} µs of CPU for each call, ${(shared / sqlite).toFixed(2)} times SQLite's ` +
      `${sqlite.toFixed(0)} µs; ${journal?.bytes.toFixed(0)} bytes of journal for each call`,
  );
}
// The spool is left out, because it does not grow with the journal.
const sizeOf = (name: string) => statSync(join(journalPath(single.data), name)).size;
const bytes = readdirSync(journalPath(single.data))
  .filter((name) => /^[0-9]/.test(name))
  .reduce((sum, name) => sum + sizeOf(name), 0);
const { head } = await JournalFiles.open(journalPath(single.data));
console.log(`a single server: ${(bytes / head.size).toFixed(0)} bytes of journal for each call`);

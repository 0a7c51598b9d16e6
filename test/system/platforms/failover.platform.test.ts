/**
 * The table of docs/deployment/postgresql-failover.md: each fault under load, on PostgreSQL under Patroni,
 * behind the shipped HAProxy file. The pauses are reported, not asserted. `npm run soak -- pauses` repeats
 * each fault PAUSE_ROUNDS times, and adds an outage of two minutes.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, test } from 'node:test';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { Ledger } from '../../recovery/site.ts';
import { waitForSuccess } from '../../support/polling.ts';
import { requirePrograms } from '../../support/programs.ts';
import { type Fault, faults } from './failover/faults.ts';
import { measurePauses, prepareCalls } from './failover/pauses.ts';
import { Revocations } from './failover/revocations.ts';
import { startSite } from './failover/site.ts';

await requirePrograms('postgres', 'patroni', 'haproxy', 'openssl');
const IS_SOAK = process.env.PAUSE_ROUNDS !== undefined;
const ROUNDS = Number(process.env.PAUSE_ROUNDS ?? 1);
const KEY_EVERY_MS = 400;
const started = new AsyncDisposableStack();
after(() => started.disposeAsync());
const site = await startSite(started).catch((error: unknown) =>
  started.disposeAsync().then(() => Promise.reject(error)),
);
const { calls, findLostUploads } = await prepareCalls(site, started);

test('the documented table has these faults', () => {
  const page = readFileSync(
    new URL('../../../docs/deployment/postgresql-failover.md', import.meta.url),
    'utf8',
  );
  for (const name of Object.keys(faults)) assert(page.includes(`\n| ${name} |`), name);
});

test('a standby that Patroni would drop is not reported', async () => {
  const { Problems } = await callOperator((await site.leader()).data, 'GetStatus', {});
  assert.deepEqual(
    Problems.filter(({ Kind }) => /Standby|Unreadable/.test(Kind)),
    [],
  );
});

/** Runs a fault under load, checks that nothing is lost or revived, and returns the pauses. */
async function runRound({ cause, losesWrites, isOutage }: Fault): Promise<string> {
  const [ledger, revocations] = [new Ledger(), new Revocations()];
  const remarks: string[] = [];
  const fault = async () => {
    await ledger.grows(2);
    await cause(site, ledger, (remark) => remarks.push(remark));
    await ledger.grows(2);
  };
  const pauses = await measurePauses(calls, () =>
    revocations.during(site.client, () => ledger.underLoad([site.client.kms], fault, KEY_EVERY_MS)),
  );
  for (const client of site.nodeClients) {
    await waitForSuccess('the node serves', () => client.kms.listKeys({}));
    await ledger.assertKept(client.kms);
    await revocations.assertRefused(client);
  }
  const lostUploads = await findLostUploads();
  if (losesWrites) remarks.push(`${lostUploads.length} uploads lost`);
  else assert.deepEqual(lostUploads, []);
  if (!losesWrites && !isOutage) assert.deepEqual(pauses.decrypt.failed, []);
  const figures = Object.entries(pauses).map(
    ([call, { seconds, failed }]) => `${call} ${seconds.toFixed(1)} s (${failed.length} failed)`,
  );
  return [...figures, ...remarks].join(', ');
}

for (const [name, fault] of Object.entries(faults))
  test(name, { skip: fault.isOutage && !IS_SOAK && 'npm run soak -- pauses runs it' }, async (t) => {
    for (let round = 0; round < ROUNDS; round++) t.diagnostic(await runRound(fault));
  });

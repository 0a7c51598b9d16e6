/**
 * The table of docs/operate/failover.md: each fault under load, on PostgreSQL under Patroni, behind the
 * shipped HAProxy file. The pauses are reported, not asserted. `npm run soak -- pauses` repeats each fault
 * PAUSE_ROUNDS times.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, test } from 'node:test';
import { callOperator } from '../../../src/cli/operator-client.ts';
import { Ledger } from '../../server/backup/recover/site.ts';
import { requirePrograms } from '../../support/programs.ts';
import { faults } from './failover/faults.ts';
import { measurePauses, prepareCalls } from './failover/pauses.ts';
import { startSite } from './failover/site.ts';

await requirePrograms('postgres', 'patroni', 'haproxy', 'openssl');
const ROUNDS = Number(process.env.PAUSE_ROUNDS ?? 1);
const started = new AsyncDisposableStack();
after(() => started.disposeAsync());
const site = await startSite(started).catch((error: unknown) =>
  started.disposeAsync().then(() => Promise.reject(error)),
);
const { calls, findLostUploads } = await prepareCalls(site, started);

test('the documented table has these faults', () => {
  const page = readFileSync(new URL('../../../docs/operate/failover.md', import.meta.url), 'utf8');
  for (const name of Object.keys(faults)) assert(page.includes(`\n| ${name} |`), name);
});

test('a standby that Patroni would drop is not reported', async () => {
  const { Problems } = await callOperator((await site.leader()).data, 'GetStatus', {});
  assert.deepEqual(
    Problems.filter(({ Kind }) => /Standby|Unreadable/.test(Kind)),
    [],
  );
});

for (const [name, { cause, losesWrites }] of Object.entries(faults))
  test(name, async (t) => {
    for (let round = 0; round < ROUNDS; round++) {
      const ledger = new Ledger();
      const pauses = await measurePauses(calls, () =>
        ledger.underLoad([site.client.kms], async () => {
          await ledger.grows(2);
          await cause(site, ledger);
          await ledger.grows(2);
        }),
      );
      const figures = Object.entries(pauses).map(
        ([call, { seconds, failed }]) => `${call} ${seconds.toFixed(1)} s (${failed.length} failed)`,
      );
      t.diagnostic(figures.join(', '));
      await ledger.assertKept(site.client.kms);
      const lostUploads = await findLostUploads();
      if (losesWrites) continue;
      assert.deepEqual({ lostUploads, failed: pauses.decrypt.failed }, { lostUploads: [], failed: [] });
    }
  });

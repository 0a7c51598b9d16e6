/**
 * Failovers to an asynchronous standby, when only the node knows what was lost. The tests run in order on one
 * site.
 */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { recoveryChoicePath } from '../../src/base/files/data-files.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { lockholm } from '../support/command-line.ts';
import { establishCustodians, runApproved } from '../support/custodians.ts';
import { waitFor } from '../support/polling.ts';
import { sql } from '../support/postgres.ts';
import { processesOf } from '../support/processes.ts';
import { requirePrograms } from '../support/programs.ts';
import { startProcess, type TestServer } from '../support/server.ts';
import { startInRecoveryMode } from './recovery-mode.ts';
import { startSite, untilRecovered } from './site.ts';

await requirePrograms('postgres');
const started = new AsyncDisposableStack();
after(() => started.disposeAsync());
const site = await startSite(started, 1, false);
const [node] = site.nodes as [TestServer];
const kms = site.kmsAt(node.endpoint);
const KeyId = (await kms.createKey({})).KeyMetadata?.KeyId;
const encrypt = () => kms.encrypt({ KeyId, Plaintext: Buffer.from('secret') });
let newcomer: Awaited<ReturnType<typeof startInRecoveryMode>> | undefined;
const apiProcesses = () => processesOf(node.pid, 'server/api-process/main');
const run = (...args: string[]) => lockholm([...args, '--data', node.data]);

test('if only events were lost, the node gives up its lease, serves again and records a gap in every account', async () => {
  await establishCustodians(node.data);
  const standby = await site.crashLosingOnlyEvents(encrypt);
  // A writer of the database can neither hide the gap, nor choose its times.
  const forged = { number: 1, from: Date.now(), to: Date.now(), isRolledForward: true, mac: 'AAAA' };
  const failed = Date.now();
  await site.failOver(standby, async () => {
    await sql(standby.url, 'UPDATE lockholm.head SET gap = $1', [JSON.stringify(forged)]);
    // Freeze the supervisor, so that no new API process starts and removes an expired lease.
    process.kill(node.pid, 'SIGSTOP');
  });
  try {
    await waitFor('the API process has ended', () => apiProcesses().length === 0);
    assert.deepEqual(await sql(standby.url, "SELECT id FROM lockholm.stored_row WHERE tbl = 'node'"), []);
  } finally {
    process.kill(node.pid, 'SIGCONT');
  }
  await untilRecovered([node], failed);
  const { Nodes } = await callOperator(node.data, 'GetStatus', {});
  assert.deepEqual(
    Nodes?.map(({ State }) => State),
    ['leader'],
  );
  await encrypt();
  const events = (await run('audit', 'tail', '--json', '--event', 'JournalGap')).stdout.trim().split('\n');
  assert.equal(events.filter((line) => line.includes('"rolledForward":false')).length, 2);
  assert.equal(events.filter((line) => line.includes('arn:aws:iam::000000000000:root')).length, 1);
  const { stdout } = await run('status', '--details');
  assert.match(stdout, /AuditLogGap \(warning\)/);
  assert.doesNotMatch(stdout, /AuditLogTampered/);
  assert.match((await run('custody', 'report')).stdout, /database has lost events/);
});

test('a lost revocation holds the server, also for a new node, until the custodians accept the loss', async () => {
  const standby = await site.laggingStandby();
  await kms.disableKey({ KeyId });
  await site.failOver(standby);
  await waitFor('the node is in recovery mode', async () =>
    /is in recovery mode.*lost changes to keys or permissions/.test(
      (await run('status', '--details')).stderr,
    ),
  );
  await node.stop();
  newcomer = await startInRecoveryMode(join(site.folder, 'newcomer'), site.argsFor(site.url));
  const { data, endpoint, stop } = newcomer;
  started.defer(stop);
  const recover = async (...args: string[]) => (await lockholm(['recover', '--data', data, ...args])).stderr;
  assert.match(await recover('--yes'), /lost changes to keys or permissions.*--keep/s);
  assert.match(await recover('--keep', '--yes'), /cannot do this alone/);
  const revived = site.kmsAt(await endpoint);
  await assert.rejects(revived.describeKey({ KeyId }), /suspended/);
  await runApproved(data, 'PromoteServer', { UpToDate: false });
  await assert.rejects(revived.describeKey({ KeyId }), /suspended/);
});

test('the id of an earlier recovery cannot be reused to avoid the suspension of accounts', async () => {
  await newcomer?.stop();
  const data = join(site.folder, 'newcomer');
  const [restore] = await sql<{ id: string }>(site.url, 'SELECT id FROM lockholm.restore');
  writeFileSync(recoveryChoicePath(data), JSON.stringify({ id: restore?.id, way: 'keep' }), { mode: 0o600 });
  const starting = startProcess({ data, args: site.argsFor(site.url) }).then((server) => server.stop());
  await assert.rejects(starting, /carried out before/);
});

/**
 * Three nodes under load and faults, judged by the checker of the drill. The tests run in order on one site.
 * `npm run soak:nodes` repeats each fault FAULT_ROUNDS times.
 */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import type { Result } from '../../tools/cluster/checker.ts';
import { type S3Call, s3Caller } from '../s3/s3-raw.ts';
import { assertLinearizable } from '../support/linearizability.ts';
import {
  alias,
  bucketName,
  objectKey,
  userName,
  versionedKey,
} from '../support/linearizability-workloads.ts';
import { requirePrograms } from '../support/programs.ts';
import { faults, needsDisk, restartBehindHaproxy, whileLosingAnswers } from './faults.ts';
import { startSite } from './site.ts';

await requirePrograms('postgres', 'haproxy', 'unshare');
const ROUNDS = Number(process.env.FAULT_ROUNDS ?? 1);
const started = new AsyncDisposableStack();
const site = await startSite(started, `${256 + 32 * ROUNDS}m`).catch(async (error) => {
  await started.disposeAsync();
  throw error;
});
const { checker, clients, nodes } = site;

const table = new Map<string, number[]>();
after(async () => {
  await started.disposeAsync();
  console.log(
    '| fault | times | acknowledged | failed | checked | lost | stale | misrecorded |\n|---|---|---|---|---|---|---|---|',
  );
  for (const [name, counts] of table) console.log(`| ${name} | ${counts.join(' | ')} |`);
});

function assertSound(name: string, { acknowledged, failed, checks, lost, stale, misrecorded }: Result): void {
  const counts = [1, acknowledged, failed.length, checks, lost.length, stale.length, misrecorded.length];
  table.set(
    name,
    counts.map((count, i) => count + (table.get(name)?.[i] ?? 0)),
  );
  assert.deepEqual({ lost, stale, misrecorded }, { lost: [], stale: [], misrecorded: [] });
}

test('calls across nodes are linearizable, although answers to commits are lost', async () => {
  const callers = nodes.map(({ server }): S3Call => {
    const call = s3Caller(server);
    return (method, path, options) => call(method, path, { ...options, credentials: site.credentials });
  });
  const [[first], rounds] = [callers as [S3Call], 3 * ROUNDS];
  await whileLosingAnswers(site, async () =>
    Promise.all([
      assertLinearizable(await objectKey(first), callers, rounds),
      assertLinearizable(await versionedKey(first), callers, rounds),
      assertLinearizable(bucketName(), callers, rounds),
      assertLinearizable(await alias(first), callers, rounds),
      assertLinearizable(userName(), callers, rounds),
    ]),
  );
});

for (const [name, fault] of Object.entries(faults)) {
  const skip =
    needsDisk(fault) && site.disk === undefined && 'no user namespace to mount a small file system in';
  test(`nothing is lost or stale if ${name}`, { skip }, async () => {
    for (let round = 0; round < ROUNDS; round++)
      assertSound(name, await checker.run(clients, (load) => fault(site, load)));
  });
}

test('a rolling restart behind HAProxy fails no call of a stock SDK', async () => {
  for (let round = 0; round < ROUNDS; round++) {
    const result = await restartBehindHaproxy(site);
    assertSound('a rolling restart behind HAProxy', result);
    assert.deepEqual(result.failed, []);
  }
});

test('everything that was acknowledged has outlasted the later faults', async () =>
  assert.deepEqual(await checker.verifyAll(), { lost: [], misrecorded: [] }));

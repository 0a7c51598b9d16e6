/**
 * The thread that answers custody questions. The system tests of the report show that its answers are right.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type TestContext, test } from 'node:test';
import type { Worker } from 'node:worker_threads';
import { FIRST_ACCOUNT } from '../../src/base/ids.ts';
import { CustodyThread } from '../../src/custody-report/thread/client.ts';
import type { ApiProcessSources } from '../../src/custody-report/thread/messages.ts';
import { type ScanOptions, StoreError } from '../../src/platform/database/contract.ts';
import { startServer } from '../platform/api/server.ts';

function openThread(
  t: TestContext,
  scan: (table: unknown, prefix: string, options: ScanOptions) => Promise<readonly object[]>,
) {
  // The thread does not keep a process alive. In a server, the caller's connection does.
  const alive = setTimeout(() => undefined, 600_000);
  t.after(() => clearTimeout(alive));
  const all = {
    rows: { scan, scanPastDamage: scan },
    tree: { sign: () => undefined },
    now: () => 0,
    sessionKeysSince: () => 0,
    isDevFolder: () => false,
    checksNoSignatures: () => false,
    declarationsEntries: () => [],
    declarations: () => [],
  };
  const sources = { all, clusters: {} } as unknown as ApiProcessSources;
  const thread = new CustodyThread(sources);
  const ask = () => thread.answer(FIRST_ACCOUNT, 'ReportCustody', {});
  return { all, ask };
}

test('a question fails with the error of its source, for asynchronous and blocking calls alike', async (t) => {
  const unavailable = new StoreError('unavailable', 'no database');
  const broken = new TypeError('no settings');
  let scan = (): Promise<readonly object[]> => Promise.reject(unavailable);
  const next = (after: string) => Promise.reject(new Error(`continued after ${after}`));
  const { all, ask } = openThread(t, (_, __, { after }) => (after ? next(after) : scan()));
  await assert.rejects(ask(), (error) => error === unavailable);
  // A full page arrives in parts. The next scan shows that all of them have arrived, in order.
  scan = async () => Array.from({ length: 500 }, (_, i) => ({ id: `another/${i}` }));
  await assert.rejects(ask(), /continued after another\/499$/);
  scan = async () => [];
  Object.defineProperty(all, 'declared', { get: () => assert.fail(broken) });
  await assert.rejects(ask(), (error) => error === broken);
});

test('calls are served while an analysis runs, and the memory of the analysis is limited', async (t) => {
  const server = await startServer();
  t.after(() => server.close());
  const { all, ask } = openThread(t, async () => []);
  // The analysis reads this member synchronously, so its step lasts for as long as the API process withholds
  // the value.
  const inStep = Promise.withResolvers<void>();
  let read = (): unknown => new Promise(() => inStep.resolve());
  Object.defineProperty(all, 'declared', { get: () => read() });
  const started = once(process, 'worker');
  const ended = assert.rejects(ask(), /thread that answers custody questions ended/);
  const [worker] = (await started) as [Worker];
  await inStep.promise;
  assert.equal((await server.call('PutNote', { Name: 'a' })).status, 200);

  assert.equal(worker.resourceLimits?.maxOldGenerationSizeMb, 1024);
  await worker.terminate();
  await ended;
  read = () => assert.fail('a new thread has asked');
  await assert.rejects(ask(), /a new thread has asked/);
});

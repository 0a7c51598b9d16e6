/** The thread that answers custody questions. The system tests of the report show that its answers are right. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FIRST_ACCOUNT } from '../../src/core/ids.ts';
import { CustodyThread } from '../../src/custody/thread/client.ts';
import type { FrontSources } from '../../src/custody/thread/messages.ts';
import { type ScanOptions, StoreError } from '../../src/platform/database/contract.ts';

test('a question fails with the error of a source, whether the thread waits or blocks for it', async (t) => {
  // The thread does not keep a process alive. In a server, the caller's connection does.
  const alive = setTimeout(() => undefined, 600_000);
  t.after(() => clearTimeout(alive));
  const [unavailable, broken] = [new StoreError('unavailable', 'no database'), new TypeError('no settings')];
  let scan = (): Promise<readonly object[]> => Promise.reject(unavailable);
  const next = (after: string) => Promise.reject(new Error(`continued after ${after}`));
  const all = {
    rows: { scan: (_: unknown, __: string, { after }: ScanOptions) => (after ? next(after) : scan()) },
    tree: { sign: () => undefined },
    now: () => 0,
    sessionKeysSince: () => 0,
    isDevFolder: () => false,
    checksNoSignatures: () => false,
    declarationsEntries: () => [],
    declarations: () => [],
  };
  const sources = { all, clusters: {} } as unknown as FrontSources;
  const thread = new CustodyThread(sources);
  const ask = () => thread.answer(FIRST_ACCOUNT, 'ReportCustody', {});
  await assert.rejects(ask(), (error) => error === unavailable);
  // A full page arrives in parts. The next scan shows that all of them have arrived, in order.
  scan = async () => Array.from({ length: 500 }, (_, i) => ({ id: `another/${i}` }));
  await assert.rejects(ask(), /continued after another\/499$/);
  scan = async () => [];
  Object.defineProperty(all, 'declared', { get: () => assert.fail(broken) });
  await assert.rejects(ask(), (error) => error === broken);
});

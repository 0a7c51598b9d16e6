/** The thread that answers custody questions. The system tests of the report show that its answers are right. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FIRST_ACCOUNT } from '../../src/core/ids.ts';
import { CustodyThread } from '../../src/custody/thread/client.ts';
import type { FrontSources } from '../../src/custody/thread/messages.ts';
import { StoreError } from '../../src/platform/database/contract.ts';

test('a question fails with the error of a source, whether the thread waits or blocks for it', async (t) => {
  // The thread does not keep a process alive. In a server, the caller's connection does.
  const alive = setTimeout(() => undefined, 600_000);
  t.after(() => clearTimeout(alive));
  const [unavailable, broken] = [new StoreError('unavailable', 'no database'), new TypeError('no settings')];
  let scan = (): Promise<never[]> => Promise.reject(unavailable);
  const all = {
    rows: { scan: () => scan() },
    tree: { sign: () => undefined },
    now: () => 0,
    declarationsEntries: () => [],
    declarations: () => [],
  };
  const sources = { all, clusters: {} } as unknown as FrontSources;
  const thread = new CustodyThread(sources);
  const ask = () => thread.answer(FIRST_ACCOUNT, 'ReportCustody', {});
  await assert.rejects(ask(), (error) => error === unavailable);
  scan = async () => [];
  Object.defineProperty(all, 'declared', { get: () => assert.fail(broken) });
  await assert.rejects(ask(), (error) => error === broken);
});

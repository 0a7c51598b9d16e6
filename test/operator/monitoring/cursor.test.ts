import assert from 'node:assert/strict';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { auditTail, type Output } from '../../../src/cli/commands/audit/tail.ts';
import { event, NODE, temporaryFolder } from '../../platform/audit/sample.ts';
import { openJournal } from '../../support/journal.ts';
import { waitFor } from '../../support/polling.ts';

async function setUp(t: TestContext) {
  const data = await temporaryFolder(t);
  const folder = join(data, 'journal');
  const cursor = join(data, 'cursor');
  const append = async (length: number): Promise<string[]> => {
    const journal = await openJournal(folder, { node: NODE, segmentBytes: 4096 });
    const events = Array.from({ length }, () => event());
    for (const each of events) await journal.append(each);
    await journal.close();
    return events.map(({ id }) => id);
  };
  const tail = async ({ follow, failure }: { follow?: AbortSignal; failure?: Error } = {}) => {
    const ids: string[] = [];
    const write: Output['write'] = (text, written) => {
      if (text !== '') ids.push(JSON.parse(text).eventID);
      written?.(failure);
      return true;
    };
    await auditTail(
      { data, cursor, json: true, ...(follow && { follow: true }) },
      { write, once() {} },
      follow ?? t.signal,
    );
    return ids;
  };
  const { mock } = t.mock.method(console, 'error', () => undefined);
  return { folder, cursor, append, tail, warnings: () => mock.calls.map((call) => call.arguments).join() };
}

test('each run continues where the last one ended, across segments', async (t) => {
  const { append, tail, warnings } = await setUp(t);
  for (const count of [25, 0, 1, 10]) assert.deepEqual(await append(count), await tail());
  assert.equal(warnings(), '');
});

test('the cursor is saved while following, but never past output that failed', async (t) => {
  const { cursor, append, tail } = await setUp(t);
  const ids = await append(3);
  const stop = new AbortController();
  await assert.rejects(tail({ failure: new Error('full') }), /full/);
  await assert.rejects(tail({ follow: stop.signal, failure: new Error('full') }), /full/);
  const following = tail({ follow: stop.signal });
  await waitFor('the file of the cursor', () => existsSync(cursor));
  stop.abort();
  assert.deepEqual(await following, ids);
});

test('no event is skipped if the journal uses its indexes again', async (t) => {
  const { folder, append, tail, warnings } = await setUp(t);
  for (const count of [5, 9, 2]) {
    rmSync(folder, { recursive: true, force: true });
    assert.deepEqual(await append(count), await tail());
  }
  assert.match(warnings(), /earlier events are repeated/);
});

test('events that expired unread are reported', async (t) => {
  const { folder, append, tail, warnings } = await setUp(t);
  await append(1);
  await tail();
  await append(20);
  const journal = await openJournal(folder, { node: NODE });
  journal.keepFrom(Infinity);
  await journal.expire(-1e5, 10).then(() => journal.close());
  const { length } = await tail();
  assert.match(warnings(), new RegExp(`: ${20 - length} events were removed`));
});

test('the documented cursor is read, and another file is refused', async (t) => {
  const { cursor, append, tail } = await setUp(t);
  await append(1);
  writeFileSync(cursor, '1 41 0b6e3c1a-5f0d-4c53-9a57-2f6d1c8e7b90 1795521600000\n');
  await tail();
  writeFileSync(cursor, 'notes');
  await assert.rejects(tail(), /is not a cursor/);
});

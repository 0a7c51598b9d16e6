import assert from 'node:assert/strict';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { parseEnvelope } from '../../src/platform/audit/entry.ts';
import { openSqliteStore } from '../../src/platform/database/sqlite/store.ts';
import { checkCounters } from './counter-check.ts';
import { ACCOUNT, collect, keyArn, material, NODE, temporaryFolder } from './sample.ts';
import { home, START, serve, use, viewRows } from './views-server.ts';

describe('the last usage of a key', () => {
  it('is its last successful cryptographic operation', async (t) => {
    const server = await serve(t, await temporaryFolder(t));
    const get = server.lastUsage.get;
    assert.equal(await get(keyArn(1)), undefined);
    const uses = [use('s', 1, 1)];
    const first = await server.append({ name: 'Encrypt', uses, time: START + 1 });
    await server.append({ name: 'Decrypt', uses, errorCode: 'KMSInternalException', time: START + 2 });
    await server.append({ name: 'DescribeKey', uses: [], resources: [keyArn(1)], time: START + 3 });
    const expected = { operation: 'Encrypt', time: START + 1, eventId: first.id, requestId: first.requestId };
    assert.deepEqual(await get(keyArn(1)), expected);
    assert.equal(await get(keyArn(2)), undefined);
    assert.equal(await get('no ARN'), undefined);
  });

  it('counts ReEncrypt for both keys', async (t) => {
    const server = await serve(t, await temporaryFolder(t));
    const { id } = await server.append({ name: 'ReEncrypt', uses: [use('s', 1, 1), use('s', 2, 1)] });
    for (const number of [1, 2]) {
      const usage = await server.lastUsage.get(keyArn(number));
      assert.deepEqual([usage?.operation, usage?.eventId], ['ReEncrypt', id]);
    }
  });

  for (const parts of ['as they are', 'without rows']) {
    for (const end of ['close', 'abandon'] as const) {
      it(`survives a restart (rows ${parts}, after ${end})`, async (t) => {
        const folder = await temporaryFolder(t);
        const before = await serve(t, folder);
        const a = await before.append({ name: 'Encrypt', uses: [use('s', 1, 1)], time: START + 1 });
        await before[end]();
        const between = await serve(t, folder);
        const b = await between.append({ name: 'Decrypt', uses: [use('s', 2, 1)], time: START + 2 });
        await between.close();
        const after = await serve(t, folder, parts);
        assert.equal((await after.lastUsage.get(keyArn(1)))?.eventId, a.id);
        assert.equal((await after.lastUsage.get(keyArn(2)))?.eventId, b.id);
        assert.equal(after.lastUsage.trackingStart, parts === 'as they are' ? START : START + 1);
        const c = await after.append({ name: 'Encrypt', uses: [use('s', 1, 2)], time: START + 3 });
        assert.equal((await after.lastUsage.get(keyArn(1)))?.eventId, c.id);
      });
    }
  }
});

describe('key counters', () => {
  it('are reported as complete if there is no gap', async (t) => {
    const server = await serve(t, await temporaryFolder(t));
    await server.sessions.opened('s1', 'fast');
    // Appended a little out of order, as concurrent calls are.
    for (const n of [2, 1, 4, 3]) await server.append({ uses: [use('s1', 1, n)] });
    await server.append({ name: 'ReEncrypt', uses: [use('s1', 1, 5), use('s1', 2, 1)] });
    await server.sessions.ended('s1');
    const report = await checkCounters(server.journal.read(0));
    assert.deepEqual(report, {
      uses: 6,
      sessions: 1,
      gaps: [],
      repeated: [],
      late: [],
      unopened: [],
      open: [],
    });
  });

  it('are reported with the missing numbers if there is a gap', async (t) => {
    const server = await serve(t, await temporaryFolder(t));
    await server.sessions.opened('s1', 'fast');
    for (const n of [2, 3, 6, 6]) await server.append({ uses: [use('s1', 1, n)] });
    await server.sessions.ended('s1');
    await server.append({ uses: [use('s1', 1, 7)] });
    await server.append({ uses: [use('s2', 3, 40)] });
    const gap = { session: 's1', materialId: material(1) };
    assert.deepEqual(await checkCounters(server.journal.read(0)), {
      uses: 6,
      sessions: 2,
      gaps: [
        { ...gap, from: 1, to: 1 },
        { ...gap, from: 4, to: 5 },
      ],
      repeated: [{ ...gap, n: 6 }],
      late: [{ ...gap, n: 7 }],
      unopened: ['s2'],
      open: ['s2'],
    });
  });

  it('have a gap at the end if their closing number is beyond the last journalled use', async (t) => {
    const server = await serve(t, await temporaryFolder(t));
    await server.sessions.opened('s1', 'fast');
    for (const n of [1, 2, 3]) await server.append({ uses: [use('s1', 1, n)] });
    await server.sessions.ended('s1');
    const entries = await collect(server.journal.read(0));
    const without = entries.filter((entry) => parseEnvelope(entry).uses[0]?.n !== 3);
    async function* cut() {
      yield* without;
    }
    const { gaps } = await checkCounters(cut());
    assert.deepEqual(gaps, [{ session: 's1', materialId: material(1), from: 3, to: 3 }]);
  });

  for (const parts of ['as they are', 'without rows']) {
    it(`left open by a killed server are closed at the next start (rows ${parts})`, async (t) => {
      const folder = await temporaryFolder(t);
      const first = await serve(t, folder);
      await first.sessions.opened('old', 'fast');
      await first.append({ uses: [use('old', 1, 1)] });
      await first.close();
      // Counters that a clean stop left open are closed too, since their engine is gone.
      const second = await serve(t, folder);
      assert.deepEqual(second.closedSessions, ['old']);
      await second.sessions.opened('s1', 'fast');
      await second.sessions.opened('s2', 'slow');
      for (const n of [1, 2, 3]) await second.append({ uses: [use('s1', 1, n), use('s2', 2, n)] });
      await second.abandon();
      const third = await serve(t, folder, parts);
      assert.deepEqual(third.closedSessions, ['s1', 's2']);
      const report = await checkCounters(third.journal.read(0));
      assert.deepEqual([report.gaps, report.late, report.open, report.unopened], [[], [], [], []]);
      await third.close();
      const fourth = await serve(t, folder);
      assert.deepEqual(fourth.closedSessions, []);
      const rows = await collect(viewRows(fourth.store).scan('counter/'));
      assert.deepEqual(rows, []);
    });
  }

  it('keep their last number in rows while they are open', async (t) => {
    const folder = await temporaryFolder(t);
    const first = await serve(t, folder);
    await first.sessions.opened('s1', 'fast');
    for (const n of [1, 2]) await first.append({ uses: [use('s1', 1, n), use('s1', 2, n)] });
    await first.close();
    const store = await openSqliteStore(join(folder, 'store.db'));
    const rows = await collect(viewRows(store).scan(`counter/${NODE}/s1/`));
    await store.close();
    assert.deepEqual(
      rows.map(({ value }) => value?.last),
      [2, 2],
    );
    const second = await serve(t, folder);
    const report = await checkCounters(second.journal.read(0));
    assert.deepEqual([report.gaps, report.late, report.open], [[], [], []]);
    const closings = (await collect(second.journal.read(0))).slice(-2).map(parseEnvelope);
    assert.deepEqual(
      closings.map(({ name, account }) => [name, account]),
      [
        ['CounterSessionClosed', ACCOUNT],
        ['CounterSessionClosed', home.account],
      ],
    );
  });

  it('are closed in the journal and in the rows when the server stops', async (t) => {
    const folder = await temporaryFolder(t);
    const first = await serve(t, folder);
    await first.sessions.opened('s1', 'fast');
    await first.append({ uses: [use('s1', 1, 1)] });
    const ended = first.sessions.ended('s1');
    await first.close();
    await ended;
    const store = await openSqliteStore(join(folder, 'store.db'));
    const position = (await viewRows(store).get(`position/${NODE}`))?.value;
    await store.close();
    assert.deepEqual([position?.index, position?.open], [4, []]);
    const second = await serve(t, folder);
    assert.deepEqual([second.journal.size, second.closedSessions], [4, []]);
  });

  it('are closed only after the last uses of the session are journalled', async (t) => {
    const server = await serve(t, await temporaryFolder(t));
    await server.sessions.opened('s1', 'fast');
    const written = server.append({ uses: [use('s1', 1, 1)] });
    // The next use is appended by what waits for its answer, one batch later.
    await new Promise(setImmediate);
    const ended = server.sessions.ended('s1');
    const last = Promise.resolve().then(() => server.append({ uses: [use('s1', 1, 2)] }));
    await Promise.all([written, last, ended]);
    const report = await checkCounters(server.journal.read(0));
    assert.deepEqual([report.uses, report.gaps, report.late, report.open], [2, [], [], []]);
  });

  it('of many keys are closed in several events, each within the size limit', async (t) => {
    const server = await serve(t, await temporaryFolder(t));
    await server.sessions.opened('s1', 'fast');
    const numbers = Array.from({ length: 700 }, (_, number) => number);
    await Promise.all(numbers.map((number) => server.append({ uses: [use('s1', number, 1)] })));
    await server.sessions.ended('s1');
    const report = await checkCounters(server.journal.read(0));
    assert.deepEqual([report.uses, report.gaps, report.open], [700, [], []]);
    const closings = (await collect(server.journal.read(701))).map(parseEnvelope);
    assert.equal(closings.length, 4);
  });
});

it('a journal that is shorter than the database expects records the truncation', async (t) => {
  const folder = await temporaryFolder(t);
  const first = await serve(t, folder);
  for (let n = 1; n <= 5; n += 1) await first.append({ uses: [use('s', 1, n)] });
  await first.close();
  await rm(join(folder, 'journal'), { recursive: true });
  const second = await serve(t, folder);
  const [entry] = await collect(second.journal.read(0));
  assert(entry);
  assert.equal(parseEnvelope(entry).name, 'JournalCutShort');
  await second.close();
  const third = await serve(t, folder);
  assert.equal(third.journal.size, 1);
});

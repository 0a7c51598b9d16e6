import assert from 'node:assert/strict';
import { cp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { DAY_MS } from '../../src/core/clock.ts';
import { TileTree, TreeEdge } from '../../src/core/tlog/tiles.ts';
import type { JournalEntry } from '../../src/platform/audit/contract.ts';
import { leafHash } from '../../src/platform/audit/entry.ts';
import { openJournal } from '../../src/platform/audit/journal/journal.ts';
import type { TreeRecord } from '../../src/platform/audit/tree-rows.ts';
import type { StoreChange } from '../../src/platform/database/contract.ts';
import { ACCOUNT, caller, keyArn, NODE, temporaryFolder } from './sample.ts';
import { authenticator, forget, type Server, START, serve, use, viewRows } from './views-server.ts';

describe('forged rows', () => {
  const decrypt = { name: 'Decrypt', uses: [use('s', 1, 1)], time: START + 1 };
  const holders = async ({ deliveries }: Server, topic = keyArn(1)) =>
    (await deliveries(topic)).map(({ holder }) => holder);

  async function forge(t: TestContext, ...prefixes: readonly string[]) {
    const folder = await temporaryFolder(t);
    const first = await serve(t, folder);
    await first.append(decrypt);
    await first.close();
    const server = await serve(t, folder);
    const genuine = await holders(server);
    const verified = authenticator.verified;
    await holders(server);
    assert.equal(authenticator.verified, verified);
    for (const prefix of prefixes)
      for (const row of await server.store.scan('last-usage', prefix, { limit: 10 })) {
        const content = Buffer.from(
          Buffer.from(row.content)
            .toString()
            .replace(/\b[0-9]{13}\b/g, '1'),
        );
        await server.store.commit({ put: [{ ...row, version: row.version + 1, content }] });
      }
    return { folder, server, genuine };
  }

  it('count as not known, are reported, and are rebuilt at the next start', async (t) => {
    const { folder, server, genuine } = await forge(t, 'usage/', 'receipt/');
    await assert.rejects(server.lastUsage.get(keyArn(1)), /not authentic/);
    assert.deepEqual(await holders(server), ['unknown']);
    assert.equal(server.reported.length, 1);
    await server.close();
    const after = await serve(t, folder);
    assert.equal((await after.lastUsage.get(keyArn(1)))?.time, decrypt.time);
    assert.deepEqual(await holders(after), genuine);
  });

  it('do not become authentic when a later use is added to them', async (t) => {
    const { folder, server } = await forge(t, 'handed/', 'receipt/');
    await server.append({ ...decrypt, time: START + 2 });
    await server.finish();
    assert.deepEqual(await holders(server), ['unknown']);
    await server.close();
    const after = await serve(t, folder);
    assert.deepEqual([...(await after.keyOutputs(keyArn(1))).plaintexts.values()], [2]);
  });

  for (const removed of [['receipt/'], ['inventory/'], ['receipt/', 'inventory/']])
    it(`include removed ones (${removed.join(' and ')}), also after a later use`, async (t) => {
      const { folder, server: first, genuine } = await forge(t);
      await first.close();
      const server = await serve(t, folder);
      for (const prefix of removed)
        for (const { table, id, version } of await server.store.scan('last-usage', prefix, { limit: 10 }))
          await server.store.commit({ delete: [{ table, id, version }] });
      await server.append({ ...decrypt, time: START + 2 });
      await server.finish();
      assert((await holders(server)).includes('unknown'));
      assert.equal(server.reported.length, 1);
      await server.close();
      assert.deepEqual([...new Set(await holders(await serve(t, folder)))], genuine);
    });

  const figures = (server: Server) => [
    server.lastUsage.get(keyArn(1)).then((usage) => usage?.time),
    server.accessKeyUse(caller.accessKeyId ?? '').then((usage) => usage?.time),
    server.keyOutputs(keyArn(1)).then(({ plaintexts }) => plaintexts.get(caller.arn)),
  ];
  const outcomes = async (server: Server) =>
    Promise.all(figures(server).map((figure) => figure.catch((error: Error) => error.name)));

  it('include removed last uses and counts, which fail until they are rebuilt', async (t) => {
    const { folder, server } = await forge(t);
    for (const prefix of ['usage/', 'access-key/', 'handed/']) await forget(server.store, prefix);
    assert.deepEqual(await outcomes(server), ['RowError', 'RowError', 'RowError']);
    await server.append({ ...decrypt, time: START + 2 });
    await server.finish();
    assert.deepEqual(await outcomes(server), [START + 2, START + 2, 'RowError']);
    await server.close();
    assert.deepEqual(await outcomes(await serve(t, folder)), [START + 2, START + 2, 2]);
  });

  it('leave a gap, and a later start of tracking, if retention has removed a part of their entries', async (t) => {
    const folder = await temporaryFolder(t);
    const clock = { time: START, now: () => clock.time };
    const options = { clock, segmentBytes: 4096, retentionDays: 1 };
    const first = await serve(t, folder, 'as they are', options);
    first.journal.keepFrom(Number.POSITIVE_INFINITY);
    await first.append(decrypt);
    await first.append({ ...decrypt, uses: [use('s', 2, 1)] });
    for (; first.journal.first < 2; clock.time += DAY_MS / 2)
      await first.append({ name: 'DescribeKey', uses: [], time: clock.time });
    await first.close();
    const second = await serve(t, folder, 'as they are', options);
    assert.deepEqual([second.lastUsage.trackingStart, await holders(second, 'issued')], [START, []]);
    await forget(second.store, `usage/${ACCOUNT}/us-east-1/${keyArn(1).split('/')[1]}`);
    await assert.rejects(second.lastUsage.get(keyArn(1)), /not current/);
    await second.close();
    const third = await serve(t, folder, 'as they are', options);
    assert(third.lastUsage.trackingStart > decrypt.time);
    assert.deepEqual(await holders(third, 'issued'), ['unknown']);
    // The rows that the journal could not rebuild are listed again.
    await forget(third.store, 'usage/');
    await assert.rejects(third.lastUsage.get(keyArn(2)), /not current/);
  });

  it('include an older delivery that is put back', async (t) => {
    const { server } = await forge(t);
    const [old] = await server.store.scan('last-usage', 'receipt/', { limit: 1 });
    assert(old);
    await server.append({ ...decrypt, time: START + 2 });
    await server.finish();
    assert(!(await holders(server)).includes('unknown'));
    await server.store.commit({ delete: [{ table: old.table, id: old.id, version: old.version + 1 }] });
    await server.store.commit({ put: [old] });
    assert((await holders(server)).includes('unknown'));
  });

  const rowsOf = (server: Server, prefix = '') => server.store.scan('last-usage', prefix, { limit: 100 });
  async function replace({ store }: Server, prefix: string, rows: Awaited<ReturnType<typeof rowsOf>>) {
    await forget(store, prefix);
    for (const row of rows) {
      for (let version = 1; version <= row.version; version++)
        await store.commit({ put: [{ ...row, version }] });
    }
  }
  /** A server that has seen a second use, and a copy that has not, but has written its rows later. */
  async function withCopy(t: TestContext) {
    const { folder, server: first } = await forge(t);
    await first.close();
    await cp(folder, `${folder}-copy`, { recursive: true });
    t.after(() => rm(`${folder}-copy`, { recursive: true }));
    const [server, copy] = [await serve(t, folder), await serve(t, `${folder}-copy`)];
    for (const time of [START + 4, START + 5]) await server.append({ ...decrypt, time });
    await server.finish();
    await delay(5);
    await copy.append({ ...decrypt, time: START + 2 });
    await copy.append({ name: 'DescribeKey', uses: [], time: START + 2 });
    await copy.finish();
    return { folder, server, copy };
  }

  it('include all rows of a copy, which are rebuilt', async (t) => {
    const { folder, server, copy } = await withCopy(t);
    await replace(server, '', await rowsOf(copy));
    await server.abandon();
    assert.deepEqual(await outcomes(await serve(t, folder)), [START + 5, START + 5, 3]);
  });

  for (const prefixes of [
    ['usage/', 'access-key/', 'handed/'],
    ['usage/', 'access-key/', 'handed/', 'inventory/'],
  ])
    it(`include newer rows of a copy (${prefixes.join(' ')})`, async (t) => {
      const { folder, server, copy } = await withCopy(t);
      for (const prefix of prefixes) await replace(server, prefix, await rowsOf(copy, prefix));
      await server.abandon();
      assert.deepEqual(await outcomes(await serve(t, folder)), ['RowError', 'RowError', 'RowError']);
    });

  it('include newer rows of the run from whose backup the server was restored', async (t) => {
    const { folder, server } = await forge(t);
    const rows = viewRows(server.store);
    const original = (await Array.fromAsync(rows.scan(''))).filter(({ id }) =>
      /^(usage|access-key|handed)\//.test(id),
    );
    await server.append({ ...decrypt, time: START + 2 });
    await server.finish();
    await rows.write(original.map(({ id, value }) => [id, { ...value, serial: Date.now() + DAY_MS }]));
    const refused = ['RowError', 'RowError', 'RowError'];
    assert.deepEqual(await outcomes(server), refused);
    await server.abandon();
    assert.deepEqual(await outcomes(await serve(t, folder)), refused);
  });

  it('do not include the rows of a flush that was killed before its position', async (t) => {
    const { folder, server } = await forge(t);
    await server.append({ ...decrypt, time: START + 2 });
    const commit = server.store.commit.bind(server.store);
    t.mock.method(server.store, 'commit', (change: StoreChange) =>
      commit({
        ...change,
        put: change.put?.filter(({ id }, i) => i === 0 || !id.startsWith('position/')) ?? [],
      }),
    );
    await server.close();
    const next = await serve(t, folder);
    assert.deepEqual([await outcomes(next), next.reported], [[START + 2, START + 2, 2], []]);
    // The position will forget the killed run, so no row may still depend on it.
    await next.finish();
    const runs = (await rowsOf(next)).flatMap(
      ({ content }) => JSON.parse(String(Buffer.from(content))).run ?? [],
    );
    assert.equal(new Set(runs).size, 1);
  });

  /** Compares the views with a tree over these entries. */
  async function check(server: Server, entries: readonly JournalEntry[]) {
    const edge = TreeEdge.blank(0);
    edge.append(Buffer.concat(entries.map(({ envelope }) => leafHash(envelope))));
    const tree = await TileTree.open(edge, 0, async () => edge.changed[0]?.hashes);
    const record = { origin: 'log', first: 0, size: edge.size, root: edge.root.toString('base64') };
    await server.checkViews?.(record as TreeRecord, tree);
  }

  for (const hasOwnTree of [false, true])
    it(`include rows from overwritten journal files${hasOwnTree ? ', which a tree of their own has confirmed' : ''}`, async (t) => {
      const { folder, server } = await forge(t);
      await server.append({ name: 'DescribeKey', uses: [] });
      const genuine = await Array.fromAsync(server.journal.read(0));
      await check(server, genuine);
      await server.close();
      async function startWith(entries: readonly JournalEntry[], parts?: string) {
        await rm(join(folder, 'journal'), { recursive: true });
        const journal = await openJournal(join(folder, 'journal'), { node: NODE });
        await Promise.all(entries.map((entry) => journal.append(entry)));
        await journal.close();
        return serve(t, folder, parts);
      }
      const overwritten = genuine.with(0, genuine.at(-1) as JournalEntry);
      const misled = await startWith(overwritten, 'without rows');
      if (hasOwnTree) await check(misled, overwritten);
      await misled.append({ name: 'DescribeKey', uses: [] });
      genuine.push(...(await Array.fromAsync(misled.journal.read(genuine.length))));
      await misled.close();
      const after = await startWith(genuine);
      assert.deepEqual(await holders(after), []);
      await assert.rejects(check(after, genuine), /derived from other entries/);
      assert.deepEqual([await holders(after), (await outcomes(after))[0]], [['unknown'], 'RowError']);
      await after.close();
      const rebuilt = await serve(t, folder);
      await check(rebuilt, genuine);
      assert.equal((await outcomes(rebuilt))[0], decrypt.time);
    });

  it('leave a gap if the journal no longer has their entries', async (t) => {
    const { folder, server } = await forge(t, '');
    await server.abandon();
    await rm(join(folder, 'journal'), { recursive: true });
    const after = await serve(t, folder);
    assert.deepEqual(await holders(after, 'issued'), ['unknown']);
    assert.equal(after.lastUsage.trackingStart, START);
  });
});

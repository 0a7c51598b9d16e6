import assert from 'node:assert/strict';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { DAY_MS } from '../../src/core/clock.ts';
import { ACCOUNT, caller, keyArn, temporaryFolder } from './sample.ts';
import { authenticator, forget, type Server, START, serve, use } from './views-server.ts';

describe('forged rows', () => {
  const decrypt = { name: 'Decrypt', uses: [use('s', 1, 1)], time: START + 1 };
  const holders = async ({ receipts }: Server, topic = keyArn(1)) =>
    (await receipts(topic)).map(({ holder }) => holder);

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

  it('include an older receipt that is put back', async (t) => {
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

  it('leave a gap if the journal no longer has their entries', async (t) => {
    const { folder, server } = await forge(t, '');
    await server.abandon();
    await rm(join(folder, 'journal'), { recursive: true });
    const after = await serve(t, folder);
    assert.deepEqual(await holders(after, 'issued'), ['unknown']);
    assert.equal(after.lastUsage.trackingStart, START);
  });
});

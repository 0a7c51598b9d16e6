/** test/system/fixtures/ converts the rows that commit 3af76ff0 really wrote. These are forged, or are converted in steps. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { type TestContext, test } from 'node:test';
import { convertSnapshots } from '../../../src/server/convert/earlier-snapshots.ts';
import { SavedStates } from '../../../src/server/platform/audit/fresh-rows/snapshot.ts';
import { ISSUED, UNKNOWN_HOLDER } from '../../../src/server/platform/audit/views/deliveries.ts';
import type { Store } from '../../../src/server/platform/database/contract.ts';
import { withCommit } from '../../../src/server/platform/database/with-commit.ts';
import { START, setUp } from '../platform/audit/derived.ts';
import { ACCOUNT, caller, keyArn, NODE } from '../platform/audit/sample.ts';

const KEY = `${ACCOUNT}/us-east-1/${keyArn().split('/')[1]}`;
const SESSION = 'a'.repeat(32);
const delivery = { holder: `${ACCOUNT}/AIDA`, of: 'direct', first: 1, last: 2 };
const RECEIPT = `receipt/${keyArn()}/${delivery.holder}/direct/${NODE}`;
const usage = { operation: 'Decrypt', time: START, eventId: 'event', requestId: 'request' };
const nameOf = (id: string) => hash('sha256', id, 'hex').slice(0, 24);

/** The rows cover three entries, of which retention has removed the first. */
async function withEarlierRows(t: TestContext, accessKeys = 0) {
  const site = await setUp(t);
  const { store, authenticator, append, journal } = site;
  const put = async (table: string, values: Readonly<Record<string, object>>) => {
    const rows = Object.entries(values).map(([id, value]) => ({
      table,
      id,
      version: 1,
      content: Buffer.from(JSON.stringify(value)),
    }));
    const hashed = rows.map((row) => ({ ...row, content: hash('sha256', row.content, 'buffer') }));
    const macs = await authenticator.authenticate(table === 'last-usage' ? hashed : rows);
    await store.commit({ put: rows.map((row, i) => ({ ...row, mac: macs[i] ?? assert.fail() })) });
  };
  for (const _ of [0, 1]) append({ name: 'Decrypt' });
  const declared = append({ type: 'LockholmEvent', name: 'DeclarationsChanged', uses: [] });
  append({ name: 'Decrypt', time: START - 1 });
  journal.first = 1;
  const used = { time: 5, region: 'us-east-1', service: 'kms' };
  await put('last-usage', {
    ...Object.fromEntries(
      Array.from({ length: accessKeys }, (_, n) => [`access-key/AKIA${n}/${NODE}`, used]),
    ),
    [`usage/${KEY}/${NODE}`]: { ...usage, serial: 9, run: 'run' },
    [`handed/${KEY}/${NODE}`]: { index: 2, ciphertexts: 4, dataKeys: {}, plaintexts: { [caller.arn]: 2 } },
    [RECEIPT]: { ...delivery, serial: 9, run: 'run' },
    [`counter/${NODE}/${SESSION}/material`]: { key: keyArn(), last: 6 },
    [`inventory/ab/${NODE}`]: { serial: 9, topics: { topic: { [nameOf(RECEIPT)]: 9 } } },
    [`position/${NODE}`]: { index: 3, since: 77, open: [[SESSION, 'fast']], inventory: { ab: 9 } },
  });
  await put('setting', { [`declaration-entries/${NODE}`]: { index: 1, entries: [{ id: 'old', time: 1 }] } });
  const page = ['key a', 'state'];
  const id = `page/${hash('sha256', JSON.stringify(page), 'base64url')}`;
  await put('row-states', { root: { index: 2, sequence: 8, pages: [id] }, [id]: page });
  const convert = (through: Store = store) =>
    convertSnapshots({ ...site.parts, store: through, log: { info() {}, warn() {} } });
  async function assertConverted() {
    const { views } = site.start();
    assert.deepEqual(await views.lastUsage(keyArn()), { last: usage, trackingStart: 77 });
    const { ciphertexts, plaintexts } = await views.keyOutputs(keyArn());
    assert.deepEqual([ciphertexts, [...plaintexts]], [4, [[caller.arn, 3]]]);
    assert.deepEqual([(await views.deliveries(keyArn()))[0], await views.deliveries(ISSUED)], [delivery, []]);
    assert.deepEqual([...(await views.openSessions())], [[SESSION, NODE]]);
    assert.equal((await views.counters(SESSION))[0]?.last, 6);
    assert.deepEqual(
      (await views.declarations()).map((entry) => entry.id),
      ['old', declared],
    );
    const { index, sequence, states } = await new SavedStates(store, authenticator).load();
    assert.deepEqual([index, sequence, states.get('key a')], [2, 8, 'state']);
    for (const table of ['last-usage', 'row-states', 'setting'])
      assert.equal(await store.count(table, ''), 0);
  }
  return { ...site, put, convert, assertConverted };
}

test('a conversion that is killed after any commit is finished by the next start', async (t) => {
  for (let [commits, wasKilled] = [1, true]; wasKilled; commits++) {
    const { store, convert, assertConverted } = await withEarlierRows(t);
    let left = commits;
    const dying = withCommit(store, (change) =>
      store.commit(change).then((result) => (--left > 0 ? result : assert.fail('killed'))),
    );
    wasKilled = await convert(dying).then(
      () => false,
      (error) => assert.match(error.message, /killed/) ?? true,
    );
    await convert();
    await assertConverted();
  }
});

test('two nodes convert many rows at once, in several steps', async (t) => {
  const { convert, assertConverted, start } = await withEarlierRows(t, 5500);
  await Promise.all([convert(), convert()]);
  await assertConverted();
  for (const id of ['AKIA0', 'AKIA999']) assert.equal((await start().views.accessKeyUse(id))?.time, 5);
});

for (const attack of ['removed', 'forged', 'older'])
  test(`a delivery that was ${attack} becomes a gap`, async (t) => {
    const { store, put, convert, start, remove, overwrite } = await withEarlierRows(t);
    const row = (await store.get('last-usage', RECEIPT)) ?? assert.fail();
    await (attack === 'forged' ? overwrite(row, JSON.stringify({ ...delivery, serial: 9 })) : remove([row]));
    if (attack === 'older') await put('last-usage', { [RECEIPT]: { ...delivery, serial: 8 } });
    await convert();
    const { views } = start();
    assert.deepEqual(
      (await views.deliveries(ISSUED)).map(({ holder }) => holder),
      [UNKNOWN_HOLDER],
    );
    assert.equal((await views.keyOutputs(keyArn())).plaintexts.get(caller.arn), 2);
  });

test('a delivery that is hidden from the conversion, but not from its check, becomes a gap', async (t) => {
  const { store, convert, start } = await withEarlierRows(t);
  const scan = store.scan.bind(store);
  let readings = 0;
  t.mock.method(store, 'scan', async (...given: Parameters<Store['scan']>) => {
    const rows = await scan(...given);
    const hides = rows.some(({ id }) => id === RECEIPT) && ++readings === 2;
    return rows.filter(({ id }) => !hides || id !== RECEIPT);
  });
  await convert();
  const { deliveries } = start().views;
  assert.deepEqual(
    (await deliveries(ISSUED)).map(({ holder }) => holder),
    [UNKNOWN_HOLDER],
  );
});

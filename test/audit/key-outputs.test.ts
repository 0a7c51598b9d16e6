/** Data that left under a key is counted once, however often entries are read. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { EventFacts } from '../../src/platform/audit/contract.ts';
import { createEncoder } from '../../src/platform/audit/event.ts';
import { openAudit } from '../../src/platform/audit/open-audit.ts';
import { Inventory } from '../../src/platform/audit/views/inventory.ts';
import { type KeyOutputs, KeyOutputsView } from '../../src/platform/audit/views/key-outputs.ts';
import { ViewRows } from '../../src/platform/audit/views/view-rows.ts';
import { openSqliteStore } from '../../src/platform/database/sqlite/store.ts';
import { HmacAuthenticator } from '../database/hmac-authenticator.ts';
import { facts, keyArn, material, NODE, temporaryFolder } from './sample.ts';

const authenticator = new HmacAuthenticator();
const home = { account: '000000000000', region: 'us-east-1' };
const use = (number: number) => ({
  keyArn: keyArn(number),
  materialId: material(number),
  session: 's',
  counter: 1,
});
const calls: readonly Partial<EventFacts>[] = [
  { name: 'Encrypt', uses: [use(1)] },
  { name: 'GenerateDataKey', uses: [use(1)] },
  { name: 'GenerateDataKeyWithoutPlaintext', uses: [use(1)] },
  { name: 'GenerateDataKeyPair', uses: [use(1)] },
  { name: 'Decrypt', uses: [use(1)] },
  { name: 'DeriveSharedSecret', uses: [use(1)] },
  { name: 'Decrypt', uses: [use(1)], errorCode: 'AccessDeniedException' },
  { name: 'ReEncrypt', uses: [use(2), use(1)] },
  { name: 'DescribeKey', uses: [], resources: [keyArn(1)] },
];
const shown = ({ ciphertexts, dataKeys, plaintexts }: KeyOutputs) => [
  ciphertexts,
  [...dataKeys.values()],
  [...plaintexts.values()],
];
const expected = [5, [2], [2]];

async function serve(t: TestContext, folder: string) {
  const store = await openSqliteStore(join(folder, 'store.db'));
  const audit = await openAudit({ folder: join(folder, 'journal'), store, node: NODE, home });
  await audit.begin(authenticator);
  const end = async (write: boolean) => {
    await (write ? audit.close() : audit.journal.close());
    await store.close();
  };
  t.after(() => end(false));
  const append = async () => {
    for (const call of calls) await audit.journal.append(audit.encodeEvent(facts(call)));
  };
  return { audit, store, append, end, count: async () => shown(await audit.keyOutputs(keyArn(1))) };
}

for (const write of [true, false])
  test(`counts are unchanged after a ${write ? 'stop' : 'kill'}, and after the journal position is lost`, async (t) => {
    const folder = await temporaryFolder(t);
    const first = await serve(t, folder);
    await first.append();
    assert.deepEqual(await first.count(), expected);
    assert.deepEqual(shown(await first.audit.keyOutputs(keyArn(2))), [0, [], []]);
    await first.end(write);
    const second = await serve(t, folder);
    assert.deepEqual(await second.count(), expected);
    await second.end(true);
    const third = await serve(t, folder);
    const [position] = await third.store.scan('last-usage', `position/${NODE}`, { limit: 1 });
    assert.ok(position);
    await third.end(true);
    const store = await openSqliteStore(join(folder, 'store.db'));
    const row = await store.get('last-usage', position.id);
    await store.commit({ delete: [{ table: 'last-usage', id: position.id, version: row?.version ?? 0 }] });
    await store.close();
    const fourth = await serve(t, folder);
    assert.deepEqual(await fourth.count(), expected);
    await fourth.append();
    assert.deepEqual(await fourth.count(), [10, [4], [4]]);
  });

test('a write that fails after it was stored is not counted twice', async (t) => {
  const folder = await temporaryFolder(t);
  const store = await openSqliteStore(join(folder, 'store.db'));
  t.after(() => store.close());
  const rows = new ViewRows({ store, authenticator });
  const view = new KeyOutputsView(NODE, new Inventory(NODE));
  const encode = createEncoder(NODE);
  const apply = (index: number) => {
    const given = facts({ name: 'Encrypt', uses: [use(1)] });
    view.apply({ ...encode(given), index }, given);
  };
  apply(0);
  await rows.write(await view.beginFlush(rows));
  view.abortFlush();
  apply(1);
  assert.equal((await view.get(rows, keyArn(1))).ciphertexts, 2);
  await rows.write(await view.beginFlush(rows));
  view.commitFlush();
  assert.equal((await view.get(rows, keyArn(1))).ciphertexts, 2);
  apply(2);
  await view.beginFlush(rows);
  view.abortFlush();
  assert.equal((await view.get(rows, keyArn(1))).ciphertexts, 3);
});

test('who received plaintext is known after a kill, after a stop, and after its rows were lost', async (t) => {
  const folder = await temporaryFolder(t);
  const first = await serve(t, folder);
  await first.append();
  // The second key is only the source of a ReEncrypt.
  const deliveries = await first.audit.deliveries(keyArn(2));
  assert.equal(deliveries.length, 1);
  await first.end(false);
  const second = await serve(t, folder);
  assert.deepEqual(await second.audit.deliveries(keyArn(2)), deliveries);
  await second.end(true);
  const { audit, store, end } = await serve(t, folder);
  assert.deepEqual(await audit.deliveries(keyArn(2)), deliveries);
  const rows = await store.scan('last-usage', '', { limit: 100 });
  await store.commit({
    delete: rows
      .filter(({ id }) => id.startsWith('receipt/'))
      .map(({ table, id, version }) => ({ table, id, version })),
    put: rows
      .filter(({ id }) => !id.startsWith('receipt/'))
      .map((row) => ({ ...row, version: row.version + 1, mac: new Uint8Array() })),
  });
  await end(false);
  const rebuilt = await serve(t, folder);
  assert.deepEqual(await rebuilt.audit.deliveries(keyArn(2)), deliveries);
  assert.deepEqual(await rebuilt.audit.deliveries('issued'), []);
  assert.deepEqual(await rebuilt.count(), expected);
});

/** The decisions of the ledger, on a store of its own and a disk that the tests describe. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { AtLimit } from '../../src/core/call.ts';
import { Ledger } from '../../src/platform/api/ledger.ts';
import { RowSpace } from '../../src/platform/database/row-space.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import { defineTable, untypedTable } from '../../src/platform/database/table.ts';
import { HmacAuthenticator } from '../database/hmac-authenticator.ts';
import { temporaryStore } from '../database/temporary.ts';
import { overwriteRow } from '../support/rows.ts';

const MIB = 1024 * 1024;
const [A, B] = ['111122223333', '444455556666'];
/** The part of the reserve of a 1 GiB disk that rows cannot take. */
const FLOOR = 48 * MIB;

interface Thing {
  readonly contentBytes?: number;
  readonly provisionedBytes?: number;
  readonly processes?: number;
  readonly text?: string;
}
const things = defineTable<Thing>({
  ...untypedTable('thing'),
  charges: { of: ({ id, value }) => ({ ...value, account: id.slice(0, 12) }) },
});

async function openLedger(t: TestContext, accounts: Readonly<Record<string, object>>) {
  const { store, destroy } = await temporaryStore();
  t.after(destroy);
  const rows = await openRows(store, new HmacAuthenticator());
  for (const [id, limits] of Object.entries(accounts)) await overwriteRow(rows, 'account', id, limits);
  const disk = { bytes: FLOOR + 90 * MIB, files: 1000, total: 1024 * MIB };
  const space = new RowSpace({ free: () => ({ ...disk }), reusable: async () => 0 });
  const ledger = new Ledger({ store, rows, space, hasContentOnDisk: true, ownerOf: () => undefined });
  let count = 0;
  /** Resolves with `ok`, or with the message of the refusal. */
  const add = (account: string, thing: Thing, atLimit: AtLimit = 'refused') =>
    ledger.commit(things.insert(`${account}/${count++}`, thing), atLimit).then(
      () => 'ok',
      ({ message }: Error) => message,
    );
  return { ledger, rows, disk, space, add };
}

test("a server's only account has no limits", async (t) => {
  const { add } = await openLedger(t, { [A]: {} });
  assert.equal(await add(A, { processes: 1000, provisionedBytes: 2 ** 50, contentBytes: 89 * MIB }), 'ok');
});

test('by default, one of several accounts has 12 HSMs and leaves a ninth of the space', async (t) => {
  const { add } = await openLedger(t, { [A]: {}, [B]: { storageLimit: null } });
  const outcomes = await Promise.all(Array.from({ length: 20 }, () => add(A, { processes: 1 })));
  assert.equal(outcomes.filter((outcome) => outcome === 'ok').length, 12);
  assert.match(await add(A, { processes: 1 }), /limit of 12 HSMs in all Regions/);
  assert.match(await add(A, { contentBytes: 81 * MIB }), /default storage limit/);
  assert.equal(await add(A, { contentBytes: 79 * MIB, provisionedBytes: 2 ** 50 }), 'ok');
  assert.equal(await add(B, { contentBytes: 89 * MIB }), 'ok');
});

test('a limit is exact under concurrent calls, counts uploads, and is freed by a deletion', async (t) => {
  const { add, ledger, rows } = await openLedger(t, { [A]: { storageLimit: 4.5 * MIB } });
  const outcomes = await Promise.all(Array.from({ length: 16 }, () => add(A, { contentBytes: MIB })));
  assert.equal(outcomes.filter((outcome) => outcome === 'ok').length, 4);
  const [first = assert.fail()] = await rows.scan(things, A, { limit: 1 });
  await ledger.commit(things.delete(first), 'refused');
  {
    using upload = await ledger.reserve(A, MIB);
    await upload.grow(MIB);
    assert.match(await add(A, { contentBytes: MIB }), /storage limit of 4718592 bytes/);
  }
  assert.equal(await add(A, { contentBytes: MIB }), 'ok');
});

test('at the reserve, each account has an overdraft of its own, and removals need none', async (t) => {
  const { add, disk } = await openLedger(t, { [A]: {}, [B]: {} });
  disk.bytes = FLOOR;
  const policy = { text: 'x'.repeat(0.6 * MIB) };
  assert.match(await add(A, {}), /storage of the server is full/);
  assert.deepEqual([await add(A, policy, 'overdraft'), await add(A, policy, 'overdraft')], ['ok', 'ok']);
  assert.match(await add(A, {}, 'overdraft'), /full/);
  assert.equal(await add(B, policy, 'overdraft'), 'ok');
  assert.equal(await add(A, {}, 'allowed'), 'ok');
  assert.match(await add(A, { text: 'x'.repeat(MIB) }, 'allowed'), /full/);
});

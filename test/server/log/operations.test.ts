/** The operator's calls and the background work of the log, without a server. */
import assert from 'node:assert/strict';
import { syncBuiltinESMExports } from 'node:module';
import { type TestContext, test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import type { Caller } from '../../../src/base/aws/call.ts';
import { DAY_MS } from '../../../src/base/clock.ts';
import { TlogError } from '../../../src/base/tlog/merkle.ts';
import { saveRowStates, watchRows } from '../../../src/server/log/check-rows.ts';
import { type JournalPage, readJournal } from '../../../src/server/log/operations/read-journal.ts';
import {
  hasRefusedRows,
  refusedRowOperations,
  requireAllowedWhileHeld,
} from '../../../src/server/log/operations/refused-rows.ts';
import { treeOperations } from '../../../src/server/log/operations/tree.ts';
import { indexJob } from '../../../src/server/log/rebuild-indexes.ts';
import { tables } from '../../../src/server/operator/subsystems.ts';
import { keyOf } from '../../../src/server/platform/audit/fresh-rows/state-map.ts';
import { nameTable } from '../../../src/server/platform/auth/directory/directory.ts';
import { StoreError } from '../../../src/server/platform/database/contract.ts';
import { openRows } from '../../../src/server/platform/database/rows.ts';
import type { OperatorOperation } from '../../../src/server/platform/service/operator/operation.ts';
import { externalKeyTable } from '../../../src/server/services/kms/external-store.ts';
import { jobContext, newCall, silentLog } from '../../support/calls.ts';
import { overwriteRow } from '../../support/rows.ts';
import { HmacAuthenticator } from '../platform/database/hmac-authenticator.ts';
import { temporaryRows, temporaryStore } from '../platform/database/temporary.ts';

const OWN = '111122223333';
const OTHER = '444455556666';
const REBUILD = { id: 'all', kind: 'rebuild', due: 0, payload: {} };

async function rowsWith(
  t: TestContext,
  values: readonly (readonly [table: string, id: string, value: object])[],
) {
  const { store, destroy } = await temporaryStore();
  t.after(destroy);
  const rows = await openRows(store, new HmacAuthenticator());
  for (const row of values) await overwriteRow(rows, ...row);
  return { rows, store };
}

test('a rebuild frees the names of removed users, and returns theirs to revived ones unless they are taken', async (t) => {
  const user = (id: string, name: string) => ['iam', id, { id, account: OWN, name }] as const;
  const named = (name: string, id: string | null) => ['iam-name', `${OWN}/user/${name}`, { id }] as const;
  const { rows, store } = await rowsWith(t, [
    named('a', 'AIDAREMOVED'),
    ...[user('AIDAREVIVED', 'B'), named('b', null)],
    ...[user('AIDAFORMER', 'c'), named('c', 'AIDAREMOVED')],
    ...[user('AIDA1', 'd'), user('AIDA2', 'd'), user('AIDA3', 'd'), named('d', 'AIDA2')],
    user('AIDAUNNAMED', 'e'),
  ]);
  await indexJob(rows, tables, store).run(REBUILD, jobContext());
  const ids = (await rows.scan(nameTable, '', { limit: 10 })).map(({ value }) => value.id);
  assert.deepEqual(ids, [null, 'AIDAREVIVED', 'AIDAFORMER', 'AIDA2', 'AIDAUNNAMED']);
});

test('a rebuild frees the external key of a removed KMS key, and reserves that of a revived one', async (t) => {
  const inExternalStore = { id: 'cks-1', xksKeyId: 'revived' };
  const { rows, store } = await rowsWith(t, [
    ['key', `${OWN}/us-east-1/1`, { account: OWN, region: 'us-east-1', id: '1', inExternalStore }],
    ['external-key', `${OWN}/us-east-1/cks-1/removed`, { keyId: '2' }],
  ]);
  await indexJob(rows, tables, store).run(REBUILD, jobContext());
  const entries = (await rows.scan(externalKeyTable, '', { limit: 10 })).map(({ id, value }) => [id, value]);
  assert.deepEqual(entries, [[`${OWN}/us-east-1/cks-1/revived`, { keyId: '1' }]]);
});

test('a tenant learns of refused rows of its own account only, and of no order', async (t) => {
  const { rows } = await rowsWith(t, [
    ['iam-name', `${OWN}/policy/deny`, { id: 'ANPAOWN' }],
    ['bucket-by-account', `${OWN}/own`, {}],
  ]);
  const found = { version: 1, state: '' };
  for (const [table, id, owner, expected] of [
    ['key', `${OWN}/us-east-1/1`, undefined, [OWN]],
    ['access-key', 'AKIA1', OTHER, [OTHER]],
    ['iam', 'ANPAOWN', undefined, [OWN]],
    ['bucket', 'own', undefined, [OWN]],
    ['bucket', OWN, undefined, []],
    ['bucket', OWN, OTHER, [OTHER]],
    ['legal-order', 'order', OWN, []],
    ['order-notice', `${OWN}/order`, undefined, []],
    ['order-disclosed', `${OWN}/order`, OWN, []],
  ] as const) {
    const fresh = {
      refused: new Map([[keyOf({ table, id }), { table, id, owner, kind: 'revived', found } as const]]),
    };
    const told = [];
    for (const account of [OWN, OTHER]) if (await hasRefusedRows(fresh, rows, account)) told.push(account);
    assert.deepEqual(told, expected, `${table} ${id}`);
  }
});

/** Runs an operation without the pipeline. */
const run = async (operations: readonly OperatorOperation[], name: string, input = {}) =>
  (operations.find((each) => each.name === name) ?? assert.fail()).run(input, newCall(), null);

test('a held server lets only its operator read, accept rows and begin a new log', () => {
  const attempt = (type: Caller['type'], name: string, readOnly = false) =>
    requireAllowedWhileHeld({ caller: { type }, bound: { operation: { name, readOnly } } });
  attempt('Operator', 'CheckRows', true);
  attempt('Operator', 'AcceptRows');
  attempt('Operator', 'BeginNewLog');
  assert.throws(() => attempt('Operator', 'CreateAccount'), /held by refused rows/);
  assert.throws(() => attempt('Root', 'Decrypt', true), /held by refused rows/);
});

test('rows are not accepted if none is refused, or if others were listed', async (t) => {
  const refused: object[] = [];
  const fresh = { holdIfIncomplete() {}, compare: () => refused, log: { isIncomplete: false } };
  const operations = refusedRowOperations(fresh as never, await temporaryRows(t));
  const { Digest } = (await run(operations, 'CheckRows')) as { Digest: string };
  await assert.rejects(run(operations, 'AcceptRows', { Digest }), { code: 'RowsChangedException' });
  refused.push({ table: 'access-key', id: 'AKIA1', kind: 'revived' });
  await assert.rejects(run(operations, 'AcceptRows', { Digest }), { code: 'RowsChangedException' });
});

test('all rows are compared at a start, and then once a day', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  syncBuiltinESMExports();
  t.after(() => {
    t.mock.timers.reset();
    syncBuiltinESMExports();
  });
  let now = 0;
  t.mock.method(performance, 'now', () => now);
  const compared: number[] = [];
  const freshRows = { holdIfIncomplete() {}, recheck() {}, compare: () => compared.push(now) };
  await using closing = new AsyncDisposableStack();
  watchRows({ closing, freshRows, leader: { whileLeading: () => () => undefined } } as never);
  for (now of [0, DAY_MS - 1, DAY_MS, DAY_MS + 1]) {
    t.mock.timers.tick(10_000);
    await turn();
  }
  assert.deepEqual(compared, [0, DAY_MS]);
});

test('the states of rows are stored at a stop, if they have changed', async (t) => {
  for (const hasUnsavedChanges of [true, false]) {
    const log = { hasUnsavedChanges, catchUp: async () => undefined, save: t.mock.fn(async () => undefined) };
    await saveRowStates({ log: silentLog, freshRows: { log } });
    assert.equal(log.save.mock.callCount(), Number(hasUnsavedChanges));
  }
});

test('CreateCheckpoint tells an outage from a damaged log, and a defect from both', async (t) => {
  const rows = await temporaryRows(t);
  const tiles = { read: assert.fail };
  const failWith = (error: Error) =>
    run(treeOperations({ publish: () => Promise.reject(error), tiles }, rows), 'CreateCheckpoint');
  await assert.rejects(failWith(new StoreError('unavailable', 'outage')), {
    code: 'CheckpointDelayedException',
  });
  await assert.rejects(failWith(new TlogError('mismatch', 'put back')), {
    code: 'CheckpointFailedException',
  });
  await assert.rejects(failWith(new RangeError('defect')), RangeError);
});

test('ReadTiles ends at a damaged tile, but an outage does not make one look missing', async (t) => {
  const rows = await temporaryRows(t);
  const failSecond = (error: Error) => {
    const read = async (_prefix: string, _level: number, index: number) =>
      index === 1 ? assert.fail(error) : Buffer.alloc(3);
    return run(treeOperations({ publish: () => assert.fail(), tiles: { read } }, rows), 'ReadTiles', {
      Prefix: 'p',
      Level: 0,
      Index: 0,
    });
  };
  assert.deepEqual(await failSecond(new TlogError('malformed', 'damaged')), {
    Tiles: { 'p/0/000000000000': 'AAAA' },
  });
  await assert.rejects(failSecond(new StoreError('unavailable', 'outage')), { code: 'unavailable' });
});

test('ReadJournal needs the token, and a page ends at its range or after 4 MiB', async (t) => {
  const envelope = Buffer.from('{}');
  const body = Buffer.alloc(256 * 1024);
  const entries = Array.from({ length: 20 }, (_, index) => ({ index, envelope, body }));
  const journal = { first: 0, size: 20, catchUp() {}, read: (from: number) => entries.slice(from) };
  const operations = [readJournal(journal as never, 'token', t.signal)];
  const endOf = async (query: object) =>
    ((await run(operations, 'ReadJournal', { Token: 'token', From: 1, ...query })) as JournalPage).Next;
  await assert.rejects(endOf({ Token: 'guess' }), { code: 'AccessDeniedException' });
  assert.deepEqual(
    [await endOf({ To: 3 }), await endOf({ Wait: true }), await endOf({ From: 20 })],
    [3, 17, 20],
  );
});

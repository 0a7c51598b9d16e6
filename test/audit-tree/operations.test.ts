/** The operator's calls and the background work of the log, without a server. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import {
  hasRefusedRows,
  requireAllowedInRecoveryMode,
} from '../../src/audit-tree/operations/refused-rows.ts';
import { indexJob } from '../../src/audit-tree/rebuild-indexes.ts';
import type { Caller } from '../../src/base/aws/call.ts';
import { externalKeyTable } from '../../src/kms/model/external-key-store.ts';
import { tables } from '../../src/operator/subsystems.ts';
import { keyOf } from '../../src/platform/audit/fresh-rows/state-map.ts';
import { nameTable } from '../../src/platform/auth/directory/directory.ts';
import { noAmounts } from '../../src/platform/database/charges.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import { HmacAuthenticator } from '../platform/database/hmac-authenticator.ts';
import { temporaryStore } from '../platform/database/temporary.ts';
import { jobContext } from '../support/calls.ts';
import { overwriteRow } from '../support/rows.ts';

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

test('a rebuild stops counting removed keys, but does not accept the loss of objects', async (t) => {
  const { rows, store } = await rowsWith(t, []);
  const object = { ...noAmounts(), account: '', bucket: 'files', table: 'object', rowCount: 1 };
  await store.commit({ entries: [object, { ...object, account: OWN, bucket: '', table: 'key' }] });
  await indexJob(rows, tables, store).run(REBUILD, jobContext());
  const readSnapshot = await store.readSnapshot();
  const ledger = await readSnapshot.ledger().finally(() => readSnapshot.close());
  assert.deepEqual(
    ledger.map(({ table, rowCount }) => [table, rowCount]),
    [['object', 1]],
  );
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

test('a server in recovery mode lets only its operator read, repair, accept rows and begin a new log', () => {
  const attempt = (type: Caller['type'], name: string, readOnly = false) =>
    requireAllowedInRecoveryMode({ caller: { type }, bound: { operation: { name, readOnly } } });
  attempt('Operator', 'CheckRows', true);
  for (const name of ['StartScrub', 'PutBackRows', 'AcceptRows']) attempt('Operator', name);
  attempt('Operator', 'BeginNewLog');
  assert.throws(() => attempt('Operator', 'CreateAccount'), /in recovery mode because of refused rows/);
  assert.throws(() => attempt('Root', 'Decrypt', true), /in recovery mode because of refused rows/);
});

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { hasRefusedRows } from '../../src/log/operations/refused-rows.ts';
import { indexJob } from '../../src/log/rebuild-indexes.ts';
import { tables } from '../../src/operator/subsystems.ts';
import type { FreshRows } from '../../src/platform/audit/fresh-rows/fresh-rows.ts';
import { keyOf } from '../../src/platform/audit/fresh-rows/state-map.ts';
import { nameTable } from '../../src/platform/auth/directory/directory.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import type { JobContext, JobRequest } from '../../src/platform/jobs/job-runner.ts';
import { externalKeyTable } from '../../src/services/kms/external-store.ts';
import { HmacAuthenticator } from '../database/hmac-authenticator.ts';
import { temporaryStore } from '../database/temporary.ts';
import { overwriteRow } from '../support/rows.ts';

const [OWN, OTHER] = ['111122223333', '444455556666'];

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
  await indexJob(rows, tables, store).run({} as JobRequest, { signal: t.signal } as JobContext);
  const ids = (await rows.scan(nameTable, '', { limit: 10 })).map(({ value }) => value.id);
  assert.deepEqual(ids, [null, 'AIDAREVIVED', 'AIDAFORMER', 'AIDA2', 'AIDAUNNAMED']);
});

test('a rebuild frees the external key of a removed KMS key, and reserves that of a revived one', async (t) => {
  const inExternalStore = { id: 'cks-1', xksKeyId: 'revived' };
  const { rows, store } = await rowsWith(t, [
    ['key', `${OWN}/us-east-1/1`, { account: OWN, region: 'us-east-1', id: '1', inExternalStore }],
    ['external-key', `${OWN}/us-east-1/cks-1/removed`, { keyId: '2' }],
  ]);
  await indexJob(rows, tables, store).run({} as JobRequest, { signal: t.signal } as JobContext);
  const entries = (await rows.scan(externalKeyTable, '', { limit: 10 })).map(({ id, value }) => [id, value]);
  assert.deepEqual(entries, [[`${OWN}/us-east-1/cks-1/revived`, { keyId: '1' }]]);
});

test('a tenant learns of refused rows of its own account only, and of no order', async (t) => {
  const { rows } = await rowsWith(t, [
    ['iam-name', `${OWN}/policy/deny`, { id: 'ANPAOWN' }],
    ['bucket-by-account', `${OWN}/own`, {}],
  ]);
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
      refused: new Map([[keyOf({ table, id }), { table, id, owner }]]),
    } as unknown as FreshRows;
    const told = [];
    for (const account of [OWN, OTHER]) if (await hasRefusedRows(fresh, rows, account)) told.push(account);
    assert.deepEqual(told, expected, `${table} ${id}`);
  }
});

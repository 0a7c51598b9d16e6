/** The limits on what a tenant's custody questions can cost and see. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { AccountId } from '../../src/base/ids.ts';
import { nearest } from '../../src/base/text/did-you-mean.ts';
import { declarationsFor } from '../../src/custody-report/sources/tenant/declarations.ts';
import { rowsOfAccount } from '../../src/custody-report/sources/tenant/rows.ts';
import { Questions } from '../../src/lockholm-api/questions.ts';
import type { Rows } from '../../src/platform/database/rows-contract.ts';
import { jobTable } from '../../src/platform/jobs/job-record.ts';

const [busy, other] = ['111111111111', '222222222222'] as [AccountId, AccountId];

test('an account with two open questions is throttled, and others are answered', async () => {
  const questions = new Questions();
  const slow = Promise.withResolvers<void>();
  questions.connect(async (account) => {
    if (account === busy) await slow.promise;
    return { Report: account } as never;
  });
  const ask = (account: AccountId) => questions.answer(account, 'ReportCustody', {});
  const outcomes = Promise.allSettled([ask(busy), ask(busy), ask(busy)]);
  assert.deepEqual(await ask(other), { Report: other });
  slow.resolve();
  assert.deepEqual(
    (await outcomes).map((each) => ('reason' in each ? each.reason.code : 'ok')),
    ['ok', 'ok', 'ThrottlingException'],
  );
  assert.deepEqual(await ask(busy), { Report: busy });
});

test('a tenant’s view refuses a table whose owners are not defined', async () => {
  const view = rowsOfAccount({} as Rows, busy);
  await assert.rejects(view.get(jobTable, 'any'), /owners of the rows of table job/);
});

test('hiding a declared party never removes its role, nor gives the role a milder jurisdiction', () => {
  const declared = [
    { party: 'rival', kind: 'tenant', owner: 'tenant' },
    { party: 'Carol', kind: 'hsm-administrator', owner: 'tenant' },
    { party: 'Support Inc', kind: 'staff', owner: 'Support Inc' },
  ].map((about) => ({ fact: 'party', about, declaredBy: 'A', declaredAt: '2026-11-24' }));
  const viewer = { id: busy, name: 'acme', others: new Set([other, 'rival']), isForeign: () => false };
  assert.deepEqual(
    declarationsFor(viewer, declared).map(({ about }) => about.party),
    ['Support Inc', 'an unnamed hsm-administrator'],
  );
});

test('the search for a similar name stops early if there are many long names', () => {
  const long = Array.from({ length: 100 }, (_, i) => String(i).padEnd(256, 'x'));
  assert.deepEqual(nearest('a'.repeat(255), [...long, 'a'.repeat(256)]), []);
  assert.deepEqual(nearest('payrol', [...long, 'payroll']), ['payroll']);
});

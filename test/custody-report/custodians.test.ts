/** A quorum counts only for staff who have no other way in. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import type { Rules } from '../../src/audit-verifier/approvals/rules.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import { RULES_ROW, rulesTable } from '../../src/platform/service/custodians/rules.ts';
import { startKms } from '../support/kms.ts';
import { overwriteRow } from '../support/rows.ts';
import { backupAt, commandOnly, declare, type Given, HOST, reporterOf, withCredential } from './collected.ts';

const kms = await startKms();
after(() => kms.stop());
const arn = (await kms.call('CreateKey')).KeyMetadata.Arn;
const established = kms.clock.time;
const names = ['ana', 'ben', 'cho'];

const setRules = (changes: Partial<Rules> = {}) =>
  overwriteRow(kms.rows, rulesTable.name, RULES_ROW, {
    established,
    serial: 1,
    rules: {
      people: names.map((name) => ({ name, roles: ['custodian'] })),
      actions: { rules: { custodian: 2 }, disclose: { custodian: 1 } },
      maxNoticeDelayDays: 0,
      ...changes,
    },
  });
const ask = (who: string, given?: Given) => reporterOf(kms, given).ask(who, arn);
const level = async (who: string, given?: Given) => (await ask(who, given)).level;
const notes = async (given?: Given) => (await reporterOf(kms, given).about(arn)).custodians.join('\n');

test('a server without custodians says so', async () => {
  assert.match(await notes(), /no multi-party approval/);
  assert.equal(await level('staff'), 'until-revoked');
});

test('confined staff need the weakest quorum, and those with access to the machine need none', async () => {
  await setRules();
  assert.match((await ask('staff')).answer, /^Only through a custodian/);
  assert.equal(await level('ana'), 'only-through');
  assert.match(await notes(), /2 of 3 custodians together.*still needs no approval.*cannot be delayed/s);
  for (const who of ['root', 'service account', 'operator'])
    assert.equal(await level(who), 'permanently', who);
  assert.equal(await level('staff', { declared: [] }), 'permanently');
  assert.doesNotMatch(await notes({ declared: [] }), /together/);
});

test('staff who were confined only later may have kept the key', async () => {
  const period = { event: '', host: HOST, user: 'lockholm' };
  const declarations = async () => [
    { ...period, from: 0, facts: [] },
    { ...period, from: established + 1, facts: commandOnly },
  ];
  assert.equal(await level('staff', { sources: { declarations } }), 'not-known');
});

test('an authority over staff can compel a quorum, unless the custodians are under another jurisdiction', async () => {
  const declared = [
    ...commandOnly,
    declare('provider', { party: 'root', host: HOST }),
    declare('jurisdiction', { party: 'staff', jurisdiction: 'US' }),
    ...['root', 'service-account', 'seal-holder', 'build', 'tenant'].map((party) =>
      declare('jurisdiction', { party, jurisdiction: 'CH' }),
    ),
  ];
  const useBy = async (given: Given) =>
    (await reporterOf(kms, given).about(arn)).subjects[0]?.rows.find(
      ({ actor }) => actor.id === 'authority:US',
    )?.cells.U.answer;
  assert.equal(await useBy({ declared }), 'alone');
  const abroad = names.map((party) => declare('jurisdiction', { party, jurisdiction: 'CH' }));
  assert.equal(await useBy({ declared: [...declared, ...abroad] }), 'needs');
});

test('advice does not promise that your own HSMs stop a government that can compel a quorum', async () => {
  const declared = [
    ...commandOnly,
    declare('provider', { party: 'root', host: HOST }),
    ...['staff', 'root', 'service-account', 'seal-holder', 'build', 'tenant'].map((party) =>
      declare('jurisdiction', { party, jurisdiction: 'CH' }),
    ),
  ];
  const { level: now, next } = await ask('US government', { declared });
  assert.equal(now, 'until-revoked');
  assert.match(next, /^Run Lockholm on your own premises/);
});

test('the report names older backups, delayed notice and overdue reviews', async () => {
  await setRules({ maxNoticeDelayDays: 90 });
  const action = { statement: { id: 'late', rules: 'a' }, accounts: 'all', time: established - 31 * DAY_MS };
  await overwriteRow(kms.rows, 'approved-action', 'late', action);
  const backups = [backupAt(established - 1, { id: 'old' }), backupAt(established + 1)];
  assert.match(
    await notes({ backups }),
    /way around them until `lockholm seal rotate`: old\.\n.*delayed by 90 days.*\n.*after 30 days: late/,
  );
});

test('staff act alone while an access key from before the rules is active', async () => {
  await withCredential(kms);
  assert.equal(await level('staff'), 'until-revoked');
  assert.match(await notes(), /replace these: AKIA/);
});

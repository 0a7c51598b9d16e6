/** Tests who can get a key used, according to key policies and grants. */

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { rootArn } from '../../src/base/ids.ts';
import { ISSUED, UNKNOWN_HOLDER } from '../../src/platform/audit/views/deliveries.ts';
import { ACCOUNT, OTHER_ACCOUNT, startKms, type TestKms } from '../support/kms.ts';
import { overwriteRow } from '../support/rows.ts';
import { declare, HOST, machine, reporterOf, withCredential } from './collected.ts';
import { reportedCells } from './running.ts';

let kms: TestKms;
before(async () => {
  kms = await startKms();
  await withCredential(kms);
});
after(() => kms.stop());

const newKey = async (): Promise<string> => (await kms.call('CreateKey')).KeyMetadata.Arn;
async function evaluation(subject: string) {
  const [found] = (await reporterOf(kms).about(subject)).subjects;
  assert.ok(found);
  return found;
}
const other = `account ${OTHER_ACCOUNT}`;
const allow = (principal: string, more: object = {}) => ({
  Effect: 'Allow',
  Principal: { AWS: principal },
  Action: 'kms:*',
  Resource: '*',
  ...more,
});
const own = allow(`arn:aws:iam::${ACCOUNT}:root`);
const keyWith = async (...Statement: object[]): Promise<string> => {
  const Policy = JSON.stringify({ Version: '2012-10-17', Statement });
  const made = await kms.call('CreateKey', { Policy, BypassPolicyLockoutSafetyCheck: true });
  return made.KeyMetadata.Arn;
};
/** Returns the other parties who can, and whether a note names the command that lists them. */
const others = async (arn: string) => {
  const { rows, notes } = await evaluation(arn);
  const able = rows.flatMap(({ actor, cells }) =>
    actor.kind === 'other-account' ? [[actor.id, cells.U.text]] : [],
  );
  return [Object.fromEntries(able), notes.some((note) => note.includes('who-can'))];
};

test("by default only the key's own account can use it", async () => {
  assert.deepEqual(await others(await newKey()), [{}, false]);
});

test('an account named in the policy, even with conditions, or in a grant can use the key', async () => {
  const condition = { Condition: { StringEquals: { 'kms:EncryptionContext:tenant': 'one' } } };
  const shared = await keyWith(own, allow(rootArn(OTHER_ACCOUNT), condition));
  assert.deepEqual(await others(shared), [{ [other]: 'alone' }, true]);
  const granted = await newKey();
  const grant = { GranteePrincipal: rootArn(OTHER_ACCOUNT), Operations: ['Decrypt'] };
  await kms.call('CreateGrant', { KeyId: granted, ...grant });
  assert.deepEqual(await others(granted), [{ [other]: 'alone' }, true]);
});

test('a wildcard principal means any account, unless a condition names the accounts', async () => {
  assert.deepEqual(await others(await keyWith(own, allow('*'))), [{ 'any account': 'alone' }, true]);
  const to = (account: string) => ({ Condition: { StringEquals: { 'kms:CallerAccount': account } } });
  assert.deepEqual(await others(await keyWith(own, allow('*', to(OTHER_ACCOUNT)))), [
    { [other]: 'alone' },
    true,
  ]);
  assert.deepEqual(await others(await keyWith(own, allow('*', to(ACCOUNT)))), [{}, false]);
});

test('an account that may only encrypt reads nothing', async () => {
  const encrypting = allow(rootArn(OTHER_ACCOUNT), { Action: ['kms:Encrypt', 'kms:DescribeKey'] });
  assert.deepEqual(await others(await keyWith(own, encrypting)), [{}, false]);
});

test('an owner excluded by the policy cannot use the key, but staff can reset the policy', async () => {
  const locked = await keyWith(allow(rootArn(OTHER_ACCOUNT), { Action: 'kms:Decrypt' }));
  const owner = (await evaluation(locked)).rows.find(({ actor }) => actor.kind === 'tenant');
  assert.notEqual(owner?.cells.U.text, 'alone');
  assert.equal(reportedCells(await evaluation(locked), ['staff'])[0]?.use, 'alone');
});

test('anybody can use a key while the server checks no signatures', async () => {
  const reporter = reporterOf(kms, { sources: { checksNoSignatures: () => true } });
  assert.equal((await reporter.ask('stolen backup', await newKey())).level, 'until-revoked');
});

test('a gap in the journal leaves other accounts unproven for the keys of that time', async () => {
  await overwriteRow(kms.rows, 'account', OTHER_ACCOUNT, { id: OTHER_ACCOUNT, name: 'partner', created: 0 });
  const declared = [declare('party', { party: 'partner', kind: 'other-account', owner: 'partner' })];
  const arn = await newKey();
  const withGapUntil = async (last: number) => {
    const deliveries = async (topic: string) =>
      topic === ISSUED ? [{ holder: UNKNOWN_HOLDER, of: '', first: 0, last }] : [];
    return (await reporterOf(kms, { declared, sources: { deliveries } }).ask('partner', arn)).level;
  };
  assert.deepEqual([await withGapUntil(kms.clock.time), await withGapUntil(1)], ['not-known', 'no']);
});

test('a read under the present permissions that has no path is reported as a defect', async () => {
  const { time } = kms.clock;
  const read = { holder: `${OTHER_ACCOUNT}/AIDA`, of: 'direct', first: time, last: time, lastRead: time - 5 };
  const isDefect = async (arn: string, changed: number) => {
    const sources = {
      deliveries: async (topic: string) => (topic === arn ? [read] : []),
      permissionsChangedAt: () => changed,
    };
    const { notes, caveats } = await reporterOf(kms, { sources }).ask('anybody', arn);
    return /defect in Lockholm/.test([...caveats, ...notes].join());
  };
  const closed = await newKey();
  assert.equal(await isDefect(closed, time - 6), true);
  assert.equal(await isDefect(closed, time - 4), false);
  assert.equal(await isDefect(await keyWith(own, allow(rootArn(OTHER_ACCOUNT))), time - 6), false);
});

test('a "No" says until when the actor could see data in use', async () => {
  const hostedBy = (party: string) => [
    declare('party', { party, kind: 'host-provider', owner: party }),
    declare('provider', { party, host: HOST }),
  ];
  const declared = hostedBy('newhost');
  const declarations = async () =>
    [hostedBy('oldhost'), declared].map((facts, i) => ({
      from: i * 1000,
      event: '',
      facts,
      host: HOST,
      user: machine.user,
    }));
  const reporter = reporterOf(kms, { declared, sources: { declarations, sessionKeysSince: () => 2000 } });
  const arn = await newKey();
  const notes = async (who: string) => (await reporter.ask(who, arn)).notes.join();
  assert.match(await notes('oldhost'), /Oldhost had access to the server’s memory until 1970-01-01T00:00:01/);
  assert.doesNotMatch(await notes('anybody'), /Until/);
});

/** A tenant's check knows the rules and the retention at each entry of a correctly signed log. */
import assert from 'node:assert/strict';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import {
  isExempt,
  OPERATIONS_NEEDING_APPROVAL,
} from '../../src/audit-verifier/approvals/approved-operations.ts';
import type { Rules } from '../../src/audit-verifier/approvals/rules.ts';
import { parseEvent } from '../../src/audit-verifier/log/entry.ts';
import type { Verified } from '../../src/audit-verifier/tenant/check.ts';
import type { EvidenceHeader } from '../../src/audit-verifier/tenant/evidence.ts';
import { OPERATOR_ACCOUNT } from '../../src/base/ids.ts';
import { registerAudit } from '../../src/cli/commands/audit/index.ts';
import { type Declaration, declarations } from '../../src/platform/service/operator/declarations.ts';
import { inThisProcess } from '../support/command-line.ts';
import { person, signedBy } from '../support/custodians.ts';
import {
  ACCOUNT,
  type Approval,
  approvalBy,
  checkRecords,
  ForgedLog,
  firstRules,
  LOG,
  laterRules,
  nameOf,
  putRules,
  rules,
  signedAs,
  type Tamper,
} from './forged-log.ts';

const plain = () => new ForgedLog().write('CreateAccount').call('Encrypt').digest();
const appointed = firstRules();
const governed = () => plain().run(appointed).digest();
const change = approvalBy(['ana', 'ben', 'dee', 'gus'], putRules(laterRules));
const ORDER = {
  action: 'disclose',
  operation: 'ProduceOrder',
  input: { OrderId: 'one', AccountId: ACCOUNT },
} as const;
const KEY = { action: 'credentials', operation: 'CreateAccessKey' } as const;
const order = approvalBy(['ana', 'ben', 'dee'], ORDER);
const fails = (check: Promise<unknown>, message: RegExp) =>
  assert.rejects(check, { name: 'TlogError', message });
const verifies = async (check: Promise<Verified>) => assert.deepEqual((await check).incomplete, []);
const isIncomplete = async (check: Promise<Verified>, message: RegExp) =>
  assert.match((await check).incomplete.join('\n'), message);
const raising =
  (First: number): Tamper =>
  (reply) => ({ ...reply, First });

test('an export fails if First is raised and a digest in the middle loses its entries', async () => {
  const log = governed().run(order).digest();
  const [head, ...rest] = (await Array.fromAsync(log.evidence())) as [EvidenceHeader, ...object[]];
  const hidden = rest.filter((record) => !JSON.stringify(record).includes('ProduceOrder'));
  for (const raised of [{ First: 99 }, { From: 99 }])
    await fails(
      checkRecords([JSON.parse(JSON.stringify({ ...head, ...raised })), ...hidden]),
      /but the server gave 0/,
    );
});

test('a proxy cannot say that entries have expired, unless the log says so too', async () => {
  await fails(governed().check(undefined, true, raising(3)), /before 3 have expired, but .* all from 0 on/);
  const log = governed();
  const { saved } = await log.check();
  await fails(log.check(saved, true, raising(3)), /have expired, but/);
  await fails(plain().expire().call('Decrypt').digest().check(undefined, true, raising(5)), /all from 3 on/);
});

test('a beginning is missing with good reason only under a logged retention, or after a check of it', async () => {
  const log = governed();
  const { saved } = await log.check();
  assert.equal((await log.copy().check(saved, true)).earlier, 'checked');
  const onlyNew = await Array.fromAsync(log.copy().evidence(saved, true));
  await verifies(checkRecords(onlyNew, { saved }));
  await isIncomplete(checkRecords(onlyNew), /Entries before 2026.* are missing/);

  const expired = await log.expire().copy().check(saved);
  assert.deepEqual([expired.incomplete, expired.earlier], [[], log.expiry]);
  await verifies(log.copy().check());
  await fails(log.copy().call('Decrypt').digest().expire().check(saved), /the last check ended at/);
  log.expiry = undefined;
  await isIncomplete(log.check(), /records no retention/);
});

test('each operation needs its approval once there are custodians, also in a check of the new entries', async () => {
  const log = governed();
  const { saved } = await log.check();
  for (const name of OPERATIONS_NEEDING_APPROVAL.keys()) {
    const alone = () => log.copy().write(name, {}, { requestParameters: { status: 'Active' } });
    const message = /^entry 7 .* has no approval/;
    await Promise.all([fails(alone().check(), message), fails(alone().check(saved, true), message)]);
  }
  await verifies(plain().write('CreateAccessKey').run(appointed).check());
  log.write('UpdateAccessKey', {}, { requestParameters: { status: 'Inactive' } });
  await verifies(log.write('ResumeAccount', {}, { requestParameters: { dryRun: true } }).check());
  await fails(plain().write('ProduceOrder').check(), /has no approval/);
  await fails(governed().write('JournalGap').write('CreateAccessKey').check(), /has no approval/);
  await isIncomplete(governed().expire().write('CreateAccessKey').check(), /actions may lack their approval/);
});

test('the check demands the approvals that the server declares', () => {
  for (const [name, { action }] of Object.entries<Declaration>(declarations))
    assert.equal(OPERATIONS_NEEDING_APPROVAL.get(name), action, name);
});

test('the rules that digests state are binding, although no action has shown them', async () => {
  const log = governed().expire();
  const { saved } = await log.check();
  const without = log.copy();
  without.rules = [];
  await fails(without.write('CreateAccessKey').check(saved, true), /states that there are no custodians/);
  log.rules.push(laterRules);
  await isIncomplete(log.copy().check(saved, true), /put the current rules in force/);
  log.run(approvalBy(['ana', 'ben'], { rules: nameOf(laterRules) }));
  await isIncomplete(log.check(saved, true), /put the current rules in force/);
});

test('a digest may state new rules before their entry follows', async () => {
  const log = new ForgedLog().call('Encrypt').digest();
  log.rules.push(rules);
  log.call('Encrypt').digest();
  await isIncomplete(log.copy().check(), /put the current rules in force/);
  await verifies(log.run(appointed).check());
});

test('a lost change of the rules fails the check until its loss is accepted, and never verifies', async () => {
  const log = governed().write('EntryLost');
  log.rules.push(laterRules);
  log.run(approvalBy(['ana', 'ben'], { rules: nameOf(laterRules) })).write('EntryLost');
  await fails(log.copy().check(), /not in force/);
  const { incomplete, saved } = await checkRecords(await Array.fromAsync(log.evidence()), {
    acceptsLoss: true,
  });
  assert.match(incomplete.join(), /it was accepted/);
  await verifies(log.copy().check(saved, true));
  await isIncomplete(log.check(saved), /it was accepted/);
});

test('former custodians cannot approve an order long after their rules were replaced', async () => {
  const log = governed().run(change);
  const { saved } = await log.check();
  log.write('OrderApproval', { approval: order }, {}, { time: '2027-01-01T00:00:00.000Z' });
  await isIncomplete(log.check(saved, true), /its notice is too late/);
});

test('a digest without its start and the state of the log is refused', async () => {
  await fails(plain().call('Decrypt').digest({ start: undefined, journal: undefined }).check(), /malformed/);
});

test('ClaimStorage needs an approval even if no account has a copy of its event', () => {
  const event = (name: string) =>
    parseEvent({
      envelope: Buffer.from(JSON.stringify({ name, account: OPERATOR_ACCOUNT })),
      body: Buffer.of(),
    });
  assert.deepEqual(['PromoteServer', 'ClaimStorage'].map(event).map(isExempt), [true, false]);
});

test('an action without its details does not count as approved', async () => {
  const log = governed().write('CreateAccessKey', {}, {}, { inBody: ['resources'] });
  log.entries = log.entries.map(({ Body, ...entry }) =>
    entry.Index === 5 ? entry : { ...entry, Body: `${Body}` },
  );
  await isIncomplete(log.check(), /its details are missing: see entry 5 \(CreateAccessKey/);
});

test('a stranger cannot sign an order under rules that the log did not put in force', async () => {
  const own: Rules = { ...rules, people: [...rules.people, person('zoe', 'custodian')] };
  const unknown = approvalBy(['zoe'], { ...ORDER, requester: 'zoe', rules: '0'.repeat(64) });
  const invented = approvalBy(['ana', 'dee', 'zoe'], { ...ORDER, rules: nameOf(own) });
  const offering: Tamper = (reply) => ({ ...reply, EarlierRules: [JSON.stringify(own)] });
  for (const approval of [unknown, invented]) {
    const check = (log: ForgedLog) => log.check(undefined, false, offering);
    await fails(check(governed().run(approval)), /names rules that were not in force/);
    await fails(check(plain().run(approval)), /names rules that were not in force/);
    await fails(check(governed().write('OrderApproval', { approval })), /never in force/);
    await isIncomplete(check(governed().expire().run(approval)), /put the current rules in force/);
    await isIncomplete(check(governed().expire().write('OrderApproval', { approval })), /ever in force/);
  }
  await fails(governed().run(change).run(order).check(), /names rules that were not in force/);
});

test('an account that is younger than the custodians gets the rules of its first day', async () => {
  const log = new ForgedLog();
  log.rules.push(rules);
  log
    .run(
      approvalBy(['ana', 'ben'], {
        action: 'accounts',
        operation: 'CreateAccount',
        input: { AccountId: ACCOUNT },
      }),
    )
    .run(change);
  const { approvals, incomplete } = await log.copy().check();
  assert.deepEqual([approvals, incomplete], [2, []]);
  await fails(log.copy().write('CreateAccessKey').check(), /has no approval/);
  await fails(log.copy().write('OrderNotice', { orderId: 'one' }).check(), /has no approval/);
  const withholding: Tamper = (reply) => ({ ...reply, EarlierRules: [] });
  await isIncomplete(log.check(undefined, false, withholding), /the text of its rules is missing/);
});

test('a disclosure needs the approval of its order, which follows a delayed notice', async () => {
  const disclosed = (log: ForgedLog, orderId = 'one') => log.write('OrderItemDisclosed', { orderId });
  await verifies(disclosed(governed().run(change)).write('OrderApproval', { approval: order }).check());
  const log = governed().run(order);
  const { saved } = await log.check();
  await verifies(disclosed(log.copy()).check(saved, true));
  await fails(disclosed(log.copy(), 'two').check(saved, true), /an order that has no approval/);
  await isIncomplete(disclosed(log.expire()).check(), /find the approval of an order/);
});

test('an approval needs valid signatures and its quorum, and serves one call of this server', async () => {
  const approval = approvalBy(['ana', 'ben']);
  const ran = (changed: object) => governed().run({ ...approval, ...changed });
  for (const [log, message] of [
    [ran({ statement: { ...approval.statement, reason: 'another' } }), /signature of ana is not valid/],
    [ran(approvalBy(['ana'])), /Too few approvals/],
    [ran(approvalBy([], { rules: 'unknown' })), /no signatures/],
    [ran({ approvers: ['zoe'] }), /other people/],
    [ran({ signatures: 7 }), /malformed/],
    [ran(approvalBy(['ana', 'ben'], { server: LOG })), /another server/],
    [ran(approvalBy(['ana', 'ben'], { ...ORDER, action: 'seal' })), /the quorum for "seal"/],
    [ran(approvalBy(['ana', 'ben'], { notAfter: '2026-01-01T00:00:00Z' })), /it expired/],
    [governed().run(order, { orderId: 'two' }), /given for other input/],
    [ran(approvalBy(['ana', 'ben', 'dee'], { ...ORDER, input: { OrderId: 'one' } })), /for another account/],
    [
      ran(approvalBy(['ana', 'ben'], { ...KEY, input: { AccountId: '222222222222' } })),
      /for another account/,
    ],
    [governed().write('CreateAccessKey', { approval }), /it was given for RotateSeal/],
    [ran({}).run(approval), /it was used before/],
    [ran({}).write('RotateSeal', { approval }, {}, { requestId: 'r5' }), /it was used before/],
    [ran({}).run({ ...approval, approvers: [] }), /differs from its earlier copy/],
    [governed().run(firstRules()), /the server had some/],
  ] as const)
    await fails(log.check(), message);
  const log = ran({});
  const { saved } = await log.check();
  await verifies(log.copy().check(saved));
  await fails(log.run(approval).check(saved, true), /it was used before/);
});

test('a statement for one account is valid only if its input names that account, whatever its text says', async () => {
  const effects = [`Content of account ${ACCOUNT} is decrypted for "Court".`];
  for (const input of [{}, { AccountId: '222222222222' }]) {
    const approval = approvalBy(['ana', 'ben', 'dee'], {
      ...ORDER,
      effects,
      input: { OrderId: 'one', ...input },
    });
    for (const event of ['ProduceOrder', 'OrderApproval', 'ReviewAction'])
      await fails(governed().write(event, { approval }).check(), /for another account/);
  }
});

test('a review needs the signature of a reviewer who took no part, under the same rules or later ones', async () => {
  const action = approvalBy(['ana', 'fay']);
  const reviewed = (log: ForgedLog, name: string, changed = {}, approval: Approval = action) => {
    const finding = { verdict: 'justified', note: 'I saw the ticket.' } as const;
    const { signatures } = signedBy({ statement: approval.statement, finding, signatures: [] }, name);
    const review = { ...signedAs([name], signatures)[0], ...finding, ...changed };
    return log.write('ReviewAction', { approval, review });
  };
  for (const log of [reviewed(reviewed(governed(), 'rae'), 'rae'), reviewed(governed().run(change), 'gus')]) {
    const { reviews, incomplete } = await log.check();
    assert.deepEqual([reviews, incomplete], [1, []]);
  }
  await isIncomplete(reviewed(governed().run(change).digest().expire(), 'zoe').check(), /check a review/);
  await fails(governed().write('ReviewAction', { review: {} }).check(), /lacks the approval that it reviews/);
  await fails(
    reviewed(governed(), 'rae', { verdict: 'unjustified' }).check(),
    /review in .* the signature of rae/,
  );
  await fails(reviewed(governed(), 'rae', { name: 'fay' }).check(), /fay is not a reviewer, or took part/);
  for (const name of ['fay', 'cho', 'gus'])
    await fails(reviewed(governed(), name).check(), /not a reviewer, or took part/);
});

test('a recorded gap or a restore is incomplete, with its own exit code and even with --quiet', async (t) => {
  const folder = await mkdtemp(join(tmpdir(), 'lockholm-replay-'));
  t.after(() => rm(folder, { recursive: true }));
  const verify = async (log: ForgedLog, ...flags: string[]) => {
    const lines = await Array.fromAsync(log.evidence(), (record) => `${JSON.stringify(record)}\n`);
    await writeFile(join(folder, 'export'), lines.join(''));
    return inThisProcess(registerAudit, ['audit', 'verify', join(folder, 'export'), ...flags], {});
  };
  const withGap = () => governed().write('JournalGap', { from: 'noon', to: 'one' });
  const quiet = await verify(withGap(), '--quiet');
  assert.deepEqual([quiet.code, quiet.stdout], [4, '']);
  assert.match(quiet.stderr, /The check is incomplete.\n.* calls from noon to one may be missing/);
  assert.doesNotMatch((await verify(withGap(), '--accept-loss')).stdout, /\bcomplete/);
  assert.equal(JSON.parse((await verify(withGap(), '--json')).stdout).outcome, 'incomplete');
  assert.equal((await verify(governed().write('AccountRestored'))).code, 4);
  assert.equal((await verify(governed().write('CreateAccessKey'), '--quiet')).code, 3);
  assert.equal((await verify(governed(), '--quiet')).code, 0);

  const log = withGap();
  const { saved } = await log.check();
  await verifies(log.copy().check(saved, true));
  await isIncomplete(log.check(saved), /recorded a gap/);
});

test('the log of another access key is refused, although it has the nonce', async () => {
  const records = await Array.fromAsync(plain().evidence());
  await fails(checkRecords(records, { accessKeyId: 'AKIAOTHER' }), /stale/);
});

test('a proxy cannot hide that the server refuses rows, and the next check asks again', async () => {
  const log = plain();
  log.call = (name, requestParameters) =>
    log.write(name, { hasRefusedRows: true }, { requestParameters }, { type: 'AwsApiCall' });
  assert.equal((await log.check()).hasRefusedRows, true);
  log.call = ForgedLog.prototype.call;
  assert.equal((await log.check()).hasRefusedRows, false);
});

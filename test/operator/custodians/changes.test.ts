/** Changes of the rules and of settings that need approval. The tests share one service, and run in order. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { after, test } from 'node:test';
import type { SignedFile } from '../../../src/audit-verifier/approvals/signed-file.ts';
import { DAY_MS } from '../../../src/base/clock.ts';
import { loadRules } from '../../../src/operator/custodians/gate.ts';
import { approveSettings } from '../../../src/operator/custodians/operations/approve-settings.ts';
import { putRules } from '../../../src/operator/custodians/operations/put-rules.ts';
import { openCustodians } from '../../../src/operator/custodians/start.ts';
import { orderTable } from '../../../src/operator/orders/records.ts';
import type { ApiProcessRows } from '../../../src/platform/database/rows-contract.ts';
import { rulesTable } from '../../../src/platform/service/custodians/rules.ts';
import type { OperatorOperation } from '../../../src/platform/service/operator/operation.ts';
import type { Domain } from '../../../src/seal-rotation/domain-keys/domain.ts';
import type { StartContext } from '../../../src/settings/start-context.ts';
import { settingRows } from '../../../src/settings/table.ts';
import {
  approvedRequest,
  draft,
  establishCustodians,
  runApproved,
  runFile,
  signedBy,
  testRules,
} from '../../support/custodians.ts';
import { startOperator } from '../../support/operator.ts';
import { deleteRow, overwriteRow } from '../../support/rows.ts';

const given: Record<string, unknown> = Object.fromEntries(settingRows.map(({ name }) => [name, null]));
const inForce = { isDev: false, rulesSerial: 0 };

/**
 * If set, a reload gives this URL once the gate has checked a request, and another withdraws it before the
 * commit.
 */
let smuggledUrl: string | undefined;
const withReloads = (operation: OperatorOperation): OperatorOperation => ({
  ...operation,
  async run(input, call) {
    const { publicUrl } = given;
    given.publicUrl = smuggledUrl ?? publicUrl;
    smuggledUrl = undefined;
    const commit: typeof call.commit = (change) => {
      given.publicUrl = publicUrl;
      return call.commit(change);
    };
    try {
      return await operation.run(input, { ...call, commit }, null);
    } finally {
      given.publicUrl = publicUrl;
    }
  },
});

const operator = await startOperator({
  more({ rows, sealedRules }): readonly OperatorOperation[] {
    const parts = {
      rows,
      sealedRules,
      get isDev() {
        return inForce.isDev;
      },
      givenSettings: () => custodians.givenSettings(),
      adoptRules: () => custodians.adoptRules(),
    };
    return [withReloads(putRules(parts)), withReloads(approveSettings(parts))];
  },
});
after(() => operator.stop());
const { data, rows, clock } = operator;

let applied: Record<string, unknown> = {};
const live = { given, override: (values: typeof applied) => (applied = values) };
const custodians = await openCustodians(
  { live, log: { warn: () => undefined } } as unknown as StartContext,
  rows as ApiProcessRows,
  { inForce, sealRules: async (serial: number) => (inForce.rulesSerial = serial) } as unknown as Domain,
  operator.events,
  undefined,
);

function reload(publicUrl: string | null): Promise<void> {
  given.publicUrl = publicUrl;
  return custodians.recordHeldBack();
}
const draftRules = (First: boolean, change: object = {}) =>
  draft(data, 'PutRules', { Rules: JSON.stringify({ ...testRules, ...change }), First });
const findingOn = ({ statement }: SignedFile): SignedFile => ({
  statement,
  finding: { verdict: 'justified', note: 'I saw the ticket.' },
  signatures: [],
});

test('custodians cannot be appointed in a folder created with --dev', async (t) => {
  t.mock.property(inForce, 'isDev', true);
  await assert.rejects(draftRules(true), /created with --dev/);
});

test('without custodians, there is nothing to change, approve or review', async () => {
  await assert.rejects(draftRules(false), /has no custodians. Use: lockholm custodians set/);
  await assert.rejects(draft(data, 'AcknowledgeClock', {}), /takes no approvals/);
  await assert.rejects(operator.call('ApproveSettings'), /takes no approvals/);
  await assert.rejects(
    runFile(data, signedBy(findingOn(await draftRules(true)), 'rae')),
    /takes no approvals/,
  );
});

test('the first rules do not approve a setting that was given only while they were stored', async () => {
  smuggledUrl = 'https://smuggled.example';
  await assert.rejects(establishCustodians(data), /what the approvers read/);
  await establishCustodians(data);
  assert.equal(applied.publicUrl, null);
});

test('a request that would change nothing is refused', async () => {
  await assert.rejects(draftRules(false), /in force already/);
  await assert.rejects(draft(data, 'ApproveSettings', {}), /No setting awaits approval/);
});

test('only a person in the rules can request', () =>
  assert.rejects(draft(data, 'AcknowledgeClock', {}, 'zed'), /zed is not in the rules/));

test('a reload is logged as refused only if a setting is held back', async () => {
  const refusals = async () =>
    (await operator.journalled()).filter((entry) => entry.includes('SettingsRefused'));
  await reload(null);
  assert.deepEqual(await refusals(), []);
  await reload('https://a.example');
  assert.deepEqual(custodians.heldBack(), ['public-url']);
  assert.equal((await refusals()).length, 1);
});

test('a request for settings is void once they were replaced, even if they come back', async () => {
  const request = await approvedRequest(data, 'ApproveSettings', {});
  await reload('https://b.example');
  await reload('https://a.example');
  await assert.rejects(runFile(data, request), /what the approvers read/);
});

test('an approval does not apply to a setting that was given only while it ran', async () => {
  smuggledUrl = 'https://smuggled.example';
  await assert.rejects(runApproved(data, 'ApproveSettings', {}), /what the approvers read/);
  assert.equal(applied.publicUrl, null);
});

test('a request for settings outlasts a reload of the same settings', async () => {
  const request = await approvedRequest(data, 'ApproveSettings', {});
  await reload('https://a.example');
  await runFile(data, request);
  assert.equal(applied.publicUrl, 'https://a.example');
  assert.deepEqual(custodians.heldBack(), []);
});

test('the retention is approved and shown under its name in the configuration file', async (t) => {
  assert.ok('audit-retention-days' in custodians.givenSettings());
  t.mock.property(given, 'auditRetentionDays', 1);
  await custodians.adoptRules();
  assert.deepEqual([applied.auditRetentionDays, custodians.heldBack()], [null, ['audit-retention-days']]);
  assert.match(JSON.stringify(await draft(data, 'ApproveSettings', {})), /audit-retention-days is 1/);
});

test('a setting that the stored rules lack is approved only at its default', async (t) => {
  const stored = (await loadRules(custodians)) ?? assert.fail();
  const { 'backup-days': _, ...settings } = stored.value.settings ?? {};
  await overwriteRow(rows, rulesTable.name, stored.id, { ...stored.value, settings });
  t.after(() => overwriteRow(rows, rulesTable.name, stored.id, stored.value));
  t.mock.property(given, 'backupDays', 0);
  await custodians.adoptRules();
  assert.deepEqual([applied.backupDays, custodians.heldBack()], [7, ['backup-days']]);
});

test('a request from before a restore is refused', async () => {
  const { statement } = await draftRules(false, { maxNoticeDelayDays: 1 });
  const earlier = { statement: { ...statement, log: randomUUID() }, signatures: [] };
  await assert.rejects(runFile(data, signedBy(earlier, 'ana', 'ben', 'dee')), /restored since this request/);
});

test('a review needs a finding with exactly one signature', async () => {
  const request = await draftRules(false, { maxNoticeDelayDays: 30 });
  await runFile(data, signedBy(request, 'ana', 'ben', 'dee'));
  const Finding = JSON.stringify(signedBy(request, 'rae'));
  await assert.rejects(operator.call('ReviewAction', { Finding }), /a request, not a finding/);
  for (const names of [[], ['rae', 'cho']])
    await assert.rejects(runFile(data, signedBy(findingOn(request), ...names)), /signature of one reviewer/);
});

test('the rules cannot promise earlier notice than a pending order will give', async (t) => {
  await overwriteRow(rows, orderTable.name, 'pending', {
    approved: clock.time,
    noticeDue: clock.time + 20 * DAY_MS,
  });
  t.after(() => deleteRow(rows, orderTable.name, 'pending'));
  await draftRules(false, { maxNoticeDelayDays: 20 });
  await assert.rejects(draftRules(false, { maxNoticeDelayDays: 19 }), /must allow such a delay/);
});

test('rules that were replaced by earlier ones, or removed, are refused', async () => {
  const { value } = (await loadRules(custodians)) ?? assert.fail();
  for (const stored of [{ value: { ...value, serial: value.serial - 1 } }, undefined]) {
    const edited = { getTogether: async () => [stored] } as unknown as ApiProcessRows;
    await assert.rejects(loadRules({ ...custodians, rows: edited }), { code: 'stale' });
  }
});

/** The tests follow one order from its approval to its delayed notice, so they depend on each other. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { DAY_MS } from '../../../src/base/clock.ts';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { describeOrder } from '../../../src/cli/commands/orders/show.ts';
import {
  approvedRequest,
  establishCustodians,
  runApproved,
  runFile,
  signedBy,
  testRules,
} from '../../support/custodians.ts';
import { waitFor } from '../../support/polling.ts';
import { requirePrograms } from '../../support/programs.ts';
import { openStage, underKey } from './stage.ts';

await requirePrograms('age', 'tar');

const stage = await openStage();
after(stage.close);
const { data, s3, call } = stage;
await establishCustodians(data, { maxNoticeDelayDays: 30 });
const KeyId = await stage.newKey();
await s3('PUT', '/mail');
for (const body of ['wanted', 'other']) await s3('PUT', `/mail/${body}`, { body, headers: underKey(KeyId) });

/** Signatures stay valid while the server's clock is two such steps ahead. */
const STEP_MS = 120_000;
const began = Date.now();
const dateIn = (ms: number): string => new Date(began + ms).toISOString();
const ask = (Who: string, Subject: string) => call('lockholm:AskCustody', { Who, Subject });
const COURT = 'Example Court (by legal order)';

/** Reads every page, because a page ends after a fixed time even if it is empty. */
async function changesInTrail(NextToken?: string): Promise<unknown[]> {
  const LookupAttributes = [{ AttributeKey: 'ReadOnly', AttributeValue: 'false' }];
  const page = await call('cloudtrail:LookupEvents', { LookupAttributes, NextToken });
  return [...page.Events, ...(page.NextToken ? await changesInTrail(page.NextToken) : [])];
}

/** Returns everything that the tenant can read, without the traces of its own reading. */
async function tenantView() {
  const report = JSON.parse((await call('lockholm:ReportCustody')).Report);
  const trail = await changesInTrail();
  return {
    report: JSON.stringify(
      report,
      (name, value) => (['validAt', 'cost', 'endpoint'].includes(name) ? null : value),
      1,
    ),
    trail,
    log: (await stage.log()).filter(({ Name }) => !/^(?:List|Get|Report|Lookup)/.test(Name)),
    usage: await call('kms:GetKeyLastUsage', { KeyId }),
    orders: await call('lockholm:ListOrders'),
    actions: await call('lockholm:ListOperatorActions'),
  };
}

let before: Awaited<ReturnType<typeof tenantView>>;
let order: { OrderId: string };
const delay = (ms: number) => ({ ...order, NoticeDate: dateIn(ms) });

test('an order with a delay is produced and reviewed, and only an approval extends the delay', async () => {
  // A restart evicts cached keys, which the report mentions.
  await stage.restart();
  before = await tenantView();
  order = await stage.open(['s3://mail/wanted'], { NoticeDate: dateIn(STEP_MS) });
  const request = await approvedRequest(data, 'ProduceOrder', order);
  await runFile(data, request);
  assert.deepEqual((await stage.unpack(order.OrderId)).summary, ['wanted: wanted']);
  await runFile(
    data,
    signedBy({ ...request, signatures: [], finding: { verdict: 'justified', note: 'fine' } }, 'rae'),
  );
  await assert.rejects(callOperator(data, 'DelayOrderNotice', delay(2 * STEP_MS)), /cannot do this alone/);
  await assert.rejects(runApproved(data, 'DelayOrderNotice', delay(31 * DAY_MS)), /30 days in all/);
  await runApproved(data, 'DelayOrderNotice', delay(2 * STEP_MS));
});

test('the rules cannot deny the possibility of a delay that is pending', async () => {
  const closed = { maxNoticeDelayDays: 30, actions: { ...testRules.actions, disclose: undefined } };
  for (const rules of [testRules, { ...testRules, ...closed }])
    await assert.rejects(
      approvedRequest(data, 'PutRules', { Rules: JSON.stringify(rules), First: false }),
      /the rules must allow such a delay/,
    );
});

test('no view of the tenant changes, even after a restart beyond the first date', async () => {
  assert.deepEqual(await tenantView(), before);
  const { AdminEndpoint } = await callOperator(data, 'GetStatus', {});
  const metrics = await (await fetch(`${AdminEndpoint}/metrics`)).text();
  assert.deepEqual([...new Set(metrics.match(/\w*Order\w*/g))], ['ListOrders']);
  await stage.restart(STEP_MS);
  assert.deepEqual(await tenantView(), before);
  assert.match(before.report, /30 days/);
  assert.doesNotMatch(JSON.stringify(await callOperator(data, 'ReportCustody', {})), /Example Court/);
  assert.equal((await describeOrder(data, order.OrderId)).Noticed, undefined);
});

test('on the date, the tenant gets the terms, the approvals with their review, and each read', async () => {
  await stage.restart(2 * STEP_MS);
  await waitFor(
    'the event OrderItemDisclosed',
    async () => (await stage.log({ Name: 'OrderItemDisclosed' })).length > 0,
  );
  const { log, orders, actions } = await tenantView();
  const added = log.slice(before.log.length);
  assert.deepEqual(
    added.map(({ Name }) => Name),
    ['OrderNotice', 'OrderApproval', 'OrderApproval', 'OrderItemDisclosed'],
  );
  assert.match(added[1]?.Record ?? '', /SSH SIGNATURE.*justified/);
  assert.deepEqual(added[3]?.Resources, ['arn:aws:s3:::mail/wanted', KeyId]);
  assert.equal(orders.Orders[0].Authority, 'Example Court');
  assert.equal(actions.Actions.length, before.actions.Actions.length + 2);
  await assert.rejects(runApproved(data, 'DelayOrderNotice', delay(DAY_MS)), /already has notice/);
});

test('the custody report then knows what the authority has, also after a change of key', async () => {
  assert.doesNotMatch(
    (await call('lockholm:ReportCustody', { Subject: 's3://mail/other' })).Report,
    /by legal order/,
  );
  const headers = { 'x-amz-copy-source': '/mail/wanted', ...underKey(await stage.newKey()) };
  for (const name of ['wanted', 'copy']) await s3('PUT', `/mail/${name}`, { headers });
  for (const [who, subject, level, next] of [
    [COURT, 's3://mail/wanted', 'until-revoked', /cannot be undone/],
    ['US government', 's3://mail', 'permanently', /HSMs on a second machine/],
  ] as const) {
    const answer = await ask(who, subject);
    assert.equal(answer.Level, level);
    assert.match(`${answer.Because} ${answer.Noticed}`, /content that was disclosed under order/);
    assert.match(answer.Next, next);
    assert.match(answer.Notes.join(), /Legal orders that were approved: \w+ by Example Court/);
  }
  for (const subject of ['s3://mail/copy', KeyId])
    assert.equal((await ask(COURT, subject)).Level, 'not-known');
});

test('the source of a disclosed copy is in doubt, even after the copy is deleted', async () => {
  for (const path of ['/source', '/source/a', '/copies']) await s3('PUT', path);
  await s3('PUT', '/copies/a', { headers: { 'x-amz-copy-source': '/source/a' } });
  await stage.produce(await stage.open(['s3://copies']));
  await s3('DELETE', '/copies/a');
  assert.equal((await ask(COURT, 's3://source')).Level, 'not-known');
});

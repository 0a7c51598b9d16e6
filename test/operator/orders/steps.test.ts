/** Each step of a legal order, and what stops it. */
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { test } from 'node:test';
import { beginNewLog } from '../../../src/audit-tree/identity.ts';
import type { Rules } from '../../../src/audit-verifier/approvals/rules.ts';
import { MIB } from '../../../src/base/lru-cache.ts';
import { archivesInFolder } from '../../../src/operator/orders/archive-store.ts';
import { checkPendingDelays } from '../../../src/operator/orders/checks.ts';
import { dataKeysOf } from '../../../src/operator/orders/read-item.ts';
import { itemRowId, itemTable } from '../../../src/operator/orders/records.ts';
import { ItemDamaged } from '../../../src/platform/service/disclosure.ts';
import { keyArn, temporaryFolder } from '../../platform/audit/sample.ts';
import { newCall } from '../../support/calls.ts';
import { createVolatileFolder } from '../../support/power-cut.ts';
import { deleteRow } from '../../support/rows.ts';
import { arnOf, NOW, openDesk, RULES, rows, setRules } from './desk.ts';

const DELAYED = { NoticeDate: '2027-01-10' };
const REASON = { Reason: 'It was withdrawn.' };
const CIPHERTEXT = { KeyId: keyArn(), CiphertextBlob: 'AAAA', EncryptionAlgorithm: 'RSAES_OAEP_SHA_256' };

for (const [what, input, refusal] of [
  ['an unknown account', { AccountId: '444455556666' }, /no account 444455556666/],
  ['a recipient that is no public key', { Recipient: 'court' }, /recipient must be the public key/],
  ['an empty scope', { Scope: [] }, /Name what the order covers/],
  ['a scope too long to approve', { Scope: [arnOf(`note/${'a'.repeat(4096)}`)] }, /longer than 4096 bytes/],
  ['a bucket that the account lacks', { Scope: ['s3://other'] }, /has no s3:\/\/other\//],
  ['a ciphertext under an alias', { Ciphertexts: [{ ...CIPHERTEXT, KeyId: 'alias/a' }] }, /1 is malformed/],
  ['a date in words', { NoticeDate: 'next week' }, /Give the date of notice in UTC/],
  ['a date in the past', { NoticeDate: '2026-12-31' }, /must be after 2027-01-01/],
  ['a longer delay than the rules allow', { NoticeDate: '2027-02-01' }, /delayed by 30 days in all/],
] as const)
  test(`an order with ${what} is not opened`, async () => {
    await assert.rejects((await openDesk()).open(input), refusal);
  });

test('once the rules end disclosure, no order is opened or approved', async () => {
  const { open } = await openDesk();
  const order = await open();
  await setRules({ ...RULES, actions: {} });
  await assert.rejects(open(), /discloses nothing/);
  await assert.rejects(order.call('ProduceOrder'), /discloses nothing/);
});

test('each state of an order refuses the calls that belong to another', async () => {
  const { open, call } = await openDesk();
  await assert.rejects(call('DescribeOrder', { OrderId: 'none' }), { code: 'NotFoundException' });
  const order = await open();
  await assert.rejects(order.call('ListOrderItems'), /only after its approval/);
  await assert.rejects(order.call('DelayOrderNotice', DELAYED), /is not approved/);
  await order.call('ProduceOrder');
  await assert.rejects(order.call('ProduceOrder'), /already approved/);
  await assert.rejects(order.call('DelayOrderNotice', DELAYED), /already has notice/);
  for (const name of ['ReadOrderArchive', 'DiscardOrderArchive'])
    await assert.rejects(order.call(name, { Offset: 0 }), /is approved, and has no archive/);
  await order.run('produce-order');
  await assert.rejects(order.call('RejectOrder', REASON), /already produced/);
  await order.call('DiscardOrderArchive');
  await assert.rejects(order.call('ReadOrderArchive', { Offset: 0 }), /was discarded/);
});

test('a delay cannot outgrow the rules, nor the rules shrink below a delay', async () => {
  const order = await (await openDesk()).approve(DELAYED);
  await assert.rejects(order.call('DelayOrderNotice', { NoticeDate: '2027-02-01' }), /30 days in all/);
  await checkPendingDelays(rows, RULES as Rules);
  for (const change of [{ maxNoticeDelayDays: 8 }, { actions: {} }])
    await assert.rejects(
      checkPendingDelays(rows, { ...RULES, ...change } as Rules),
      /must allow such a delay/,
    );
});

test('nothing is published before notice is due, and everything only once', async () => {
  const { approve, events } = await openDesk();
  const order = await approve(DELAYED);
  await order.run('produce-order');
  await order.run('notice-order');
  assert.deepEqual(events.splice(0), ['OrderItemDisclosed', 'OrderProduced']);
  for (const _ of [1, 2]) await order.run('notice-order', Date.parse(DELAYED.NoticeDate));
  assert.deepEqual(events, ['OrderNotice', 'OrderApproval', 'OrderItemDisclosed']);
});

test('the list of an order is cleared only if it was rejected before approval', async (t) => {
  const { open, approve } = await openDesk();
  const orders = [await open(), await approve(), await open()];
  for (const order of orders.slice(1)) await order.call('RejectOrder', REASON);
  t.mock.method(rows, 'commit').mock.mockImplementationOnce(() => assert.fail('one commit is enough'), 1);
  for (const order of orders) await order.run('clear-order');
  assert.deepEqual(await Array.fromAsync(orders, async ({ items }) => (await items()).length), [1, 1, 0]);
});

test('a repeated job keeps the archive of a produced order, and removes that of a rejected one', async () => {
  const order = await (await openDesk()).approve();
  for (const _ of [1, 2]) await order.run('produce-order');
  assert.equal(await order.hasArchive(), true);
  await order.overwrite({ state: 'rejected' });
  await order.run('produce-order');
  assert.equal(await order.hasArchive(), false);
});

test('after a restore an approved order is abandoned, and its items count as read', async () => {
  const order = await (await openDesk()).approve();
  await rows.commit(await beginNewLog(rows));
  await order.run('produce-order');
  assert.deepEqual([(await order.read()).state, await order.hasArchive()], ['rejected', false]);
  assert.deepEqual((await order.items())[0]?.read, { time: NOW, keys: [], assumed: true });
});

test('a list that has changed since the approval is not produced', async () => {
  const { approve, parts } = await openDesk();
  const order = await approve();
  await deleteRow(rows, itemTable.name, itemRowId(order.id, 1));
  await assert.rejects(order.run('produce-order'), /not the one that was approved/);
  assert.match(parts.progress.get(order.id)?.failure ?? '', /not the one that was approved/);
});

test('nothing is read for an archive that cannot fit', async () => {
  const { approve, note, events } = await openDesk();
  note.size = Number.MAX_SAFE_INTEGER;
  await assert.rejects((await approve(DELAYED)).run('produce-order'), /the archive needs at least/);
  assert.deepEqual(events, []);
});

test('an outage during a read fails the job, which can then run again', async (t) => {
  const { approve, note } = await openDesk();
  const order = await approve();
  t.mock.method(note, 'read', () => assert.fail('outage'), { times: 1 });
  await assert.rejects(order.run('produce-order'), /outage/);
  await order.run('produce-order');
  assert.equal((await order.read()).archive?.content, 1);
});

test('an attempt that another has overtaken does not complete the order', async () => {
  const { approve, note } = await openDesk();
  const order = await approve();
  note.read = async function* () {
    await order.overwrite({ attempt: 2 });
    yield Buffer.from('text');
  };
  await assert.rejects(order.run('produce-order'), /a later attempt has begun/);
});

test('a rejection stops a large item after the current MiB, and leaves no archive', async () => {
  const { approve, note } = await openDesk();
  note.size = 2 * MIB;
  const order = await approve();
  let read = 0;
  note.read = async function* () {
    await order.call('RejectOrder', REASON);
    while (read < note.size) {
      read += MIB / 2;
      yield Buffer.alloc(MIB / 2);
    }
  };
  await assert.rejects(order.run('produce-order'), /no longer approved/);
  assert.deepEqual([read, await order.hasArchive()], [MIB, false]);
});

test('an item that was approved as withheld is not read, although its key has come back', async (t) => {
  const { approve, note, parts } = await openDesk();
  note.protection = { by: 'kms', keyArn: keyArn(), materialId: '' };
  t.mock.method(parts.keys, 'obstacle', async () => ({ kind: 'refused', reason: 'Disabled.' }), { times: 1 });
  const order = await approve({ Scope: [arnOf('note/a'), arnOf('secret/a')], Ciphertexts: [CIPHERTEXT] });
  await order.run('produce-order');
  assert.partialDeepStrictEqual((await order.read()).archive, { content: 1, statements: 2, bytes: 5 });
});

test('an item that was damaged or deleted after the approval yields a statement', async () => {
  const { approve, note } = await openDesk();
  const damaged = await approve();
  const deleted = await approve();
  note.read = async function* () {
    yield Buffer.from('t');
    throw new ItemDamaged();
  };
  await damaged.run('produce-order');
  assert.match((await damaged.items())[0]?.failed?.reason ?? '', /Only the first 1 bytes/);
  note.exists = false;
  await deleted.run('produce-order');
  assert.match((await deleted.items())[0]?.failed?.reason ?? '', /deleted or replaced/);
});

test('a service cannot create data keys in the name of an order', async () => {
  const generating = dataKeysOf(() => assert.fail()).generate(newCall(), keyArn(), { 'aws:s3:arn': 'arn' });
  await assert.rejects(generating, /an order can only decrypt/);
});

const NAME = { order: 'order', attempt: 1 };

test('a saved archive survives a power cut', async (t) => {
  const { folder, cutPower } = await createVolatileFolder(t);
  const archives = archivesInFolder(folder);
  await archives.requireSpace(NAME, 4);
  await archives.save(NAME, ReadableStream.from([Buffer.from('text')]));
  assert.equal(String(await archivesInFolder(cutPower()).read(NAME, 0)), 'text');
});

test('an archive stops when something else fills the disk', async (t) => {
  const archives = archivesInFolder(await temporaryFolder(t));
  await archives.requireSpace(NAME, 4);
  const { mock } = t.mock.method(fs, 'statfsSync', () => ({ bavail: 128, bsize: MIB }));
  syncBuiltinESMExports();
  t.after(() => {
    mock.restore();
    syncBuiltinESMExports();
  });
  await assert.rejects(archives.save(NAME, ReadableStream.from([Buffer.from('text')])), /1 MiB more/);
});

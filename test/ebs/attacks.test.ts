/** Orders of events that a running server cannot be made to show. */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { Captures } from '../../src/backup/volumes/captures.ts';
import { FIRST_ACCOUNT } from '../../src/base/ids.ts';
import type { Ec2 } from '../../src/ebs/dependencies.ts';
import { completeSnapshot, putSnapshotBlock } from '../../src/ebs/direct/operations/index.ts';
import { Attachments } from '../../src/ebs/lifecycle/attachments.ts';
import { scheduleFor, Undo } from '../../src/ebs/lifecycle/cleanup.ts';
import { settleRestoredDisks } from '../../src/ebs/lifecycle/disks.ts';
import { volumeJobs } from '../../src/ebs/lifecycle/jobs.ts';
import { newImage } from '../../src/ebs/lifecycle/new-image.ts';
import {
  type Attachment,
  type SnapshotRecord,
  slotTable,
  snapshotTable,
  type VolumeRecord,
  volumeTable,
} from '../../src/ebs/model/rows.ts';
import { rowId } from '../../src/ebs/resources.ts';
import { VolumeError } from '../../src/keys/volume-host/errors.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import type { Rows } from '../../src/platform/database/rows-contract.ts';
import { joinChanges, settingTable } from '../../src/platform/database/table.ts';
import { ClockGuard } from '../../src/platform/jobs/clock-guard.ts';
import { jobTable } from '../../src/platform/jobs/job-record.ts';
import { JobRunner } from '../../src/platform/jobs/job-runner.ts';
import type { OperationDeclaration } from '../../src/platform/service/operation.ts';
import { setUp } from '../backup/fixture.ts';
import { HmacAuthenticator } from '../platform/database/hmac-authenticator.ts';
import { newCall, silentLog, soleTerm, US_EAST } from '../support/calls.ts';
import { blockOf, putInput } from '../support/ebs.ts';
import { damageRow } from '../support/rows.ts';

const clock = { now: () => 1 };
const attachment: Attachment = {
  id: 'attach-1',
  instanceId: 'i-1',
  device: '/dev/sdf',
  time: 0,
  state: 'attached',
  salt: '',
  grants: [],
  slot: '',
  keyHolders: ['ana'],
};
const backup = { isSuspendedByOperator: () => false };
const ledger = { heldOfShare: async () => undefined };

async function withVolumes(t: TestContext, count: number, members: Partial<VolumeRecord> = {}) {
  const rows = await openRows((await setUp(t)).store, {
    authenticate: async (all) => all.map(() => Buffer.alloc(33)),
    verify: async (all) => all.map(() => true),
  });
  const common = { account: '000000000000', region: 'us-east-1', state: 'ready', ...members };
  const volumes = Array.from(
    { length: count },
    (_, i) => ({ ...common, id: `vol-0000000${i}` }) as VolumeRecord,
  );
  for (const volume of volumes) await rows.commit(volumeTable.insert(rowId(volume, volume.id), volume));
  return { rows, volumes };
}

test('a late export of a detached volume is ended, even on a host that has forgotten the detach', async (t) => {
  const { rows, volumes } = await withVolumes(t, 1);
  const sent: string[] = [];
  // The check before the export passed when the volume was still attached.
  const call = async (name: string) => sent.push(name);
  const volumeHost = { call, callIf: (_: unknown, name: string) => call(name) };
  const attachments = new Attachments({ rows, ledger, backup, volumeHost } as unknown as Ec2);
  await assert.rejects(attachments.serve(volumes[0] ?? assert.fail(), attachment, Buffer.alloc(64)), {
    code: 'state',
  });
  assert.deepEqual(sent, ['attach', 'detach']);
});

/** Returns a volume host that records the names of its messages, and answers each with `reply`. */
function recordingHost(reply: object = {}) {
  const sent: string[] = [];
  const call = async (name: string) => sent.push(name) && reply;
  const callIf = async (isDue: () => Promise<boolean>, name: string) =>
    (await isDue()) ? call(name) : undefined;
  return { sent, call, callIf };
}

function attachmentsOn(rows: Rows) {
  const volumeHost = recordingHost();
  return { volumeHost, attachments: new Attachments({ rows, ledger, backup, volumeHost } as unknown as Ec2) };
}

test('a former leader exports nothing, and no node exports what was detached', async (t) => {
  const { rows, volumes } = await withVolumes(t, 1, { attachment });
  const [volume = assert.fail()] = volumes;
  const { attachments, volumeHost } = attachmentsOn(rows);
  const ended = { ...soleTerm, confirm: () => Promise.reject(new Error('deposed')) };
  await assert.rejects(attachments.serve(volume, attachment, Buffer.alloc(64), ended), /deposed/);
  await assert.rejects(
    attachments.serve(volume, { ...attachment, id: 'attach-0' }, Buffer.alloc(64)),
    /the attachment has ended/,
  );
  assert.deepEqual(volumeHost.sent, ['detach']);
});

test('a volume that was damaged during a restore is not exported, and is settled after its repair', async (t) => {
  const { store } = await setUp(t);
  const rows = await openRows(store, new HmacAuthenticator());
  const name = { account: FIRST_ACCOUNT, region: US_EAST, id: 'vol-00000000' };
  const volume = { ...name, state: 'ready', attachment: { ...attachment, slot: 'slot' } } as VolumeRecord;
  const id = rowId(name, name.id);
  await rows.commit(volumeTable.insert(id, volume));
  const intact = (await store.get(volumeTable.name, id)) ?? assert.fail();
  await damageRow({ store, rows }, volumeTable.name, id);
  await rows.commit(joinChanges(await Array.fromAsync(settleRestoredDisks(rows, async () => false, 1))));
  await store.commit({ repairs: [{ table: intact.table, id, foundMac: intact.mac, row: intact }] });
  const { attachments, volumeHost } = attachmentsOn(rows);
  await assert.rejects(attachments.serve(volume, attachment, Buffer.alloc(64)), /the attachment has ended/);
  await attachments.settle(name);
  assert.equal((await rows.get(volumeTable, id))?.value.attachment, undefined);
  assert(!volumeHost.sent.includes('attach'));
  assert.equal(await rows.count(settingTable, ''), 0);
  const jobs = await rows.scan(jobTable, '', { limit: 9 });
  assert.deepEqual(jobs.map(({ value }) => value.kind).sort(), ['check-image', 'settle-volume']);
});

test('a late export does not give a restarted host a key that was revoked meanwhile', async (t) => {
  const { rows, volumes } = await withVolumes(t, 1, { attachment: { ...attachment, revoked: [0] } });
  const volumeHost = recordingHost();
  const attachments = new Attachments({ rows, ledger, backup, volumeHost } as unknown as Ec2);
  await assert.rejects(
    attachments.serve(volumes[0] ?? assert.fail(), attachment, Buffer.alloc(64)),
    /revoked/,
  );
  assert.deepEqual(volumeHost.sent, []);
});

test('the leader does not end an attachment that another node has just made', async (t) => {
  const { rows } = await withVolumes(t, 0);
  const volumeHost = recordingHost({ attachments: [{ attachment: attachment.id }] });
  const volume = {
    attachment,
    dataKey: { keyArn: `arn:aws:kms:us-east-1:${FIRST_ACCOUNT}:key/${crypto.randomUUID()}` },
  } as VolumeRecord;
  const peers = {
    catchUp: () => rows.commit(volumeTable.upsert('new', undefined, volume)).catch(() => undefined),
  };
  const attachments = new Attachments({ rows, ledger, backup, volumeHost, peers } as unknown as Ec2);
  t.after(attachments.lead(soleTerm));
  await attachments.reconcile();
  assert.deepEqual(new Set(volumeHost.sent), new Set(['status']));
});

test('two nodes cannot both take the last attachment of an account', async (t) => {
  const { rows } = await withVolumes(t, 0);
  const reserve = () => new Attachments({ rows } as unknown as Ec2).reserve('000000000000');
  const take = (slot: string) => slotTable.insert(slot, { volumeId: '' });
  await rows.commit(joinChanges(Array.from({ length: 127 }, (_, index) => take(`000000000000/${index}`))));
  const first = await reserve();
  const second = await reserve();
  await rows.commit(take(first.slot));
  await assert.rejects(rows.commit(take(second.slot)), { code: 'conflict' });
  await assert.rejects(reserve(), { code: 'AttachmentLimitExceeded' });
});

test('long copies take only one place in the job runner', async (t) => {
  const { rows, volumes } = await withVolumes(t, 4, { copy: { grants: [], next: 0 } });
  for (const volume of volumes) await rows.commit(scheduleFor('copy-image', volume, 0));
  const host = Promise.withResolvers();
  const ec2 = { rows, clock, volumeHost: { call: () => host.promise } } as unknown as Ec2;
  const handlers = volumeJobs(ec2);
  const guard = new ClockGuard({ rows, lastTime: () => 0 });
  const runner = new JobRunner({
    rows,
    clock,
    guard,
    handlers,
    owner: 'a',
    log() {},
  });
  await runner.poll();
  const { running } = runner.status();
  host.resolve({ frozen: true });
  await runner.stop();
  assert.equal(running, 1);
});

test('a backup waits once for a volume host that is down, not once for each volume', async (t) => {
  const { rows, volumes } = await withVolumes(t, 3);
  const call = t.mock.fn(() => Promise.reject(new VolumeError('unavailable', 'down')));
  const { data } = (await setUp(t)).source;
  const host = { call, machine: undefined, state: 'connected' } as const;
  const parts = { rows, clock, data, host, log: silentLog, signal: t.signal, mayRemove: async () => true };
  const { failed } = await new Captures(parts).take(true);
  assert.deepEqual([failed, call.mock.callCount()], [volumes.map(({ id }) => id), 1]);
});

/**
 * Returns an unencrypted snapshot, and a way to run operations on it with a volume host that does
 * `onMessage`.
 */
async function withSnapshot(t: TestContext, state: SnapshotRecord['state']) {
  const { rows } = await withVolumes(t, 0);
  const value: SnapshotRecord = {
    account: FIRST_ACCOUNT,
    region: US_EAST,
    id: 'snap-00000000',
    pool: 'pool',
    volumeId: 'vol-ffffffff',
    description: '',
    created: 0,
    size: 1,
    state,
    tags: [],
    earlier: [],
    sharedWith: [],
  };
  await rows.commit(snapshotTable.insert(rowId(value, value.id), value));
  const found = (await rows.get(snapshotTable, rowId(value, value.id))) ?? assert.fail();
  const call = newCall({ commit: (change) => rows.commit(change) });
  const depsOf = (onMessage: () => Promise<unknown> = async () => undefined) =>
    ({ rows, clock, ledger, volumeHost: { call: onMessage, callIf: onMessage } }) as unknown as Ec2;
  const run = async (row: OperationDeclaration<Ec2>, input: object, onMessage?: () => Promise<unknown>) =>
    row.bind(depsOf(onMessage), '').run(input, call, () => found);
  return { rows, found, call, depsOf, run, block: putInput(value.id, 0, blockOf('late')) };
}

test('an upload does not complete with a block that was written after its blocks were checked', async (t) => {
  const { run, block } = await withSnapshot(t, 'pending');
  const beforeFreeze = () => run(putSnapshotBlock, block);
  await assert.rejects(run(completeSnapshot, { ChangedBlocksCount: 0 }, beforeFreeze), /blocks written is 1/);
});

test('an upload does not complete until a write with an unknown outcome has been repeated', async (t) => {
  const { run, block } = await withSnapshot(t, 'pending');
  await assert.rejects(
    run(putSnapshotBlock, block, () => Promise.reject(new VolumeError('unavailable', ''))),
    { code: 'unavailable' },
  );
  await assert.rejects(run(completeSnapshot, { ChangedBlocksCount: 0 }), /block 0 has not succeeded/);
  await run(putSnapshotBlock, block);
  await run(completeSnapshot, { ChangedBlocksCount: 1 });
});

test('a call that copies a snapshot runs again if the snapshot is unshared or deleted meanwhile', async (t) => {
  const { rows, found, call, depsOf } = await withSnapshot(t, 'ready');
  const request = { id: 'vol-00000000', size: 1, tags: [], keyArn: undefined, source: found };
  const create = (ec2: Ec2) => newImage(ec2, call, new Undo(ec2, call), request);
  const { change } = await create(depsOf());
  await rows.commit(snapshotTable.update(found, { ...found.value, sharedWith: [] }));
  await assert.rejects(rows.commit(change), { code: 'conflict' });
  const removed = depsOf(() => Promise.reject(new VolumeError('not-found', '')));
  await assert.rejects(create(removed), { code: 'conflict' });
});

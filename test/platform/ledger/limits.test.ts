/** The decisions of the ledger, on a store of its own and a disk that the tests describe. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import type { AtLimit } from '../../../src/base/aws/call.ts';
import { asParty, currentParty } from '../../../src/base/scheduling/party.ts';
import { exchangeUsage, writerOf } from '../../../src/ebs/model/disk-usage.ts';
import { BLOCK_SIZE } from '../../../src/keys/volume-host/layout.ts';
import { openLocalVolumes } from '../../../src/keys/volume-host/local.ts';
import { realDisk } from '../../../src/keys/volume-host/store/disk.ts';
import { Ledger } from '../../../src/platform/api/ledger.ts';
import { RowSpace } from '../../../src/platform/database/row-space.ts';
import { openRows } from '../../../src/platform/database/rows.ts';
import { defineTable, untypedTable } from '../../../src/platform/database/table.ts';
import { NbdClient, TRIM, WRITE_ZEROES } from '../../support/nbd-client.ts';
import { overwriteRow } from '../../support/rows.ts';
import { attachImage } from '../../support/volume-host.ts';
import { HmacAuthenticator } from '../database/hmac-authenticator.ts';
import { temporaryStore } from '../database/temporary.ts';

const MIB = 1024 * 1024;
const A = '111122223333';
const B = '444455556666';
/** The part of the reserve of a 1 GiB disk that rows cannot take. */
const FLOOR = 48 * MIB;

interface Thing {
  readonly contentBytes?: number;
  readonly provisionedBytes?: number;
  readonly processes?: number;
  readonly text?: string;
}
const things = defineTable<Thing>({
  ...untypedTable('thing'),
  charges: { of: ({ id, value }) => ({ ...value, account: id.slice(0, 12) }) },
});

async function openLedger(t: TestContext, accounts: Readonly<Record<string, object>>) {
  const { store, destroy } = await temporaryStore();
  t.after(destroy);
  const rows = await openRows(store, new HmacAuthenticator());
  for (const [id, limits] of Object.entries(accounts)) await overwriteRow(rows, 'account', id, limits);
  const disk = { bytes: FLOOR + 90 * MIB, files: 1000, total: 1024 * MIB };
  const space = new RowSpace({ free: () => ({ ...disk }), reusable: async () => 0 });
  const ledger = new Ledger({ store, rows, space, hasContentOnDisk: true, ownerOf: () => undefined });
  let count = 0;
  /** Resolves with `ok`, or with the message of the refusal. */
  const add = (account: string, thing: Thing, atLimit: AtLimit = 'refused') =>
    ledger.commit(things.insert(`${account}/${count++}`, thing), atLimit).then(
      () => 'ok',
      ({ message }: Error) => message,
    );
  return { ledger, store, rows, disk, space, add };
}

test("a server's only account has no limits", async (t) => {
  const { add, ledger } = await openLedger(t, { [A]: {} });
  assert.equal(await ledger.heldOfShare(A), undefined);
  assert.equal(await add(A, { processes: 1000, provisionedBytes: 2 ** 50, contentBytes: 89 * MIB }), 'ok');
});

test('by default, one of several accounts has 12 HSMs and leaves a ninth of the space', async (t) => {
  const { add } = await openLedger(t, { [A]: {}, [B]: { storageLimit: null } });
  const outcomes = await Promise.all(Array.from({ length: 20 }, () => add(A, { processes: 1 })));
  assert.equal(outcomes.filter((outcome) => outcome === 'ok').length, 12);
  assert.match(await add(A, { processes: 1 }), /limit of 12 HSMs in all Regions/);
  assert.match(await add(A, { contentBytes: 81 * MIB }), /default storage limit/);
  assert.equal(await add(A, { contentBytes: 79 * MIB, provisionedBytes: 2 ** 50 }), 'ok');
  assert.equal(await add(B, { contentBytes: 89 * MIB }), 'ok');
});

test('a limit is exact under concurrent calls, counts uploads, and is freed by a deletion', async (t) => {
  const { add, ledger, rows } = await openLedger(t, { [A]: { storageLimit: 4.5 * MIB } });
  const outcomes = await Promise.all(Array.from({ length: 16 }, () => add(A, { contentBytes: MIB })));
  assert.equal(outcomes.filter((outcome) => outcome === 'ok').length, 4);
  const [first = assert.fail()] = await rows.scan(things, A, { limit: 1 });
  await ledger.commit(things.delete(first), 'refused');
  {
    using upload = await ledger.reserve(A, MIB);
    await upload.grow(MIB);
    assert.match(await add(A, { contentBytes: MIB }), /storage limit of 4718592 bytes/);
  }
  assert.equal(await add(A, { contentBytes: MIB }), 'ok');
});

test('a refusal gives the usage to the account, but not to others who write to its bucket', async (t) => {
  const { add, ledger } = await openLedger(t, { [A]: { storageLimit: MIB } });
  assert.deepEqual(await ledger.storageLimit(A), { bytes: MIB, isReached: false });
  await add(A, { contentBytes: 2_000_000 }, 'allowed');
  assert.deepEqual(await ledger.storageLimit(A), { bytes: MIB, isReached: true });
  assert.match(await asParty(A, () => add(A, {})), /of 1048576 bytes\. It holds 2000\d{3} bytes/);
  assert.match(await asParty(B, () => add(A, {})), /of 1048576 bytes\. Delete/);
});

test('a commit that arrives during a reading is not counted twice, and needs no reading of its own', async (t) => {
  const { add, ledger, store, rows } = await openLedger(t, { [A]: { storageLimit: 4.5 * MIB } });
  // Time hardly passes, so the tally is never due for a refresh.
  let ticks = 0;
  t.mock.method(performance, 'now', () => ticks++ / 1000);
  await add(A, { contentBytes: 3 * MIB });
  const [first = assert.fail()] = await rows.scan(things, A, { limit: 1 });
  await ledger.commit(things.delete(first), 'refused');

  const commit = t.mock.method(rows, 'commit');
  const readUsage = store.usage.bind(store);
  let later: Promise<string> | undefined;
  const usage = t.mock.method(store, 'usage', async (account?: string) => {
    later ??= add(A, { contentBytes: MIB });
    // This would never resolve if it waited for the reading.
    await ledger.heldOfShare(A);
    await setImmediate();
    await Promise.all(commit.mock.calls.map(({ result }) => result));
    return readUsage(account);
  });
  assert.deepEqual([await add(A, { contentBytes: 3 * MIB }), await later], ['ok', 'ok']);
  assert.equal(usage.mock.callCount(), 1);
});

test('at the reserve, each account has an overdraft of its own, and removals need none', async (t) => {
  const { add, disk } = await openLedger(t, { [A]: {}, [B]: {} });
  disk.bytes = FLOOR;
  const policy = { text: 'x'.repeat(0.6 * MIB) };
  assert.match(await add(A, {}), /storage of the server is full/);
  assert.deepEqual([await add(A, policy, 'overdraft'), await add(A, policy, 'overdraft')], ['ok', 'ok']);
  assert.match(await add(A, {}, 'overdraft'), /full/);
  assert.equal(await add(B, policy, 'overdraft'), 'ok');
  assert.equal(await add(A, {}, 'allowed'), 'ok');
  assert.match(await add(A, { text: 'x'.repeat(MIB) }, 'allowed'), /full/);
});

/**
 * Opens a volume host whose disk always has just over 1 MiB free, so that a share has eight blocks and small
 * maps.
 */
async function openVolumes(t: TestContext, ledger: Ledger) {
  const data = mkdtempSync(join(tmpdir(), 'lockholm-share-'));
  /** The parties for which the host has measured the disk. */
  const parties = new Set<string>();
  t.mock.method(realDisk, 'hasSpace', (_: string, bytes: number) => {
    parties.add(currentParty());
    return bytes <= MIB + 1024;
  });
  let local = await openLocalVolumes(data);
  t.after(async () => {
    await local[Symbol.asyncDispose]();
    rmSync(data, { recursive: true });
  });
  const parts = { ledger, volumeHost: local.client, live: { current: { data } } };
  await local.client.call('create', { id: 'a', pool: 'a', size: 64 * MIB, encrypted: false });
  return {
    parts,
    parties,
    attach: async (id: string, account: string) =>
      NbdClient.open(await attachImage(local.client, id, undefined, await writerOf(parts, account))),
    async countBlocks() {
      await exchangeUsage(parts);
      return [A, B].map((account) => Math.floor((ledger.blocks.bytes.get(account) ?? 0) / BLOCK_SIZE));
    },
    async restart() {
      await local[Symbol.asyncDispose]();
      local = await openLocalVolumes(data);
      parts.volumeHost = local.client;
    },
  };
}

const NO_HOLE = 2;
const ENOSPC = 28;
const fill = async (nbd: NbdClient, blocks: number) =>
  (await nbd.request(WRITE_ZEROES, 0, blocks * BLOCK_SIZE, NO_HOLE)).error;

test('blocks and content have one default share, and a new limit reaches an attached volume', async (t) => {
  const { add, ledger, rows, disk, space } = await openLedger(t, { [A]: {}, [B]: {} });
  const { attach, countBlocks, parties } = await openVolumes(t, ledger);
  await add(A, { contentBytes: 0.75 * MIB });
  using nbd = await attach('a', A);
  parties.clear();
  assert.equal(await fill(nbd, 10), ENOSPC);
  assert.deepEqual([...parties], [A], 'NBD requests wait in the line of their account');
  assert.deepEqual(await countBlocks(), [6, 0]);
  assert.equal(await fill(nbd, 6), 0, 'written blocks can still be changed');

  disk.bytes = FLOOR + MIB;
  await space.refresh();
  assert.match(await add(A, { contentBytes: MIB / 2 }), /default storage limit/);
  assert.equal(await add(B, { contentBytes: MIB / 2 }), 'ok');
  disk.bytes = FLOOR + MIB / 4;
  await space.refresh();
  assert.equal(await add(A, {}), 'ok', 'blocks do not count against rows');
  assert.equal((await ledger.storageLimit(A)).isReached, false, 'nor against the files of HSMs');

  await overwriteRow(rows, 'account', A, { storageLimit: null });
  await countBlocks();
  assert.equal(await fill(nbd, 10), 0);
});

test('a block is charged to its writer until no image has it, also in a shared pool and after a restart', async (t) => {
  const { ledger } = await openLedger(t, { [A]: {}, [B]: {} });
  const { parts, attach, countBlocks, restart } = await openVolumes(t, ledger);
  using first = await attach('a', A);
  await fill(first, 3);
  await parts.volumeHost.call('clone', { id: 'snapshot', source: 'a', frozen: true });
  await parts.volumeHost.call('clone', { id: 'b', source: 'snapshot', frozen: false });
  using second = await attach('b', B);
  assert.equal(await fill(second, 10), ENOSPC);
  await second.request(TRIM, 0, BLOCK_SIZE);
  await parts.volumeHost.call('remove', { id: 'a' });
  await restart();
  assert.deepEqual(await countBlocks(), [3, 7]);

  const { volumeHost } = parts;
  const writer = await writerOf(parts, B);
  const overShare = { code: 'over-share', message: /default storage limit\. It holds \d+ bytes/ };
  await volumeHost.call('create', { id: 'c', pool: 'c', size: 64 * MIB, encrypted: false });
  await assert.rejects(
    volumeHost.call('copyBlocks', { source: 'snapshot', target: 'c', from: 0, writer }),
    overShare,
  );
  await assert.rejects(
    volumeHost.call('writeBlock', { id: 'b', index: 0, data: Buffer.alloc(BLOCK_SIZE), writer }),
    overShare,
  );
  for (const id of ['snapshot', 'c']) await volumeHost.call('remove', { id });
  assert.deepEqual(await countBlocks(), [0, 7]);
});

test('maps are charged even after a trim, and only a clone without a writer may exceed the share', async (t) => {
  const { ledger } = await openLedger(t, { [A]: {}, [B]: {} });
  const { parts, attach, restart } = await openVolumes(t, ledger);
  const charged = () => exchangeUsage(parts).then(() => ledger.blocks.bytes.get(A));
  const MAP = 4 * 512;
  using nbd = await attach('a', A);
  for (const page of [0, 1, 2]) await nbd.request(WRITE_ZEROES, page * 21 * MIB, 4096, NO_HOLE);
  await nbd.request(TRIM, 0, 64 * MIB);
  const clone = { source: 'a', frozen: true };
  // The share has space for two maps, but not for three.
  const writer = { account: A, otherBytes: 8 * (MIB + 1024 - MAP) - 2 * MAP };
  await restart();
  await parts.volumeHost.call('clone', { ...clone, id: 'first', writer });
  await assert.rejects(
    parts.volumeHost.call('clone', { ...clone, id: 'second', writer }),
    /default storage limit/,
  );
  // A backup's capture is charged, but the clone for a legal order is not.
  for (const id of ['backup-a', 'read-a']) await parts.volumeHost.call('clone', { ...clone, id });
  await restart();
  assert.equal(await charged(), 3 * MAP);
  await parts.volumeHost.call('remove', { id: 'first' });
  assert.equal(await charged(), 2 * MAP);
});

test("an account's maps leave space for the copies that backups make of them", async (t) => {
  const { parts } = await openVolumes(t, (await openLedger(t, { [A]: {}, [B]: {} })).ledger);
  const clone = { source: 'a', frozen: true, writer: await writerOf(parts, A) };
  // A hundredth of the free space is 20 empty maps.
  for (let i = 0; i < 20; i++) await parts.volumeHost.call('clone', { ...clone, id: `snap-${i}` });
  await assert.rejects(parts.volumeHost.call('clone', { ...clone, id: 'last' }), { code: 'over-share' });
  await parts.volumeHost.call('remove', { id: 'snap-0' });
  await parts.volumeHost.call('clone', { ...clone, id: 'last' });
});

test('beyond its share, an account overwrites what backups keep, but not what its snapshots keep', async (t) => {
  const { ledger } = await openLedger(t, { [A]: {}, [B]: {} });
  const { parts, attach, restart } = await openVolumes(t, ledger);
  const freeze = (id: string) => parts.volumeHost.call('clone', { id, source: 'a', frozen: true });
  using first = await attach('a', A);
  assert.equal(await fill(first, 9), ENOSPC);
  for (const id of ['backup-a', 'read-a']) await freeze(id);
  assert.deepEqual([await fill(first, 8), await fill(first, 9)], [0, ENOSPC]);

  for (const id of ['backup-b', 'snap-a']) await freeze(id);
  assert.equal(await fill(first, 1), ENOSPC);
  await restart();
  using second = await attach('a', A);
  assert.equal(await fill(second, 1), ENOSPC);
  await parts.volumeHost.call('remove', { id: 'snap-a' });
  assert.equal(await fill(second, 8), 0);
});

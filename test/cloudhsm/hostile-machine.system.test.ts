/** A tenant controls its own HSM machine, and must not be able to hurt other tenants with it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { expireBackups } from '../../src/cloudhsm/lifecycle/backup-jobs.ts';
import { recordExportsForReport, recordLastExports } from '../../src/cloudhsm/lifecycle/exports.ts';
import { progressOf } from '../../src/cloudhsm/lifecycle/progress.ts';
import { ReportReadings } from '../../src/cloudhsm/lifecycle/report-readings.ts';
import { hsmInventory } from '../../src/cloudhsm/operator/hsm-inventory.ts';
import { HsmError } from '../../src/keys/hsm/protocol/errors.ts';
import { hsmStates, modes } from '../../src/keys/hsm/protocol/values.ts';
import { findExport } from '../../src/kms/model/export-receipts.ts';
import { StoreError } from '../../src/platform/database/contract.ts';
import { jobTable } from '../../src/platform/jobs/job-record.ts';
import { PLACE } from '../support/cloudhsm-parts.ts';
import { waitFor } from '../support/polling.ts';
import { overwriteRow } from '../support/rows.ts';
import {
  type Answers,
  certificateIn,
  clusterId,
  hex,
  hsmId,
  listing,
  SECOND,
  signed,
  start,
  statementOf,
  stopTime,
  unwrappedKey,
} from './hostile-machine.ts';

const LONG = 'a'.repeat(100_000);
const LOCKED = { state: hsmStates.indexOf('locked') };
const AUTOMATIC_UNLOCK = { mode: modes.indexOf('automatic') };
const never = () => new Promise<never>(() => undefined);

for (const [what, answers] of Object.entries({
  'a long handle': listing([], [{ ...unwrappedKey(), handle: LONG }]),
  'a malformed lineage': listing([], [{ ...unwrappedKey(), lineage: 'a/b' }]),
  'an impossible time': listing([], [{ ...unwrappedKey(), created: Number.MAX_SAFE_INTEGER }]),
  'too many keys': listing([], Array.from({ length: 501 }, unwrappedKey)),
  'too many receipts': listing(Array(101).fill(signed())),
  'a long id': listing([{ ...signed(), id: LONG }]),
}))
  test(`a page with ${what} is not recorded, and counts as incomplete`, async (t) => {
    const { record, commits } = await start(t, answers);
    assert.deepEqual([await record(), commits()], [false, 0]);
  });

test('a malformed statement is not recorded, even if the HSM has signed it', async (t) => {
  const page = [signed()];
  const { record, commits } = await start(t, listing(page));
  const fields = ['handle', 'lineage', 'wrapped', 'wrappingKey', 'origin', 'time'];
  for (const statement of [
    '{',
    'null',
    statementOf({ handle: [hex(8)] }),
    ...fields.map((name) => statementOf({ [name]: LONG })),
  ]) {
    page[0] = signed(statement);
    assert.deepEqual([await record(), commits()], [false, 0]);
  }
});

for (const name of ['csr', 'clusterCertificate', 'trustAnchor', 'certificate'])
  test(`a status with a long ${name} closes the connection`, async (t) => {
    await assert.rejects((await start(t)).report({ [name]: LONG }), { code: 'unavailable' });
  });

test("a backup's hash has the size of a hash", async (t) => {
  const { parts, lead } = await start(t, {
    backupWithKeys: () => ({
      size: 1,
      sha256: Buffer.from(LONG),
      keys: 0,
      hostOpens: false,
      handles: Buffer.alloc(0),
    }),
  });
  lead();
  const request = { hsmId, backupId: 'backup-aaaaaaaaaaa', keepsFolder: false };
  await assert.rejects(parts.host.call('backupWithKeys', request), { code: 'unavailable' });
});

test('copies of a key in one page are recorded once', async (t) => {
  const receipt = signed();
  const key = unwrappedKey();
  const { record, recorded } = await start(t, listing([receipt, receipt], [key, { ...key, handle: hex(8) }]));
  assert.deepEqual([await record(), await recorded()], [true, 2]);
});

for (const [what, answers] of Object.entries({
  receipts: listing([signed()]),
  keys: listing([], [unwrappedKey()]),
}))
  test(`${what} stay out of the disk's reserve, and are incomplete until there is space`, async (t) => {
    const exportsRecorded = t.mock.fn(() => ({}));
    const { record, recorded, disk } = await start(t, { ...answers, exportsRecorded });
    disk.bytes = 0;
    assert.deepEqual([await record(), await recorded(), exportsRecorded.mock.callCount()], [false, 0, 0]);
    disk.bytes = disk.total;
    await waitFor('the record', record);
    assert.equal(await recorded(), 1);
  });

test('another HSM does not make up for the refused exports of an erased one', async (t) => {
  const exports: Answers['exports'] = (asked) => ({
    exports: asked.hsmId === hsmId && asked.after === '' ? [signed()] : [],
  });
  const { parts, stored, record, report, disk } = await start(t, { exports }, [hsmId, SECOND]);
  await report({ state: hsmStates.indexOf('zeroized') });
  disk.bytes = 0;
  assert.deepEqual([await record(), (await stored()).value.wasCutShort], [false, true]);
  await recordLastExports(await stored(), hsmId, parts);
  assert.equal((await stored()).value.unheard, true);
});

test("neither the reserve nor the deadline applies to the operator's machine", async (t) => {
  const { record, recorded, disk } = await start(t, listing([signed()]), [hsmId], 'operators');
  disk.bytes = 0;
  assert.deepEqual([await record(0), await recorded()], [true, 1]);
});

test('a list of more pages than an HSM can have is incomplete', async (t) => {
  const keys = [unwrappedKey()];
  let pages = 0;
  const { record } = await start(t, { unwrapped: () => ({ keys: ++pages > 10_001 ? [] : keys }) });
  assert.deepEqual([await record(), pages], [false, 10_000]);
});

test('a slow list does not hold the deletion of an HSM, but is read to its end in the background', async (t) => {
  const advance = stopTime(t);
  const all = Array.from({ length: 30 }, () => signed());
  const { parts, stored, recorded, lead, report } = await start(t, {
    exports({ after }) {
      advance(7000);
      return { exports: all.slice(all.findIndex(({ id }) => id === after) + 1).slice(0, 1) };
    },
  });
  await recordLastExports(await stored(), hsmId, parts);
  assert.deepEqual([(await stored()).value.unheard, await recorded()], [true, 18]);
  lead();
  await report({ exports: all.length });
  await waitFor('all exports', async () => (await recorded()) === all.length);
});

test('a question that the machine does not answer fails after 15 seconds', async (t) => {
  const advance = stopTime(t);
  const { parts } = await start(t, { describe: never });
  let code: string | undefined;
  parts.host.call('describe', { hsmId }).catch((error: HsmError) => {
    ({ code } = error);
  });
  advance(15_001);
  assert.equal(await waitFor('the failure', async () => code), 'unavailable');
});

test('the server stops without an answer of the machine', async (t) => {
  stopTime(t);
  const run = t.mock.fn(never);
  const stopped = t.mock.fn();
  const { lead, reconciler } = await start(t, { run });
  lead();
  await waitFor('the request', async () => run.mock.callCount() > 0);
  void reconciler.stop().then(stopped);
  await waitFor('the stop', async () => stopped.mock.callCount() > 0);
});

test('the slow expiry of backups continues in a new job', async (t) => {
  const advance = stopTime(t);
  const { parts, putBackup } = await start(t);
  const { mock } = t.mock.method(parts.host, 'callAt', async () => advance(100_000));
  for (const letter of 'abc') await putBackup(`backup-${letter.repeat(11)}`, 'READY');
  await expireBackups({ ...PLACE, clusterId }, Date.now(), parts);
  const removals = mock.calls.filter(({ arguments: [, name] }) => name === 'removeBackup');
  assert.deepEqual([removals.length, await parts.rows.count(jobTable, 'hsm-expire-backups/')], [1, 1]);
});

test("the erasure of an account's deleted backups does not wait for that of another", async (t) => {
  stopTime(t);
  const removeBackup = t.mock.fn(never);
  const { lead, putBackup } = await start(t, { removeBackup });
  await putBackup('backup-aaaaaaaaaaa', 'DELETED');
  await putBackup('backup-bbbbbbbbbbb', 'DELETED', '999999999999');
  lead();
  await waitFor('both requests', async () => removeBackup.mock.callCount() === 2);
});

test('a cluster has automatic unlock until all of its active HSMs have manual unlock', async (t) => {
  const { parts, report, stored } = await start(t, {}, [hsmId, SECOND]);
  for (const mode of ['automatic', 'manual'] as const) {
    await report({ hsmId: SECOND, mode: modes.indexOf(mode) });
    await parts.rows.commit(progressOf(await stored(), parts)?.change ?? assert.fail('no update'));
    assert.deepEqual([(await stored()).value.start, progressOf(await stored(), parts)], [mode, undefined]);
  }
  assert.equal((await stored()).value.wasAutoUnlock, true);
});

test('updates of the row are rate limited, except those that make the cluster less safe', async (t) => {
  const advance = stopTime(t);
  const { lead, report, stored, commits } = await start(t, {}, [hsmId, SECOND]);
  const isLocked = async () => typeof (await stored()).value.hsms[0]?.lockedSince === 'number';
  lead();
  for (let flips = 0; flips < 200; flips += 1) {
    await report(flips % 2 === 0 ? LOCKED : {});
    await waitFor('the commit of the report', () => commits() !== flips, { pauseMs: 1 });
  }
  // Without the rate limit, the first HSM's update would come first.
  await report(LOCKED);
  await report({ hsmId: SECOND, ...AUTOMATIC_UNLOCK });
  await waitFor('the mode', async () => (await stored()).value.start === 'automatic');
  assert.equal(await isLocked(), false);
  advance(150_000);
  await report(LOCKED);
  await waitFor('the lock', isLocked);
  await report();
  await waitFor('the unlock', async () => !(await isLocked()));
});

test("the machine's errors do not fill the log", async (t) => {
  stopTime(t);
  const run = t.mock.fn(() => Promise.reject(new HsmError('refused', LONG)));
  const { lead, report, warn } = await start(t, { run });
  lead();
  while (run.mock.callCount() < 210) await report();
  assert.equal(warn.mock.callCount(), 200);
  assert.equal(warn.mock.calls[0]?.arguments[1].error.message.length, 4096);
});

test("a receipt counts only for a cluster of the same family, and as its account's claim", async (t) => {
  const id = 'cluster-bbbbbbbbbbb';
  const wrapped = hex(32);
  const { parts, record } = await start(
    t,
    listing([signed(statementOf({ clusterId: id, wrapped }), certificateIn(id))]),
  );
  const recordWith = async (family: string) => {
    await overwriteRow(parts.rows, 'hsm-cluster', `999999999999/${PLACE.region}/${id}`, {
      id,
      family,
      hsms: [],
    });
    return [await record(), (await findExport(parts.rows, wrapped))?.claimedBy];
  };
  assert.deepEqual(await recordWith(id), [false, undefined]);
  assert.deepEqual(await recordWith(clusterId), [true, PLACE.account]);
});

test('a report reads an endless list for 20 seconds', async (t) => {
  const advance = stopTime(t);
  const { parts, stored, recorded } = await start(t, {
    exports() {
      advance(7000);
      return { exports: [signed()] };
    },
  });
  assert.equal(await recordExportsForReport((await stored()).value, parts), false);
  assert.deepEqual([await recorded(), (await stored()).value.wasCutShort], [3, true]);
});

test('reports do not wait for a slow machine, and ask it once at a time until it is fast again', async (t) => {
  const answer = Promise.withResolvers<void>();
  const exports = t.mock.fn(() => answer.promise.then(() => ({ exports: [] })));
  const { parts, stored } = await start(t, { exports });
  const readings = new ReportReadings(parts, 200);
  const { value: cluster } = await stored();
  assert.equal(await readings.read(cluster), false);
  await waitFor('the question', async () => exports.mock.callCount() > 0);
  assert.equal(await Promise.race([readings.read(cluster), turn('waiting')]), false);
  assert.equal(exports.mock.callCount(), 1);
  answer.resolve();
  await waitFor('a complete reading', () => readings.read(cluster));
});

for (const [what, machine, state, isOperators] of [
  ['is locked', 'operators', 'locked', false],
  ['has halted', 'operators', 'halted', true],
  ["has halted on its tenant's machine", undefined, 'halted', false],
] as const)
  test(`a cluster that ${what} ${isOperators ? 'pages the' : 'pages no'} operator`, async (t) => {
    const { parts, reconciler, report, stored } = await start(t, {}, [hsmId], machine);
    await report({ state: hsmStates.indexOf(state) });
    // Connecting the machine also starts a pass, so only those after the report may count.
    const observed = t.mock.method(parts.images, 'refresh');
    reconciler.reconcile((await stored()).id);
    await waitFor('the pass', async () => observed.mock.callCount() > 0);
    assert.equal(reconciler.degraded.length > 0, isOperators);
    assert.equal(
      (await hsmInventory({ ...parts, lackingKeys: new Map() })).hsms[0]?.isFaulty,
      state !== 'locked',
    );
  });

test('a report retries after a conflict, and endless conflicts do not fail it', async (t) => {
  stopTime(t);
  const { parts, stored } = await start(t);
  const conflict = () => Promise.reject(new StoreError('conflict', 'a row has changed'));
  const read = async () => [
    await recordExportsForReport((await stored()).value, parts),
    (await stored()).value.wasCutShort,
  ];
  t.mock.method(parts.host, 'call', conflict, { times: 1 });
  assert.deepEqual(await read(), [true, undefined]);
  t.mock.method(parts.host, 'call', conflict);
  assert.deepEqual(await read(), [false, true]);
});

for (const [what, answers] of Object.entries({
  'refuses to run an HSM': { run: () => Promise.reject(new HsmError('refused', 'no')) },
  'withholds its exports': { exports: never },
}))
  test(`the files of HSMs are charged while a machine ${what}`, async (t) => {
    stopTime(t);
    const { lead, report, stored } = await start(t, answers, [hsmId], 'operators');
    await report({ exports: 1, fileBytes: 2 ** 20, audit: { sequence: 1, hash: hex(32) } });
    lead();
    await waitFor('the charge', async () => (await stored()).value.hsms[0]?.logBytes === 2 ** 20);
  });

/** The cases of keys at risk that need a simulated clock or a fault. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { after, test } from 'node:test';
import { DAY_MS } from '../../src/base/clock.ts';
import type { AccountId } from '../../src/base/ids.ts';
import { keyRowId, keyTable } from '../../src/kms/index.ts';
import { findKeysAtRisk, findKeyWarnings } from '../../src/lockholm-api/keys/at-risk.ts';
import { pacedCheck } from '../../src/lockholm-api/keys/paced-check.ts';
import { accountTable } from '../../src/platform/auth/accounts.ts';
import { bucketsByAccount } from '../../src/s3/index.ts';
import { FOREVER, importing, NEW } from '../kms/importing.ts';
import { ACCOUNT, REGION, startKms } from '../support/kms.ts';
import { overwriteRow } from '../support/rows.ts';

const kms = await startKms();
after(() => kms.stop());
const { emptyKey, importInto, pass, runJobs, rowsOf } = importing(() => kms);

const atRisk = async (attempt = kms.clock.time) =>
  (await findKeysAtRisk({ ...kms, lastRefusedUse: async () => attempt }, ACCOUNT)).Keys;

test('earlier material is at risk from 30 days before its expiry until it is imported again', async () => {
  const { KeyId } = await emptyKey();
  const material = randomBytes(32);
  const ValidTo = kms.clock.time + 31 * DAY_MS;
  await importInto(KeyId, material, { ValidTo });
  await importInto(KeyId, randomBytes(32), { ...NEW, ...FOREVER });
  await kms.call('RotateKeyOnDemand', { KeyId });
  assert.deepEqual(await atRisk(), []);
  await pass(2);
  assert.equal((await atRisk())[0]?.Date, ValidTo);
  await pass(30);
  await runJobs();
  assert.equal((await rowsOf('material', KeyId)).length, 1);
  assert.equal((await atRisk())[0]?.Date, ValidTo);
  assert.deepEqual(await atRisk(kms.clock.time - 8 * DAY_MS), []);
  await importInto(KeyId, material);
  assert.deepEqual(await atRisk(), []);
});

test('a bucket whose keys are not known does not count as empty', async (t) => {
  await kms.call('ScheduleKeyDeletion', { KeyId: (await emptyKey()).KeyId });
  await kms.rows.commit(bucketsByAccount.insert(`${ACCOUNT}/counting`, { region: REGION, created: 0 }));
  const tallies = t.mock.method(kms.rows, 'tallies', async () => undefined);
  assert.equal((await atRisk(0))[0]?.StoredData.IsIncomplete, true);
  tallies.mock.restore();
  t.mock.method(kms.rows, 'tallies', async () => []);
  assert.deepEqual(await atRisk(0), []);
});

test('the date of a deletion allows for the grace period after a suspension', async () => {
  const { KeyId } = await emptyKey();
  await kms.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
  const deletionsHeldUntil = kms.clock.time + 10 * DAY_MS;
  await overwriteRow(kms.rows, accountTable.name, ACCOUNT, { id: ACCOUNT, deletionsHeldUntil });
  assert.equal((await atRisk()).find(({ KeyArn }) => KeyArn.endsWith(KeyId))?.Date, deletionsHeldUntil);
});

test('the many keys of one account do not displace the warning about another account', async () => {
  for (let i = 0; i < 10; i += 1)
    await kms.call('ScheduleKeyDeletion', { KeyId: (await emptyKey()).KeyId, PendingWindowInDays: 7 });
  const all = await kms.rows.scan(keyTable, '', { limit: 100 });
  const { value } = all.find((row) => row.value.state === 'PendingDeletion') ?? assert.fail();
  const other = {
    ...value,
    account: '999999999999' as AccountId,
    deletionDate: kms.clock.time + 30 * DAY_MS,
  };
  await kms.rows.commit(keyTable.insert(keyRowId(other, other.id), other));
  const { warnings, accounts } = await findKeyWarnings({
    ...kms,
    lastRefusedUse: async () => kms.clock.time,
  });
  assert.match(warnings[1]?.detail ?? '', /:999999999999:/);
  assert.equal(accounts, 2);
});

test('a first check that is slow does not hold up the monitor', async () => {
  const { promise, resolve } = Promise.withResolvers<number>();
  const check = pacedCheck(() => promise, assert.ifError);
  // The check's own timer does not keep the process alive.
  using _ = setInterval(() => undefined, 1000);
  assert.equal(await check(), 'unfinished');
  resolve(1);
  assert.equal(await check(), 1);
});

test('a failure is reported once, even if no caller is waiting for the check', async () => {
  const { promise, reject } = Promise.withResolvers<number>();
  const reported: unknown[] = [];
  const check = pacedCheck(
    () => promise,
    (error) => reported.push(error),
  );
  using _ = setInterval(() => undefined, 1000);
  assert.equal(await check(), 'unfinished');
  const error = new Error('the scan failed');
  reject(error);
  await new Promise(setImmediate);
  assert.deepEqual(reported, [error]);
  await assert.rejects(check(), error);
  assert.deepEqual(reported, [error]);
});

test('a quick check runs for every caller, and the result of a slow one is reused', async () => {
  const state = { time: 0, duration: 10, runs: 0 };
  const check = pacedCheck(
    async () => {
      state.time += state.duration;
      return ++state.runs;
    },
    assert.ifError,
    () => state.time,
  );
  assert.deepEqual([await check(), await check()], [1, 2]);
  state.duration = 2000;
  assert.deepEqual([await check(), await check()], [3, 3]);
  state.time += 100_000;
  assert.equal(await check(), 4);
});

/** The cases of keys at risk that need a simulated clock or a fault. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { after, test } from 'node:test';
import { DAY_MS } from '../../../../src/base/clock.ts';
import { accountTable } from '../../../../src/server/platform/auth/accounts.ts';
import { findKeysAtRisk } from '../../../../src/server/services/lockholm/keys/at-risk.ts';
import { pacedCheck } from '../../../../src/server/services/lockholm/keys/paced-check.ts';
import { bucketsByAccount } from '../../../../src/server/services/s3/index.ts';
import { ACCOUNT, REGION, startKms } from '../../../support/kms.ts';
import { overwriteRow } from '../../../support/rows.ts';
import { FOREVER, importing, NEW } from '../kms/importing.ts';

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

test('a quick check runs for every caller, and the result of a slow one is reused', async () => {
  const state = { time: 0, duration: 10, runs: 0 };
  const check = pacedCheck(
    async () => {
      state.time += state.duration;
      return ++state.runs;
    },
    () => state.time,
  );
  assert.deepEqual([await check(), await check()], [1, 2]);
  state.duration = 2000;
  assert.deepEqual([await check(), await check()], [3, 3]);
  state.time += 100_000;
  assert.equal(await check(), 4);
});

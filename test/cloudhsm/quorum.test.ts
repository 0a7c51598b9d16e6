/** The row of a cluster follows the quorum that its HSMs report, here from a tenant's machine. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { QUORUM_TAG } from '../../src/base/aws/quorum-tag.ts';
import { SECRETS_TAG, WITH_HOLDER } from '../../src/base/aws/secrets-tag.ts';
import { tagsOf } from '../../src/cloudhsm/lifecycle/describe.ts';
import { progressOf } from '../../src/cloudhsm/lifecycle/progress.ts';
import { recordSecretsTag } from '../../src/cloudhsm/lifecycle/saved-secrets.ts';
import { putCluster, putHsm } from '../../src/cloudhsm/model/cluster.ts';
import { modes } from '../../src/keys/hsm/protocol/values.ts';
import { PLACE } from '../support/cloudhsm-parts.ts';
import { clusterId, hsmId, SECOND, start } from './hostile-machine.ts';

const TWO = { size: 2, since: 10, givenPasswords: 0 };

async function startCluster(t: TestContext) {
  const { parts, report, stored } = await start(t, {}, [hsmId, SECOND]);
  /** Applies all updates that are due, and returns the quorum in the row. */
  const settle = async (isRateLimited = false) => {
    for (
      let step = progressOf(await stored(), parts, isRateLimited);
      step;
      step = progressOf(await stored(), parts, isRateLimited)
    )
      await parts.rows.commit(step.change);
    return (await stored()).value.quorum ?? undefined;
  };
  const reportAll = async (quorum: typeof TWO) => {
    for (const id of [hsmId, SECOND]) await report({ hsmId: id, quorum });
  };
  const tag = async (Value: string) => {
    const row = await stored();
    await parts.rows.commit(putCluster(row, recordSecretsTag([{ Key: SECRETS_TAG, Value }], 20, row.value)));
  };
  const countBackups = async () => (await parts.backups.ofCluster(PLACE, clusterId)).length;
  return { parts, report, reportAll, stored, settle, tag, countBackups };
}

test('the row gets a quorum and a new backup once all HSMs report it', async (t) => {
  const { report, settle, stored, countBackups } = await startCluster(t);
  assert.equal(await settle(), undefined);
  await report({ quorum: TWO });
  assert.deepEqual([await settle(), await countBackups()], [undefined, 0]);
  await report({ hsmId: SECOND, quorum: TWO });
  assert.deepEqual([(await settle())?.size, await countBackups()], [2, 1]);
  assert.deepEqual(tagsOf((await stored()).value), [{ Key: QUORUM_TAG, Value: '2' }]);
});

test('a quorum tag that the owner gave to CreateCluster is not shown', async (t) => {
  const { value } = await (await startCluster(t)).stored();
  assert.deepEqual(tagsOf({ ...value, tags: [{ Key: QUORUM_TAG, Value: '3' }] }), []);
});

test('a machine whose updates are rate limited can lose its quorum, but not gain one', async (t) => {
  const { report, reportAll, settle } = await startCluster(t);
  await reportAll(TWO);
  assert.equal(await settle(true), undefined);
  await settle();
  await report({ quorum: { ...TWO, givenPasswords: 1 } });
  assert.equal((await settle(true))?.hasGivenPasswords, true);
  await report({ quorum: TWO });
  assert.equal((await settle(true))?.hasGivenPasswords, true);
  assert.equal((await settle())?.hasGivenPasswords, false);
  await report({ hsmId: SECOND });
  assert.equal(await settle(true), undefined);
});

test('the statement about the holder needs a quorum, and lapses when the code may be known again', async (t) => {
  const { parts, report, reportAll, stored, settle, tag } = await startCluster(t);
  await assert.rejects(tag(WITH_HOLDER), /only in a cluster with manual unlock and a quorum/);
  await reportAll(TWO);
  const events = {
    'another value of the tag': () => tag('elsewhere'),
    'a restore': async () =>
      parts.rows.commit(putHsm(await stored(), hsmId, { state: 'CREATE_IN_PROGRESS', beginning: 'restore' })),
    'a quorum that was set again': () => reportAll({ ...TWO, since: 11 }),
    'automatic unlock mode': () =>
      report({ quorum: { ...TWO, since: 11 }, mode: modes.indexOf('automatic') }),
  };
  for (const [name, happen] of Object.entries(events)) {
    await settle();
    await tag(WITH_HOLDER);
    assert.equal((await settle())?.holderSince, 20);
    await happen();
    const quorum = await settle();
    assert.deepEqual([quorum?.size, quorum?.holderSince], [2, undefined], name);
  }
  await assert.rejects(tag(WITH_HOLDER), /only in a cluster with manual unlock and a quorum/);
});

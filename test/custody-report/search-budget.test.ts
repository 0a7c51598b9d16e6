/** A chain of roles that is too long to follow. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import type { AccountId } from '../../src/base/ids.ts';
import type { Gate } from '../../src/custody-report/collect/callers/gates.ts';
import { isCertain, Reach } from '../../src/custody-report/collect/callers/reach.ts';
import { newEntityId } from '../../src/platform/auth/directory/entity.ts';
import { ACCOUNT, OTHER_ACCOUNT, startKms } from '../support/kms.ts';
import { overwriteRow } from '../support/rows.ts';

const kms = await startKms();
after(() => kms.stop());

const OUTSIDER = '777788889999';
const allowing = (AWS: string, Action: string, more = {}) =>
  JSON.stringify({
    Version: '2012-10-17',
    Statement: [{ Effect: 'Allow', Principal: { AWS }, Action, ...more }],
  });

function keyOf(account: AccountId, user: string): Gate {
  const arn = `arn:aws:kms:eu-central-1:${account}:key/1`;
  const attempts = [{ action: 'kms:Decrypt', effect: 'reads', resource: arn }] as const;
  return { kind: 'key', arn, account, attempts, policy: allowing(user, 'kms:Decrypt', { Resource: '*' }) };
}

test('if an account’s search budget is spent, access counts as possible, but only to what that account can reach', async () => {
  let last = OUTSIDER;
  for (let role = 0; role < 12; role++) {
    const id = newEntityId('role');
    const bare = { path: '/', created: 0, tags: [], attached: [], inline: {}, boundary: null };
    const trust = allowing(last, 'sts:AssumeRole');
    await overwriteRow(kms.rows, 'iam', id, { ...bare, id, account: ACCOUNT, name: `link${role}`, trust });
    last = id;
  }
  const sources = {
    rows: kms.rows,
    now: () => 0,
    sessionKeysSince: () => 0,
    deliveries: async () => [],
    suppliedIssuers: () => [],
    declared: [],
    declarations: async () => [],
  };
  for (const maxSteps of [1000, 5]) {
    const reach = await Reach.open(sources, maxSteps);
    const key = keyOf(ACCOUNT, last);
    const forwards = (await reach.originsOf([key])).get(OUTSIDER);
    const backwards = (await reach.whoCan(key)).get(`arn:aws:iam::${OUTSIDER}:root`);
    assert.ok(forwards && backwards);
    let steps = 0;
    const stopped = await reach.whoCan(key, {
      ownerOf: async () => undefined,
      shouldStop: () => ++steps > 20,
    });
    assert.ok(stopped.size > 0 && stopped.size < (await reach.whoCan(key)).size);
    const isFollowed = maxSteps === 1000;
    assert.deepEqual(
      [forwards.length === 13, isCertain(forwards), isCertain(backwards)],
      Array(3).fill(isFollowed),
    );
    assert.deepEqual(
      [...(await reach.originsOf([keyOf(OTHER_ACCOUNT, OTHER_ACCOUNT)])).keys()],
      [OTHER_ACCOUNT],
    );
  }
});

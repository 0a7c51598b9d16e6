/** Accounts with more roles or policies than the search can analyse. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import type { AccountId } from '../../src/base/ids.ts';
import type { Gate } from '../../src/custody-report/collect/callers/gates.ts';
import { isCertain, Reach } from '../../src/custody-report/collect/callers/reach.ts';
import { SEARCH_LIMITS } from '../../src/custody-report/collect/callers/search-budget.ts';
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

const sources = {
  rows: kms.rows,
  now: () => 0,
  sessionKeysSince: () => 0,
  deliveries: async () => [],
  suppliedIssuers: () => [],
  declared: [],
  declarations: async () => [],
};
const bare = { path: '/', created: 0, tags: [], attached: [], inline: {}, boundary: null };

test('if an account’s search budget is spent, access counts as possible, but only to what that account can reach', async () => {
  let last = OUTSIDER;
  for (let role = 0; role < 12; role++) {
    const id = newEntityId('role');
    const trust = allowing(last, 'sts:AssumeRole');
    await overwriteRow(kms.rows, 'iam', id, { ...bare, id, account: ACCOUNT, name: `link${role}`, trust });
    last = id;
  }
  for (const maxSteps of [1000, 5]) {
    const reach = await Reach.open(sources, { ...SEARCH_LIMITS, steps: maxSteps });
    const key = keyOf(ACCOUNT, last);
    const forwards = (await reach.originsOf([key])).get(OUTSIDER);
    const backwards = (await reach.whoCan([key])).get(`arn:aws:iam::${OUTSIDER}:root`);
    assert.ok(forwards && backwards);
    let steps = 0;
    const stopped = await reach.whoCan([key], {
      ownerOf: async () => undefined,
      shouldStop: () => ++steps > 20,
    });
    assert.ok(stopped.size > 0 && stopped.size < (await reach.whoCan([key])).size);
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

test('policies beyond an account’s memory count as possible access, and other accounts’ keys load none', async () => {
  const Statement = [{ Effect: 'Allow', Action: 's3:ListBucket', Resource: '*' }];
  const inline = { own: JSON.stringify({ Version: '2012-10-17', Statement }) };
  const trust = allowing('111100001111', 'sts:AssumeRole');
  const ids = new Set<string>();
  for (let role = 0; role < 12; role++) {
    const id = newEntityId('role');
    ids.add(id);
    const row = { ...bare, id, account: OTHER_ACCOUNT, name: `large${role}`, inline, trust };
    await overwriteRow(kms.rows, 'iam', id, row);
  }
  let loads = 0;
  const rows = Object.assign(Object.create(null), {
    peek: () => undefined,
    scan: kms.rows.scan.bind(kms.rows),
    get(...[table, id]: Parameters<typeof kms.rows.get>) {
      if (ids.has(id)) loads++;
      return kms.rows.get(table, id);
    },
  });
  const assumed = async (key: Gate, policyBytes: number) => {
    const reach = await Reach.open({ ...sources, rows }, { ...SEARCH_LIMITS, policyBytes });
    const found = await reach.whoCan([key]);
    return [...found].filter(([name]) => name.includes('role/large')).map(([, [step]]) => step?.unexamined);
  };
  assert.deepEqual([await assumed(keyOf(ACCOUNT, ACCOUNT), 1), loads], [[], 0]);
  const theirs = keyOf(OTHER_ACCOUNT, OTHER_ACCOUNT);
  assert.deepEqual(await assumed(theirs, SEARCH_LIMITS.policyBytes), []);
  assert.deepEqual(new Set(await assumed(theirs, 1)), new Set([OTHER_ACCOUNT]));
});

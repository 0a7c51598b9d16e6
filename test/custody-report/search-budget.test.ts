/** Accounts with more roles or policies than the search can analyse. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { AccountId } from '../../src/base/ids.ts';
import { MIB } from '../../src/base/lru-cache.ts';
import type { Gate } from '../../src/custody-report/collect/callers/gates.ts';
import { isCertain } from '../../src/custody-report/collect/callers/path-order.ts';
import { Reach } from '../../src/custody-report/collect/callers/reach.ts';
import { PolicyLoader, SEARCH_LIMITS } from '../../src/custody-report/collect/callers/search-budget.ts';
import { newEntityId } from '../../src/platform/auth/directory/entity.ts';
import { CallerPermissions } from '../../src/platform/auth/permissions.ts';
import { ACCOUNT, OTHER_ACCOUNT, startKms } from '../support/kms.ts';
import { overwriteRow } from '../support/rows.ts';

// Own process: it sets a flag of V8, and measures the heap.

setFlagsFromString('--expose-gc');
const collectGarbage: () => void = runInNewContext('gc');

function heapUsed(): number {
  collectGarbage();
  return process.memoryUsage().heapUsed;
}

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

test('accounts that use up all memory for policies leave a small account’s policies exact', async () => {
  const Statement = [{ Effect: 'Allow', Action: 's3:ListBucket', Resource: '*' }];
  const policy = JSON.stringify({ Version: '2012-10-17', Statement });
  const loader = new PolicyLoader(new CallerPermissions(kms.rows), { ...SEARCH_LIMITS, policyBytes: MIB });
  const isAssumed = async (account: string, own: string) => {
    const id = newEntityId('user');
    const user = {
      ...bare,
      id,
      account: account as AccountId,
      name: id,
      groups: [],
      accessKeys: [],
      inline: { own },
    };
    await overwriteRow(kms.rows, 'iam', id, user);
    return (await loader.load(user)).isAssumed === true;
  };
  for (const large of ['666600000001', '666600000002']) {
    assert.equal(await isAssumed(large, policy.padEnd(100_000)), false);
    assert.equal(await isAssumed(large, policy), true);
  }
  assert.equal(await isAssumed('666600000003', policy), false);
});

test('trust policies beyond an account’s memory count as possible access, and affect no other account', async () => {
  const account = '333300003333' as AccountId;
  const ids = Array.from({ length: 100 }, () => newEntityId('role'));
  // White space does not count towards the quota of a policy's size.
  const trust = allowing(OUTSIDER, 'sts:AssumeRole').padEnd(131_072);
  for (const id of ids) await overwriteRow(kms.rows, 'iam', id, { ...bare, id, account, name: id, trust });
  const provider = newEntityId('oidc-provider');
  await overwriteRow(kms.rows, 'iam', provider, { ...bare, id: provider, account, name: 'id.example.com' });
  const user = newEntityId('user');
  const boundary = 'arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess';
  const row = { ...bare, id: user, account, name: 'bounded', groups: [], accessKeys: [], boundary };
  await overwriteRow(kms.rows, 'iam', user, row);
  const reach = await Reach.open(sources);
  const [first = '', last = ''] = [ids.toSorted().at(0), ids.toSorted().at(-1)];
  const exact = await reach.originsOf([keyOf(account, first)]);
  assert.deepEqual(new Set(exact.keys()), new Set([account, OUTSIDER]));
  const assumed = await reach.whoCan([keyOf(account, last)]);
  for (const name of [`${OUTSIDER}:root`, 'issuer id.example.com', 'user/bounded']) {
    const [, [step] = []] = [...assumed].find(([each]) => each.includes(name)) ?? assert.fail(name);
    assert.deepEqual([step?.unexamined, step?.isCertain, step?.permits], [account, false, []]);
  }
  assert.ok(!(await reach.originsOf([keyOf(OTHER_ACCOUNT, OTHER_ACCOUNT)])).has(account));
});

test('large trust policies in several accounts are searched exactly, in limited memory', async (t) => {
  const partner = '222200002222';
  // Each of these values compiles to six patterns.
  const Condition = { ArnLike: { 'aws:SourceArn': Array(900).fill('*') } };
  let last = '';
  let account = ACCOUNT;
  for (let role = 0; role < 300; role++) {
    account = `44445555666${role % 6}` as AccountId;
    last = newEntityId('role');
    const trust = allowing(partner, 'sts:AssumeRole', { Sid: `role${role}`, Condition });
    await overwriteRow(kms.rows, 'iam', last, { ...bare, id: last, account, name: `costly${role}`, trust });
  }
  const before = heapUsed();
  const reach = await Reach.open(sources);
  const found = await reach.originsOf([keyOf(account, last)]);
  const grown = (heapUsed() - before) / MIB;
  t.diagnostic(`${grown.toFixed(0)} MiB`);
  assert.ok(grown < 160, `${grown} MiB`);
  assert.deepEqual(new Set(found.keys()), new Set([account, partner]));
  assert.match(found.get(partner)?.[0]?.conditions.join() ?? '', /^if aws:SourceArn ArnLike/);
  // This also keeps the graph alive while the heap is measured.
  assert.ok(!(await reach.originsOf([keyOf(ACCOUNT, ACCOUNT)])).has(partner));
});

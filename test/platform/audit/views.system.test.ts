/**
 * The follower and its reducers, over a journal in memory. postgres-views.system.test.ts has nodes and a
 * leader.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { ENTRY_LOST } from '../../../src/audit-verifier/log/entry.ts';
import { type EventFacts, JournalError } from '../../../src/platform/audit/contract.ts';
import { ISSUED, UNKNOWN_HOLDER } from '../../../src/platform/audit/views/deliveries.ts';
import type { Views } from '../../../src/platform/audit/views/views.ts';
import { withCommit } from '../../../src/platform/database/with-commit.ts';
import { START, setUp } from './derived.ts';
import { ACCOUNT, caller, keyArn, material } from './sample.ts';

const use = (key: number) => ({
  keyArn: keyArn(key),
  materialId: material(key),
  session: 'engine',
  counter: 0,
});
const decrypt = (key = 1) => ({ name: 'Decrypt', uses: [use(key)] });
const own = (name: string): Partial<EventFacts> => ({ type: 'LockholmEvent', name, uses: [] });
const reads = async (views: Views, key = 1) =>
  (await views.keyOutputs(keyArn(key))).plaintexts.get(caller.arn);
const holders = async (views: Views, topic: string) =>
  (await views.deliveries(topic)).map(({ holder }) => holder);
const ROOT = `${ACCOUNT}/${ACCOUNT}`;

test('the last use of a key is its last successful cryptographic operation', async (t) => {
  const { start, append } = await setUp(t);
  const { views } = start();
  assert.equal((await views.lastUsage(keyArn(1))).last, undefined);
  const id = append({ name: 'ReEncrypt', uses: [use(1), use(2)], requestId: 'request' });
  append({ ...decrypt(), errorCode: 'KMSInternalException' });
  append({ name: 'DescribeKey', uses: [], resources: [keyArn(1)] });
  append({ ...decrypt(), time: START - 1 });
  const last = { operation: 'ReEncrypt', time: START, eventId: id, requestId: 'request' };
  for (const key of [1, 2])
    assert.deepEqual(await views.lastUsage(keyArn(key)), { last, trackingStart: START });
});

test('outputs count once, whether they are in memory, being saved or saved, and on any node', async (t) => {
  const { start, append, store } = await setUp(t);
  let count = 0;
  const check = async ({ keyOutputs }: Views) => {
    const { ciphertexts, dataKeys, plaintexts } = await keyOutputs(keyArn(1));
    assert.deepEqual(
      [ciphertexts, [...dataKeys], [...plaintexts]],
      [3 * count, [[caller.arn, count]], [[caller.arn, count]]],
    );
  };
  const add = () => {
    for (const name of ['Encrypt', 'GenerateDataKey', 'Decrypt']) append({ name, uses: [use(1)] });
    append({ name: 'ReEncrypt', uses: [use(2), use(1)] });
    append({ ...decrypt(), errorCode: 'AccessDeniedException' });
    append({ ...decrypt(), shared: 'original' });
    count += 1;
  };
  const other = start().views;
  let failsAt = 0;
  const leader = start({
    store: withCommit(store, async (change) => {
      const result = await store.commit(change);
      add();
      await Promise.all([check(leader.views), check(other)]);
      return failsAt-- === 0 ? assert.fail('no answer') : result;
    }),
  });
  for (const commit of [0, 1, 2, 9, 9]) {
    add();
    failsAt = commit;
    await leader.follower.save().catch((error) => assert.match(error.message, /no answer/));
    for (const views of [leader.views, other, start().views]) await check(views);
  }
});

test('values outlive retention, and those of deleted keys and access keys go', async (t) => {
  const { start, append, journal, stored } = await setUp(t);
  const { follower } = start();
  append({ ...own('ServerStarted'), readOnly: false });
  for (const _ of [1, 2, 3]) append(decrypt());
  const declared = append(own('DeclarationsChanged'));
  await follower.save();
  journal.first = follower.savedIndex;
  const { views } = start();
  assert.deepEqual(await views.declarations(), [{ id: declared, time: START + 4 }]);
  assert.equal((await views.accessKeyUse(caller.accessKeyId ?? ''))?.time, START + 4);
  assert.deepEqual(
    [await reads(views), await holders(views, keyArn(1)), await holders(views, ISSUED)],
    [3, [ROOT], []],
  );

  append({ type: 'AwsServiceEvent', name: 'DeleteKey', uses: [], resources: [keyArn(1)] });
  const deletion = { source: 'iam.amazonaws.com', name: 'DeleteAccessKey', uses: [] };
  append({ ...deletion, requestParameters: { accessKeyId: caller.accessKeyId ?? '' } });
  await follower.save();
  const kept = (await stored('views/page/')).map(({ content }) => Buffer.from(content).toString()).join();
  assert.deepEqual(
    new Set(kept.match(/(?<=\\n)[a-z-]+(?=\\n)/g)),
    new Set(['declarations', 'permissions', 'since', 'deliveries', 'outputs']),
  );
});

/** Saves reads of 200 keys, which take many pages, and returns the one that has the values of key 100. */
async function withPages(t: TestContext) {
  const site = await setUp(t);
  for (let key = 0; key < 200; key++) site.append(decrypt(key));
  await site.start({ pageBytes: 2048 }).follower.save();
  const pages = await site.stored('views/page/');
  const text = `${keyArn(100)}\\noutputs\\nplaintexts ${caller.arn}",1]`;
  const page = pages.find(({ content }) => Buffer.from(content).includes(text)) ?? assert.fail();
  return { ...site, page, pages };
}

type Site = Awaited<ReturnType<typeof withPages>>;
const attacks: Readonly<Record<string, (site: Site) => Promise<unknown>>> = {
  altered: ({ overwrite, page }) =>
    overwrite(page, Buffer.from(page.content).toString().replaceAll('",1]', '",0]')),
  removed: ({ remove, page }) => remove([page]),
  'removed with all others': ({ remove, pages }) => remove(pages),
};

for (const [name, attack] of Object.entries(attacks))
  test(`a page that is ${name} fails its questions until it is rebuilt`, async (t) => {
    const site = await withPages(t);
    await attack(site);
    site.append(decrypt(100));
    const { views, follower } = site.start();
    await assert.rejects(reads(views, 100), { name: 'RowError' });
    assert.match(site.damage.join(), /derived page \S+ is missing or not authentic/);
    if (name.endsWith('others')) assert.deepEqual(await holders(views, keyArn(100)), [UNKNOWN_HOLDER]);
    await follower.follow();
    const after = site.start().views;
    for (let key = 0; key < 200; key++) assert.equal(await reads(after, key), key === 100 ? 2 : 1);
    assert.deepEqual([await holders(after, keyArn(100)), await holders(after, ISSUED)], [[ROOT], []]);
  });

test('a save repairs a page that no question has found damaged, and leaves a gap if its entries have expired', async (t) => {
  const { start, append, journal, remove, page } = await withPages(t);
  journal.first = 150;
  await remove([page]);
  append(decrypt(100));
  await start().follower.save();
  const { views } = start();
  assert.deepEqual([await reads(views, 0), await reads(views, 100), await reads(views, 199)], [1, 1, 1]);
  assert.deepEqual(await holders(views, ISSUED), [UNKNOWN_HOLDER]);
  assert.equal((await views.lastUsage(keyArn(100))).trackingStart, START + 150);
});

for (const first of [0, 150])
  test(`a root that is forged or removed is reported, and the views are rebuilt (first entry ${first})`, async (t) => {
    const { start, journal, stored, remove, overwrite, damage } = await withPages(t);
    journal.first = first;
    const assertRebuilt = async () => {
      const { views, follower } = start();
      await follower.save();
      assert.deepEqual([await reads(views, 0), await reads(views, 198)], [first ? undefined : 1, 1]);
      assert.deepEqual(await holders(views, ISSUED), first ? [UNKNOWN_HOLDER] : []);
      assert.deepEqual(await views.declarations(), first ? [{ time: START + first }] : []);
    };
    const [root = assert.fail()] = await stored('views/root');
    await overwrite(root, JSON.stringify({ index: 200, top: '', height: 0, generation: 1 }));
    await assertRebuilt();
    await remove(await stored('views/root'));
    await assertRebuilt();
    assert.equal(damage.length, 2);
  });

test('a running node saves its snapshot over a removed root', async (t) => {
  const { start, journal, stored, remove, damage } = await withPages(t);
  journal.first = 150;
  const { follower } = start();
  await follower.advance();
  await remove(await stored('views/root'));
  await follower.follow();
  const { views } = start();
  assert.deepEqual([await reads(views, 0), await holders(views, ISSUED), damage.length], [1, [], 1]);
});

test('a root of another journal keeps its values, and skips no entry', async (t) => {
  const { start, append, journal, entries } = await withPages(t);
  journal.first = 150;
  entries.pop();
  append(decrypt(777));
  await start().follower.save();
  const { views } = start();
  assert.deepEqual([await reads(views, 0), await reads(views, 777)], [1, 1]);
});

test('a check finds a page that nothing reads, and a damaged block does not stop its repair', async (t) => {
  const { start, journal, remove, page } = await withPages(t);
  await remove([page]);
  const { read } = journal;
  t.mock.method(journal, 'read', async function* (index: number) {
    for await (const entry of read(index))
      yield entry.index === 150 ? assert.fail(new JournalError('corrupt', 'damaged')) : entry;
  });
  const { follower } = start();
  follower.checkPages();
  await follower.save();
  const { views } = start();
  assert.deepEqual([await reads(views, 100), await holders(views, ISSUED)], [1, [UNKNOWN_HOLDER]]);
});

test("the sessions of a role share their counts, so that they do not grow with the server's age", async (t) => {
  const { start, append } = await setUp(t);
  const role = `arn:aws:sts::${ACCOUNT}:assumed-role/jobs`;
  for (const job of [1, 2]) append({ ...decrypt(), caller: { ...caller, arn: `${role}/${job}` } });
  assert.deepEqual([...(await start().views.keyOutputs(keyArn(1))).plaintexts], [[`${role}/*`, 2]]);
});

test('a journal that has lost its end keeps the values, and the loss is recorded as a gap', async (t) => {
  const { start, append, entries } = await withPages(t);
  entries.length = 190;
  const recordMissing = t.mock.fn(async (_: number) => void append(own('JournalCutShort')));
  await start({ recordMissing }).follower.follow();
  append(decrypt(199));
  const { views, follower } = start({ recordMissing });
  await follower.follow();
  assert.deepEqual(
    recordMissing.mock.calls.map((call) => call.arguments),
    [[10]],
  );
  assert.deepEqual([await reads(views, 199), await holders(views, ISSUED)], [2, [UNKNOWN_HOLDER]]);
});

test('an entry that a repair has replaced is a gap until the next one', async (t) => {
  const { start, append } = await setUp(t);
  append(own(ENTRY_LOST));
  await start().follower.save();
  append(decrypt());
  const [gap] = await start().views.deliveries(ISSUED);
  assert.deepEqual([gap?.holder, gap?.last], [UNKNOWN_HOLDER, START + 1]);
});

/**
 * State in memory that must follow the commits of another node. Here a node is a cache of rows on a common
 * store.
 */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { systemClock } from '../../../src/base/clock.ts';
import type { AliasName, KeyId, Region } from '../../../src/base/ids.ts';
import { EngineError } from '../../../src/keys/engine/protocol/messages.ts';
import { Aliases } from '../../../src/kms/model/aliases.ts';
import { keyStoreRowId } from '../../../src/kms/model/cloudhsm-key-store.ts';
import { Grants } from '../../../src/kms/model/grants.ts';
import type { KeyRecord } from '../../../src/kms/model/key.ts';
import { startKms } from '../../../src/kms/start.ts';
import { openRows } from '../../../src/platform/database/rows.ts';
import { settingTable } from '../../../src/platform/database/table.ts';
import { withCommit } from '../../../src/platform/database/with-commit.ts';
import { ClockGuard } from '../../../src/platform/jobs/clock-guard.ts';
import { JobRunner, schedule } from '../../../src/platform/jobs/job-runner.ts';
import type { Platform } from '../../../src/platform/service/platform.ts';
import { PinnedRows } from '../../../src/s3/model/pinned-rows.ts';
import { bucketTable, getObject, objectTable } from '../../../src/s3/model/rows.ts';
import { reloadingEngine } from '../../../src/seal-rotation/domain-keys/reloading-engine.ts';
import { withFaults } from '../../support/faults.ts';
import { ACCOUNT, REGION } from '../../support/kms.ts';
import { localEngine } from '../../support/local-engine.ts';
import { deleteRow, overwriteRow } from '../../support/rows.ts';
import { HmacAuthenticator } from './hmac-authenticator.ts';
import { temporaryStore } from './temporary.ts';

const { store, destroy } = await temporaryStore();
after(destroy);
const authenticator = new HmacAuthenticator();
const newNode = () => openRows(store, authenticator);
const other = await newNode();

test('a listener that fails gets its changes again, and the catch-up fails meanwhile', async () => {
  const rows = await newNode();
  const seen: unknown[] = [];
  rows.watch(settingTable, (changes) => assert.ok(seen.push(changes !== 'unknown' && changes[0]?.id) > 1));
  await overwriteRow(other, 'alias', 'unwatched', {});
  await overwriteRow(other, 'setting', 'watched', {});
  await assert.rejects(rows.refresh(), assert.AssertionError);
  for (let i = 0; i < 2; i++) await rows.refresh();
  assert.deepEqual(seen, ['watched', 'watched']);
});

test('a job sees the change with which another node scheduled it', async () => {
  const rows = await newNode();
  await overwriteRow(rows, 'setting', 'subject', { isWanted: false });
  await overwriteRow(other, 'setting', 'subject', { isWanted: true });
  await other.commit(schedule({ id: 'subject', kind: 'work', due: 0, payload: {} }));
  let found: unknown;
  const run = async () => {
    found = (await rows.get(settingTable, 'subject'))?.value;
  };
  const runner = new JobRunner({
    rows,
    clock: systemClock,
    guard: new ClockGuard({ rows, lastTime: systemClock.now }),
    handlers: { work: { destructive: false, run } },
    owner: 'leader',
    beforeRun: () => rows.refresh(),
    log: assert.fail,
  });
  await runner.poll();
  await runner.idle();
  await runner.stop();
  assert.deepEqual(found, { isWanted: true });
});

test('a call reads no object of a bucket that another node has given to another tenant meanwhile', async () => {
  const rows = await newNode();
  await overwriteRow(rows, 'bucket', 'papers', { key: 'first' });
  const pinned = new PinnedRows(rows, () => rows.refresh());
  pinned.pin((await rows.get(bucketTable, 'papers')) ?? assert.fail());
  await deleteRow(other, 'bucket', 'papers');
  await overwriteRow(other, 'bucket', 'papers', { key: 'second' });
  await overwriteRow(other, 'object', 'papers/secret', {});
  // A concurrent call has cached the object.
  await rows.get(objectTable, 'papers/secret');
  await assert.rejects(async () => getObject(pinned, 'papers', 'secret'), { code: 'NoSuchBucket' });
  await assert.rejects(pinned.scan(objectTable, 'papers/', { limit: 1 }), { code: 'NoSuchBucket' });
});

test('a token of a new domain key is tried again, even if a concurrent call has loaded that key', async () => {
  let calls = 0;
  const real = localEngine();
  const engine = withFaults(real, {
    call: (name, request) =>
      calls++ === 0 ? Promise.reject(new EngineError('unknown-domain-key', '')) : real.call(name, request),
  });
  await reloadingEngine(engine, async () => false).call('forgetAll', {});
  assert.equal(calls, 2);
});

test('KMS drops opened tokens and closes the pool of a key store when another node ends them', async (t) => {
  const rows = await newNode();
  const messages: string[] = [];
  await using closing = new AsyncDisposableStack();
  const { stores } = await startKms({
    rows,
    feed: rows,
    closing,
    engine: { call: async (name: string) => messages.push(name) },
    live: { current: { regions: [] } },
    log: { warn: () => undefined },
    backup: { isDrill: () => false },
    audit: {},
    onReady: () => undefined,
  } as unknown as Platform);

  await overwriteRow(other, 'material', 'one', {});
  await rows.refresh();
  assert.deepEqual(messages, []);
  await deleteRow(other, 'material', 'one');
  await rows.refresh();
  assert.deepEqual(messages, ['forgetAll']);

  const name = { account: ACCOUNT, region: REGION, id: 'cks-1' } as Parameters<
    typeof stores.connections.pool
  >[0];
  const setState = async (state: string) => {
    await overwriteRow(other, 'key-store', keyStoreRowId(name, name.id), { ...name, state, attempt: '1' });
    await rows.refresh();
  };
  t.mock.method(stores.credentials, 'password', async () => 'password');
  await setState('CONNECTED');
  const close = t.mock.method(await stores.connections.pool(name), 'close');
  await setState('CONNECTED');
  assert.equal(close.mock.callCount(), 0);
  await setState('DISCONNECTING');
  assert.equal(close.mock.callCount(), 1);
});

test('the late answer to a commit does not hide a later change by another node', async () => {
  const rows = await openRows(
    withCommit(store, async (change) => {
      const result = await store.commit(change);
      await overwriteRow(other, 'setting', 'late', { state: 'disabled' });
      await rows.get(settingTable, 'late');
      await rows.refresh();
      return result;
    }),
    authenticator,
  );
  await rows.commit(settingTable.insert('late', { state: 'enabled' }));
  await rows.refresh();
  assert.deepEqual((await rows.get(settingTable, 'late'))?.value, { state: 'disabled' });
});

test('a slow read does not hide a grant that another node has created meanwhile', async () => {
  const read = Promise.withResolvers<[string, string]>();
  const answer = Promise.withResolvers<void>();
  const slow = withCommit(store, (change) => store.commit(change));
  slow.get = async (table, id) => {
    const row = await store.get(table, id);
    read.resolve([table, id]);
    await answer.promise;
    return row;
  };
  const grants = new Grants(await openRows(slow, authenticator));
  const key = { account: ACCOUNT, region: REGION, id: 'key' } as KeyRecord;
  const earlier = grants.ofGrantee(key, 'grantee');
  await overwriteRow(other, ...(await read.promise), { grants: ['new'] });
  await overwriteRow(other, 'grant', `${ACCOUNT}/${REGION}/key/new`, {});
  const changedKey = { ...key };
  const later = grants.ofGrantee(changedKey, 'grantee');
  answer.resolve();
  await Promise.all([earlier, later]);
  assert.equal((await grants.ofGrantee(changedKey, 'grantee')).length, 1);
});

test('a call reads an object again if its catch-up shows that another node has replaced it', async () => {
  await overwriteRow(other, 'bucket', 'drafts', { key: 'only' });
  await overwriteRow(other, 'object', 'drafts/a', { size: 1 });
  const rows = await newNode();
  const pinned = new PinnedRows(rows, () => rows.refresh());
  pinned.pin((await rows.get(bucketTable, 'drafts')) ?? assert.fail());
  await rows.get(objectTable, 'drafts/a');
  await overwriteRow(other, 'object', 'drafts/a', { size: 2 });
  assert.equal((await pinned.get(objectTable, 'drafts/a'))?.value.size, 2);
});

test('a key has the alias that another node has just moved to it', async () => {
  const place = { account: ACCOUNT, region: REGION as Region };
  const prefix = `${ACCOUNT}/${REGION}/`;
  const name = 'alias/moved';
  await overwriteRow(other, 'alias', prefix + name, { name, target: 'first' });
  const aliases = new Aliases(await newNode());
  await aliases.find(place, name as AliasName);
  await overwriteRow(other, 'alias', prefix + name, { name, target: 'second' });
  await overwriteRow(other, 'alias-by-key', `${prefix}second/${name}`, { name });
  assert.equal((await aliases.allOfKey(place, 'second' as KeyId)).length, 1);
});

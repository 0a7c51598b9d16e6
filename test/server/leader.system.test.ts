/** The leader, and what nodes keep in memory: docs/decisions/several-nodes.md. The tests run in order on one cluster. */

import assert from 'node:assert/strict';
import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { setTimeout as wait } from 'node:timers/promises';
import { KMS } from '@aws-sdk/client-kms';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { callOperator } from '../../src/cli/operator-client.ts';
import { waitForArchive } from '../../src/cli/orders/archive.ts';
import { systemClock } from '../../src/core/clock.ts';
import { FIRST_ACCOUNT as AccountId } from '../../src/core/ids.ts';
import { JsonLog } from '../../src/core/log.ts';
import type { Status } from '../../src/operator/operations/get-status.ts';
import type { Term } from '../../src/platform/database/leader.ts';
import { LiveSettings } from '../../src/server/front/live-settings.ts';
import { openStoreAndJournal } from '../../src/server/front/store-and-journal.ts';
import { loadSettings } from '../../src/server/settings/settings.ts';
import { bucketFlags, startLockholmStore } from '../support/buckets.ts';
import { lockholm } from '../support/command-line.ts';
import { apiOf, type Credentials, consoleUrlOf, credentialsIn, REGION } from '../support/console.ts';
import { approvedRequest, establishCustodians, runApproved, runFile } from '../support/custodians.ts';
import { startNodes } from '../support/nodes.ts';
import { startPostgres } from '../support/postgres.ts';
import { processesOf } from '../support/processes.ts';
import { requirePrograms } from '../support/programs.ts';
import type { TestServer } from '../support/server.ts';

await requirePrograms('postgres');
const folder = mkdtempSync(join(tmpdir(), 'lockholm-leader-'));
const [postgres, upstream] = await Promise.all([startPostgres(), startLockholmStore()]);
const objects = upstream.newPrefix();
const cluster = await startNodes(await postgres.createDatabase(), 2, {
  args: [
    ...['--objects', objects.url, ...bucketFlags('objects', objects)],
    ...['--console-listen', '127.0.0.1:0', '--admin-listen', '127.0.0.1:0'],
  ],
});
const frozen = new Set<number>();
after(async () => {
  thaw();
  await cluster.stop();
  await Promise.all([postgres.destroy(), upstream.stop()]);
  rmSync(folder, { recursive: true });
});

const [a, b] = cluster.nodes as [TestServer, TestServer];
const { credentials } = cluster;
const api = (node: TestServer) => apiOf(node, credentials);
const kms = ({ endpoint }: TestServer) => new KMS({ endpoint, region: REGION, credentials, maxAttempts: 1 });
const status = ({ data }: TestServer) => callOperator<Status>(data, 'GetStatus', {});
const stateOf = async (node: TestServer) => (await status(node)).Nodes?.find(({ IsThis }) => IsThis)?.State;
const problemsOf = async (node: TestServer) => (await status(node)).Problems.map(({ Kind }) => Kind);
const admin = async (node: TestServer, path: string) => fetch(`${(await status(node)).AdminEndpoint}${path}`);
const roles = async () =>
  (await stateOf(a)) === 'leader' ? { leader: a, follower: b } : { leader: b, follower: a };
const Plaintext = Buffer.from('hello');

async function until(isTrue: () => boolean | Promise<boolean>): Promise<void> {
  for (let tries = 0; !(await isTrue()); tries++) {
    assert.ok(tries < 600, `never true: ${isTrue}`);
    await wait(200);
  }
}

/** The supervisor is frozen too, or it would restart the engines. */
function freeze({ pid }: TestServer): void {
  for (const each of [pid, ...processesOf(pid, 'server/front')]) {
    frozen.add(each);
    process.kill(each, 'SIGSTOP');
  }
}

function thaw(): void {
  for (const pid of frozen) process.kill(pid, 'SIGCONT');
  frozen.clear();
}

test('status and metrics show both nodes, and one leader', async () => {
  const { leader, follower } = await roles();
  const { stdout } = await lockholm(['status', '--data', follower.data]);
  assert.match(stdout, /leader: node-\S+ on \S+, release \d/);
  assert.match(stdout, /running \(this one\): node-/);
  assert.match(await (await admin(leader, '/metrics')).text(), /^lockholm_leader 1$/m);
  assert.match(await (await admin(follower, '/metrics')).text(), /^lockholm_leader 0$/m);
});

test('a sign-in link works once on any node, and its session on all until it ends', async () => {
  const consoles = await Promise.all([a, b].map(consoleUrlOf));
  const [atA = '', atB = ''] = consoles;
  const call = <Output>(endpoint: string, key: Credentials, name: string) =>
    apiOf({ endpoint }, key).json<Output>('lockholm', `Lockholm.${name}`);
  async function signIn(endpoints: readonly string[]): Promise<Credentials> {
    const { Url } = await call<{ Url: string }>(a.endpoint, credentials, 'CreateSignInLink');
    const [accessKeyId = '', secretAccessKey = ''] = Url.split('#sign-in=')[1]?.split('.') ?? [];
    const link = { accessKeyId, secretAccessKey, sessionToken: 'console' };
    const tries = await Promise.allSettled(
      endpoints.map((each) =>
        call<Record<'AccessKeyId' | 'SecretAccessKey', string>>(each, link, 'RedeemSignInLink'),
      ),
    );
    const [made = assert.fail(), ...more] = tries.flatMap((each) =>
      each.status === 'fulfilled' ? each.value : [],
    );
    assert.deepEqual(more, []);
    return { ...link, accessKeyId: made.AccessKeyId, secretAccessKey: made.SecretAccessKey };
  }
  for (let i = 0; i < 5; i++) await signIn([...consoles, ...consoles]);
  const session = await signIn([atB]);
  await call(atA, session, 'ListOrders');
  await call(atB, session, 'EndConsoleSession');
  await assert.rejects(call(atA, session, 'ListOrders'), /UnrecognizedClient/);
});

test('revoked sessions end on the other node at once, and new ones work there', async () => {
  const newSession = async () => credentialsIn(await api(a).query('sts', 'GetSessionToken'));
  const useOnB = (session: Credentials) => apiOf(b, session).query('sts', 'GetCallerIdentity');
  const session = await newSession();
  await useOnB(session);
  await callOperator(a.data, 'RevokeSessions', {});
  await assert.rejects(useOnB(session), /Expired/);
  await useOnB(await newSession());
});

test('nodes that start together share one claim to the bucket, and count what the other has stored', async () => {
  const put = (node: TestServer, key: string, bytes: number) =>
    api(node).request('s3', `/papers/${key}`, { method: 'PUT', body: 'x'.repeat(bytes) });
  await api(a).request('s3', '/papers', { method: 'PUT' });
  await callOperator(a.data, 'SetStorageLimit', { AccountId, Limit: 10_000 });
  await put(b, 'small', 1);
  await put(a, 'large', 9000);
  assert.equal((await api(b).request('s3', '/papers/large')).length, 9000);
  await until(() =>
    put(b, 'small', 2000).then(
      () => false,
      (error) => /QuotaExceeded/.test(error.message),
    ),
  );
  await callOperator(a.data, 'SetStorageLimit', { AccountId });
  for (const node of [a, b]) assert.doesNotMatch((await problemsOf(node)).join(), /ObjectBucket/);
});

test('a frozen leader is replaced, its job is finished, and it follows after the thaw', async () => {
  const { leader, follower } = await roles();
  const KeyId = (await kms(follower).createKey({})).KeyMetadata?.KeyId;
  const { CiphertextBlob } = await kms(leader).encrypt({ KeyId, Plaintext });
  const domain = () =>
    callOperator<{ Epoch: number; Keys: unknown[]; Rotation?: { Phase: string } }>(
      follower.data,
      'DescribeDomain',
      {},
    );
  const before = await domain();
  await callOperator(follower.data, 'RotateDomainKey', {});
  // The leader now waits for 15 seconds, and would then retire the old key.
  await until(async () => (await domain()).Rotation?.Phase === 'settle');
  freeze(leader);
  await kms(follower).decrypt({ CiphertextBlob });
  await until(async () => (await domain()).Rotation === undefined);
  assert.deepEqual((await status(follower)).Nodes?.map(({ State }) => State).sort(), ['leader', 'silent']);
  const later = (await kms(follower).createKey({})).KeyMetadata?.KeyId;
  thaw();
  await until(async () => (await stateOf(leader)) === 'running');
  await kms(leader).decrypt({ CiphertextBlob });
  await kms(leader).encrypt({ KeyId: later, Plaintext });
  await until(() => leader.logged().includes('no longer leads'));
  const { Epoch, Keys } = await domain();
  assert.deepEqual([Epoch, Keys.length], [before.Epoch + 2, 1]);
});

test('the store of a node refuses the commits of an ended term, and of an ended seal', async () => {
  const flags = { store: await postgres.createDatabase(), data: folder };
  const settings = loadSettings({ flags, env: {}, cwd: folder });
  await using closing = new AsyncDisposableStack();
  const { store, leader, sealFence } = await openStoreAndJournal({
    ...{ settings, closing, clock: systemClock, seal: () => assert.fail() },
    ...{ live: new LiveSettings(settings, assert.fail), log: new JsonLog('error', assert.fail) },
  });
  const put = (table: string, version: number) =>
    store.commit({ put: [{ table, id: '1', version, content: Buffer.from('{}'), mac: Buffer.of() }] });
  const terms: Term[] = [];
  leader.whileLeading((term) => {
    terms.push(term);
    return () => undefined;
  });
  await put('leader', 1);
  leader.begin(store, { table: 'leader', id: '1', version: 1 });
  const [term = assert.fail()] = terms;
  await term.run(() => put('setting', 1));
  await put('leader', 2);
  await assert.rejects(
    term.run(() => put('setting', 2)),
    /no longer the leader/,
  );
  sealFence.generation = 1;
  await put('ended-seal', 1);
  await assert.rejects(put('setting', 2), /seal was rotated/);
});

test('a node with other settings obeys the shared ones until a reload, which holds on all nodes', async () => {
  const config = join(folder, 'settings.yaml');
  const retention = '{fact: retention, place: database, days: 30, declared-by: Ana, declared-at: 2026-01-01}';
  writeFileSync(config, `key-quota: 1\nfacts: [${retention}]\n`);
  const other = await cluster.add({ args: ['--config', config] });
  const KeyArn = (await kms(other).createKey({})).KeyMetadata?.Arn ?? '';
  assert.ok((await problemsOf(other)).includes('SettingsDiffer'));
  const { Changed } = await callOperator<{ Changed: string[] }>(other.data, 'ReloadSettings', {});
  assert.deepEqual(Changed, ['key-quota', 'facts']);
  await assert.rejects(kms(a).createKey({}), { name: 'LimitExceededException' });
  assert.ok(!(await problemsOf(other)).includes('SettingsDiffer'));
  assert.ok((await problemsOf(a)).includes('SettingsDiffer'));
  const { Report } = await callOperator<{ Report: string }>(b.data, 'ReportCustody', { Subject: KeyArn });
  assert.match(Report, /retention\(database, 30\)/);
  assert.match(Report, /database-provider/);
  assert.equal(JSON.parse(Report).declaredBefore.length, 1);
  await other.stop();
  await callOperator(a.data, 'ReloadSettings', {});
});

test('a node whose clock is two minutes ahead is not ready, and refuses calls', async () => {
  const NODE_OPTIONS = `--import ${import.meta.resolve('../orders/clock-ahead.ts')}`;
  const data = join(folder, 'ahead');
  // It never becomes healthy, so the start is not awaited.
  const starting = cluster
    .add({ data, env: { NODE_OPTIONS, CLOCK_AHEAD_MS: '120000' } })
    .catch(() => undefined);
  const ahead = { data } as TestServer;
  await until(() =>
    status(ahead).then(
      ({ Endpoint }) => Endpoint !== '',
      () => false,
    ),
  );
  const { Endpoint, ProcessId } = await status(ahead);
  try {
    assert.equal(await stateOf(ahead), 'wrong clock');
    assert.equal((await admin(ahead, '/readyz')).status, 503);
    await assert.rejects(kms({ endpoint: Endpoint } as TestServer).listKeys({}), {
      name: 'DependencyTimeoutException',
    });
  } finally {
    process.kill(ProcessId, 'SIGTERM');
    await starting;
  }
});

test('an approval is spent once, and the archive of an order is on the leader', async () => {
  const { leader, follower } = await roles();
  await establishCustodians(follower.data);
  const Recipient = await identityToRecipient(await generateX25519Identity());
  await api(a).json('lockholm', 'Lockholm.PutRootRecipient', { Recipient });
  const request = await approvedRequest(a.data, 'CreateAccessKey', { AccountId });
  const runs = await Promise.allSettled([a, b].map(({ data }) => runFile(data, request)));
  assert.deepEqual(runs.map(({ status }) => status).sort(), ['fulfilled', 'rejected']);

  const order = await callOperator<{ OrderId: string }>(follower.data, 'OpenOrder', {
    ...{ AccountId, Authority: 'Example Court', Law: 'US', Basis: 'a warrant' },
    ...{ DocumentHash: '0'.repeat(64), Recipient, Scope: ['s3://papers/'] },
  });
  await runApproved(follower.data, 'ProduceOrder', order);
  await waitForArchive(leader.data, order.OrderId);
  await assert.rejects(callOperator(follower.data, 'DiscardOrderArchive', order), {
    message: new RegExp(`another node, at \\S+:${leader.data}`),
  });
  await callOperator(leader.data, 'ReadOrderArchive', { ...order, Offset: 0 });
});

test('the seal rotates once the leader has stopped, and only the new seal starts a node', async () => {
  const { leader, follower } = await roles();
  const KeyId = (await kms(leader).listKeys({})).Keys?.[0]?.KeyId;
  const { CiphertextBlob } = await kms(leader).encrypt({ KeyId, Plaintext });
  const earlier = join(folder, 'earlier-seal');
  copyFileSync(cluster.seal, earlier);
  await assert.rejects(runApproved(follower.data, 'RotateSeal', {}), /Other nodes are running/);
  await leader.stop();
  assert.equal((await status(follower)).Nodes?.length, 1);
  await until(async () => (await stateOf(follower)) === 'leader');

  await runApproved(follower.data, 'RotateSeal', {});
  const isRotated = ({ SealState, Endpoint }: Status) =>
    SealState.Generation === 2 && !SealState.Rotating && Endpoint !== '';
  await until(() => status(follower).then(isRotated, () => false));
  await assert.rejects(cluster.add({ args: ['--seal', earlier] }), /not the one/);
  await kms(await cluster.add()).decrypt({ CiphertextBlob });
});

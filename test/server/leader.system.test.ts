/**
 * The leader, and what nodes keep in memory: docs/internals/design.md#high-availability. The tests run in
 * order on one cluster.
 */

import assert from 'node:assert/strict';
import { copyFileSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { KMS } from '@aws-sdk/client-kms';
import { Decrypter, generateX25519Identity, identityToRecipient } from 'age-encryption';
import { systemClock } from '../../src/base/clock.ts';
import { FIRST_ACCOUNT as AccountId } from '../../src/base/ids.ts';
import { JsonLog } from '../../src/base/log.ts';
import type { Term } from '../../src/base/scheduling/term.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { readArchive, waitForArchive } from '../../src/cli/commands/orders/archive.ts';
import { describeOrder } from '../../src/cli/commands/orders/show.ts';
import { loadSeal, openByFile } from '../../src/keys/seal/file/file.ts';
import { nextSealPath } from '../../src/keys/seal/server-seal.ts';
import { node as nodeDeployment } from '../../src/server/api-process/node.ts';
import { openStoreAndJournal } from '../../src/server/api-process/store-and-journal.ts';
import { LiveSettings } from '../../src/settings/live.ts';
import { loadSettings } from '../../src/settings/settings.ts';
import { bucketFlags, startLockholmStore } from '../support/buckets.ts';
import { lockholm } from '../support/command-line.ts';
import { apiOf, type Credentials, consoleUrlOf, credentialsIn, REGION } from '../support/console.ts';
import { approvedRequest, establishCustodians, runApproved, runFile } from '../support/custodians.ts';
import { freeAddress } from '../support/free-address.ts';
import { startNodes } from '../support/nodes.ts';
import { waitFor } from '../support/polling.ts';
import { sql, startPostgres } from '../support/postgres.ts';
import { processesOf } from '../support/processes.ts';
import { requirePrograms } from '../support/programs.ts';
import type { TestServer } from '../support/server.ts';

await requirePrograms('postgres');
const folder = mkdtempSync(join(tmpdir(), 'lockholm-leader-'));
const [postgres, upstream] = await Promise.all([startPostgres(), startLockholmStore()]);
const objects = upstream.newPrefix();
const database = await postgres.createDatabase();
const cluster = await startNodes(database, 2, {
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
const status = ({ data }: TestServer) => callOperator(data, 'GetStatus', {});
const stateOf = async (node: TestServer) => (await status(node)).Nodes?.find(({ IsThis }) => IsThis)?.State;
const problemsOf = async (node: TestServer) => (await status(node)).Problems.map(({ Kind }) => Kind);
const admin = async (node: TestServer, path: string) => fetch(`${(await status(node)).AdminEndpoint}${path}`);
const roles = async () =>
  (await stateOf(a)) === 'leader' ? { leader: a, follower: b } : { leader: b, follower: a };
const Plaintext = Buffer.from('hello');

/** The supervisor is frozen too, or it would restart the engines. */
function freeze({ pid }: TestServer): void {
  for (const each of [pid, ...processesOf(pid, 'server/api-process/main')]) {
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
  const { stdout } = await lockholm(['status', '--details', '--data', follower.data]);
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
  const [usage] = (await callOperator(a.data, 'GetStorageUsage', { AccountId })).Accounts;
  await callOperator(a.data, 'SetStorageLimit', { AccountId, Limit: (usage?.Bytes ?? 0) + 100_000 });
  await put(b, 'small', 1);
  await put(a, 'large', 90_000);
  assert.equal((await api(b).request('s3', '/papers/large')).length, 90_000);
  await waitFor('the quota to refuse an object', () =>
    put(b, 'small', 20_000).then(
      () => false,
      (error) => /QuotaExceeded/.test(error.message),
    ),
  );
  await callOperator(a.data, 'SetStorageLimit', { AccountId });
  for (const node of [a, b]) assert.doesNotMatch((await problemsOf(node)).join(), /ObjectBucket/);
});

test('the key of a bucket leaves the memory of another node when the bucket is deleted', async () => {
  const other = await cluster.add({
    env: { NODE_OPTIONS: `--import ${import.meta.resolve('./open-bucket-keys.ts')}` },
  });
  const counts = () => [...other.logged().matchAll(/open bucket keys: (\d+)/g)].map(([, count]) => count);
  async function openKeys(): Promise<string | undefined> {
    const { length } = counts();
    for (const pid of processesOf(other.pid, 'server/api-process/main')) process.kill(pid, 'SIGUSR2');
    await waitFor('another count', () => counts().length > length);
    return counts().at(-1);
  }
  await api(a).request('s3', '/brief', { method: 'PUT' });
  await api(a).request('s3', '/brief/note', { method: 'PUT', body: 'note' });
  await api(other).request('s3', '/brief/note');
  assert.equal(await openKeys(), '1');
  for (const path of ['/brief/note', '/brief']) await api(a).request('s3', path, { method: 'DELETE' });
  await kms(other).listKeys({});
  assert.equal(await openKeys(), '0');
  await other.stop();
});

test('a frozen leader is replaced, its job is finished, and it follows after the thaw', async () => {
  const { leader, follower } = await roles();
  const KeyId = (await kms(follower).createKey({})).KeyMetadata?.KeyId;
  const { CiphertextBlob } = await kms(leader).encrypt({ KeyId, Plaintext });
  const domain = () => callOperator(follower.data, 'DescribeDomain', {});
  const before = await domain();
  await callOperator(follower.data, 'RotateDomainKey', {});
  // The leader now waits for 15 seconds, and would then retire the old key.
  await waitFor(
    'the phase settle of the rotation',
    async () => (await domain()).Rotation?.Phase === 'settle',
    { pauseMs: 200 },
  );
  freeze(leader);
  await kms(follower).decrypt({ CiphertextBlob });
  await waitFor('the rotation to end', async () => (await domain()).Rotation === undefined);
  assert.deepEqual((await status(follower)).Nodes?.map(({ State }) => State).sort(), ['leader', 'silent']);
  assert.ok((await problemsOf(follower)).includes('NodeLost'));
  const later = (await kms(follower).createKey({})).KeyMetadata?.KeyId;
  thaw();
  await waitFor('the former leader to run', async () => (await stateOf(leader)) === 'running');
  await waitFor(
    'the problem NodeLost to end',
    async () => !(await problemsOf(follower)).includes('NodeLost'),
  );
  await kms(leader).decrypt({ CiphertextBlob });
  await kms(leader).encrypt({ KeyId: later, Plaintext });
  await waitFor('the leader to step down', () => leader.logged().includes('no longer leads'));
  const { Epoch, Keys } = await domain();
  assert.deepEqual([Epoch, Keys.length], [before.Epoch + 2, 1]);
});

test('the store of a node refuses the commits of an ended term, and of an ended seal', async () => {
  const flags = { store: await postgres.createDatabase(), data: folder };
  const settings = loadSettings({ flags, env: {}, cwd: folder });
  await using closing = new AsyncDisposableStack();
  const log = new JsonLog('error', assert.fail);
  const { database, storage } = await openStoreAndJournal(
    { settings, closing, log, clock: systemClock, live: new LiveSettings(settings, assert.fail) },
    nodeDeployment(flags.store, settings, log),
  );
  const { store, leader } = storage;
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
  await term.run(() => put('job', 1));
  await put('leader', 2);
  await assert.rejects(
    term.run(() => put('job', 2)),
    /no longer the leader/,
  );
  database.fenceSeal(1);
  await put('ended-seal', 1);
  await assert.rejects(put('job', 2), /seal was rotated/);
});

test('a node with other settings obeys the shared ones until a reload, which holds on all nodes', async () => {
  const config = join(folder, 'settings.yaml');
  const retention = '{fact: retention, place: database, days: 30, declared-by: Ana, declared-at: 2026-01-01}';
  writeFileSync(config, `key-quota: 1\nfacts: [${retention}]\n`);
  const other = await cluster.add({ args: ['--config', config] });
  const KeyArn = (await kms(other).createKey({})).KeyMetadata?.Arn ?? '';
  assert.ok((await problemsOf(other)).includes('SettingsDiffer'));
  const { Changed } = await callOperator(other.data, 'ReloadSettings', {});
  assert.deepEqual(Changed, ['key-quota', 'facts']);
  await assert.rejects(kms(a).createKey({}), { name: 'LimitExceededException' });
  assert.ok(!(await problemsOf(other)).includes('SettingsDiffer'));
  assert.ok((await problemsOf(a)).includes('SettingsDiffer'));
  const { Report } = await callOperator(b.data, 'ReportCustody', { Subject: KeyArn });
  assert.match(Report, /retention\(database, 30\)/);
  assert.match(Report, /database-provider/);
  assert.equal(JSON.parse(Report).declaredBefore.length, 1);
  await other.stop();
  await callOperator(a.data, 'ReloadSettings', {});
});

test('a node whose clock is two minutes ahead is not ready, and refuses calls', async () => {
  const NODE_OPTIONS = `--import ${import.meta.resolve('../operator/orders/clock-ahead.ts')}`;
  const data = join(folder, 'ahead');
  // It never becomes healthy, so the start is not awaited.
  const starting = cluster
    .add({ data, env: { NODE_OPTIONS, CLOCK_AHEAD_MS: '120000' } })
    .catch(() => undefined);
  const ahead = { data } as TestServer;
  await waitFor('the endpoint of the node that is ahead', () =>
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

test('an approval is spent once, and any node exports and discards the archive of an order', async () => {
  await waitFor('a leader', async () => [await stateOf(a), await stateOf(b)].includes('leader'));
  const { leader, follower } = await roles();
  const body = 'long'.repeat(300_000);
  await api(a).request('s3', '/papers/long', { method: 'PUT', body });
  await establishCustodians(follower.data);
  const identity = await generateX25519Identity();
  const Recipient = await identityToRecipient(identity);
  await api(a).json('lockholm', 'Lockholm.PutRootRecipient', { Recipient });
  const request = await approvedRequest(a.data, 'CreateAccessKey', { AccountId });
  const runs = await Promise.allSettled([a, b].map(({ data }) => runFile(data, request)));
  assert.deepEqual(runs.map(({ status }) => status).sort(), ['fulfilled', 'rejected']);

  const order = await callOperator(follower.data, 'OpenOrder', {
    AccountId,
    Authority: 'Example Court',
    Jurisdiction: 'US',
    Basis: 'a warrant',
    DocumentHash: '0'.repeat(64),
    Recipient,
    Scope: ['s3://papers/'],
  });
  await sql(database, 'ALTER TABLE lockholm.order_archive ADD CONSTRAINT broken CHECK (false)');
  await runApproved(follower.data, 'ProduceOrder', order);
  await assert.rejects(waitForArchive(follower.data, order.OrderId), /broken.*The server retries/);
  await sql(database, 'ALTER TABLE lockholm.order_archive DROP CONSTRAINT broken');
  await waitFor(
    'the order to be produced',
    async () => (await describeOrder(follower.data, order.OrderId)).State === 'produced',
  );
  const decrypter = new Decrypter();
  decrypter.addIdentity(identity);
  const archive = Buffer.concat(await Array.fromAsync(readArchive(follower.data, order.OrderId)));
  assert.ok((await decrypter.decrypt(archive, 'text')).includes(body));
  assert.ok(!existsSync(join(leader.data, 'orders')));
  await callOperator(follower.data, 'DiscardOrderArchive', order);
  await assert.rejects(callOperator(leader.data, 'ReadOrderArchive', { ...order, Offset: 0 }), /discarded/);
  assert.deepEqual(await sql(database, 'SELECT FROM lockholm.order_archive'), []);
});

test('only a start with the new seal rotates, so losing a node’s disk loses nothing', async () => {
  const KeyId = (await kms(a).listKeys({})).Keys?.[0]?.KeyId;
  const { CiphertextBlob } = await kms(a).encrypt({ KeyId, Plaintext });
  const start = (seal: string) => cluster.add({ args: ['--seal', seal] });
  const keep = (seal: string, name: string): string => {
    copyFileSync(nextSealPath(seal), join(folder, name));
    return join(folder, name);
  };
  await runApproved(a.data, 'RotateSeal', {});
  assert.match(
    (await lockholm(['seal', 'show', '--data', a.data])).stdout,
    /next-seal is not in force yet: generation 2/,
  );
  await assert.rejects(
    cluster.add({ data: a.data, args: ['--seal', nextSealPath(cluster.seal)] }),
    /lost with this node/,
  );
  const rotating = keep(cluster.seal, 'rotating-seal');
  const installed = readFileSync(rotating);
  await a.stop();
  await assert.rejects(start(rotating), /nodes with the earlier one are running/);
  await kms(b).decrypt({ CiphertextBlob });
  await b.stop();

  // One start freezes while it has the rotation's lock. The next names it, and continues once it is killed.
  const FROZEN_MARK = join(folder, 'frozen');
  const NODE_OPTIONS = `--import ${import.meta.resolve('./freeze-with-lock.ts')}`;
  // The sandbox would refuse the mark.
  const env = { NODE_OPTIONS, FROZEN_MARK, LOCKHOLM_SANDBOX: 'off' };
  const hanging = cluster.add({ args: ['--seal', rotating], env });
  await waitFor(
    'the mark of the frozen process',
    () => existsSync(FROZEN_MARK) && readFileSync(FROZEN_MARK).length > 0,
  );
  const pid = Number(readFileSync(FROZEN_MARK, 'utf8'));
  const probes = await freeAddress();
  const starts = Promise.all([
    hanging,
    cluster.add({ args: ['--seal', rotating, '--admin-listen', probes] }),
  ]);
  const reason = async () =>
    (await (await fetch(`http://${probes}/readyz`).catch(() => undefined))?.text()) ?? '';
  await waitFor('the reason to name the process', async () =>
    (await reason()).includes(`lockholm process ${pid} on`),
  ).finally(() => process.kill(pid, 'SIGKILL'));
  const [c, d] = await starts;
  for (const node of [c, d]) await kms(node).decrypt({ CiphertextBlob });
  assert.deepEqual(readFileSync(rotating), installed);
  await assert.rejects(start(cluster.seal), /not the one/);
  const final = keep(rotating, 'final-seal');
  assert.equal(openByFile(loadSeal(final).seal).former, undefined);
  const last = await start(final);
  await kms(last).decrypt({ CiphertextBlob });
  assert.ok(!(await problemsOf(last)).includes('AuditLogTampered'));
});

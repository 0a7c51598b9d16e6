/** What a heartbeat sends, when it stays silent, and that its failures do not reveal the URL. */
import assert from 'node:assert/strict';
import { rmSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { JsonLog } from '../../../src/base/log.ts';
import { NO_PROXIES } from '../../../src/base/net/proxy.ts';
import { findHostProblems } from '../../../src/cli/enrollment/host-heartbeat.ts';
import { Heartbeat, type HeartbeatParts } from '../../../src/operator/monitoring/heartbeat.ts';
import type { Problem } from '../../../src/platform/service/problems.ts';
import { createHeartbeat } from '../../../src/server/api-process/heartbeat.ts';
import { placeNodes } from '../../../src/server/supervisor/local-nodes.ts';
import { loadSettings, SettingsError } from '../../../src/settings/settings.ts';
import { type HeartbeatReceiver, startHeartbeatReceiver } from '../../support/heartbeat-receiver.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

const problem = (kind: string, changes: Partial<Problem> = {}): Problem => ({
  kind,
  level: 'critical',
  minutes: 0,
  isNotice: false,
  summary: 'A summary.',
  advice: 'Some advice.',
  detail: 'the account payroll',
  ...changes,
});

function heartbeatFor({ file }: HeartbeatReceiver, changes: Partial<HeartbeatParts> = {}) {
  const state = { problems: [] as readonly Problem[], logged: [] as string[] };
  const heartbeat = new Heartbeat({
    file,
    everyMinutes: 1,
    proxies: NO_PROXIES,
    onUndelivered: (reason) => state.logged.push(reason),
    inspect: async () => state.problems,
    ...changes,
  });
  return { heartbeat, state };
}

const results = ({ beats }: HeartbeatReceiver) =>
  beats.map(({ isUp, kinds }) => (isUp ? 'up' : kinds.join()));

for (const [style, method] of [
  ['healthchecks', 'POST'],
  ['uptime-kuma', 'GET'],
] as const)
  test(`${style} gets successes, and failures with kinds but no names`, async () => {
    await using receiver = await startHeartbeatReceiver(style);
    const { heartbeat, state } = heartbeatFor(receiver);
    const minor = [problem('DiskLow', { level: 'warning' }), problem('HsmsLocked', { isNotice: true })];
    const major = [
      problem('HsmTampered', { level: 'degraded' }),
      problem('DataDamaged'),
      problem('DataDamaged'),
    ];
    for (state.problems of [[], minor, [...major, ...minor], []]) await heartbeat.beat();
    assert.deepEqual(results(receiver), ['up', 'up', 'HsmTampered,DataDamaged', 'up']);
    for (const { raw } of receiver.beats) {
      assert.match(raw, new RegExp(`^${method} \\S*/${receiver.token}`));
      assert.doesNotMatch(raw, /payroll/);
    }
  });

test('a critical problem stops the successes at once, and is a failure after its alert’s delay', async () => {
  await using receiver = await startHeartbeatReceiver();
  const { heartbeat, state } = heartbeatFor(receiver);
  const failing = [problem('BackupFailing', { minutes: 2 })];
  for (state.problems of [failing, failing, [], failing, failing]) await heartbeat.beat();
  assert.deepEqual(results(receiver), ['up']);
  await heartbeat.beat();
  assert.deepEqual(results(receiver), ['up', 'BackupFailing']);
});

test('a problem whose alert is only a warning pauses the heartbeat, but reports no failure', async () => {
  await using receiver = await startHeartbeatReceiver();
  const { heartbeat, state } = heartbeatFor(receiver);
  state.problems = [problem('EngineStalled', { level: 'unready', canWait: true })];
  await heartbeat.beat();
  assert.deepEqual(results(receiver), []);
});

test('an inspection that fails reports no success', async () => {
  await using receiver = await startHeartbeatReceiver();
  const { heartbeat } = heartbeatFor(receiver, { inspect: () => Promise.reject(new Error('a defect')) });
  await heartbeat.beat();
  assert.deepEqual([receiver.beats, heartbeat.problem], [[], 'a defect']);
});

test('each failure is logged once and without the URL, and a redirect is not followed', async () => {
  await using receiver = await startHeartbeatReceiver();
  const { url, token, file } = receiver;
  const { heartbeat, state } = heartbeatFor(receiver);
  const faults: readonly (readonly [() => unknown, RegExp])[] = [
    [() => Object.assign(receiver, { answer: 'redirect' }), /status 307/],
    [() => Object.assign(receiver, { answer: 'fail' }), /status 500/],
    [() => writeFileSync(file, url.replace('//', '//user:password@')), /one http or https URL/],
    [() => writeFileSync(file, url.replace('http:', 'https:')), /cannot be reached/],
    [() => writeFileSync(file, `${url}\n${url}\n`), /one http or https URL/],
    [() => rmSync(file), /ENOENT/],
  ];
  for (const [cause, expected] of faults) {
    cause();
    await heartbeat.beat();
    await heartbeat.beat();
    assert.match(heartbeat.problem ?? '', expected);
  }
  assert.deepEqual([receiver.beats.length, state.logged.length], [4, faults.length]);
  assert.doesNotMatch(state.logged.join(), new RegExp(token));
  writeFileSync(file, url);
  receiver.answer = 'ok';
  await heartbeat.beat();
  assert.equal(heartbeat.problem, undefined);
});

test('calls to a receiver that hangs do not pile up', async () => {
  await using receiver = await startHeartbeatReceiver();
  receiver.answer = 'hang';
  const { heartbeat } = heartbeatFor(receiver);
  const stop = heartbeat.start();
  await receiver.next();
  await heartbeat.beat();
  stop();
  assert.equal(receiver.beats.length, 1);
});

test('the call goes through the configured proxy', async () => {
  await using proxy = await startHeartbeatReceiver();
  writeFileSync(proxy.file, 'http://receiver.invalid/check');
  const proxies = { ...NO_PROXIES, httpProxy: new URL(proxy.url).origin };
  await heartbeatFor(proxy, { proxies }).heartbeat.beat();
  assert.match(proxy.beats[0]?.raw ?? '', /^POST http:\/\/receiver\.invalid\/check\n/);
});

test('a server that is not promoted, or is in recovery mode, calls no URL', async () => {
  await using receiver = await startHeartbeatReceiver();
  const settings = loadSettings({ flags: { heartbeatUrlFile: receiver.file }, env: {}, cwd: '/' });
  async function countCalls(isPromoted: boolean, mode: 'recovery' | 'serving'): Promise<number> {
    const log = new JsonLog('warn', assert.fail);
    const source = { settings, log, suspension: { serverAllows: () => isPromoted }, freshRows: { mode } };
    await createHeartbeat(source, { inspect: async () => [] })?.beat();
    return receiver.beats.length;
  }
  assert.equal(await countCalls(false, 'serving'), 0);
  assert.equal(await countCalls(true, 'recovery'), 0);
  assert.equal(await countCalls(true, 'serving'), 1);
});

test('the setting refuses a URL without repeating it, and hosts that have no heartbeat', () => {
  const load = (flags: Record<string, string>) => () => loadSettings({ flags, env: {}, cwd: '/' });
  assert.throws(
    load({ heartbeatUrlFile: 'https://receiver.invalid/hunter2' }),
    (error) => error instanceof SettingsError && !error.message.includes('hunter2'),
  );
  assert.throws(load({ as: 'hsm-host', heartbeatUrlFile: '/url' }), /heartbeat-url-file/);
});

test('the nodes of one machine each have a file of their own', async (t) => {
  const folder = await temporaryFolder();
  t.after(() => folder.remove());
  const flags = { listen: '127.0.0.1:0', consoleListen: 'off', heartbeatUrlFile: '/url' };
  const settings = { ...loadSettings({ flags, env: {}, cwd: '/' }), nodes: 3 };
  const files = (await placeNodes(settings, folder.path)).map((place) => place.heartbeatUrlFile);
  assert.deepEqual(files, ['/url', '/url.2', '/url.3']);
});

test('a tenant’s HSM host fails for what makes its keys unusable or unrecoverable', () => {
  const cluster = { ClusterId: 'cluster-a', Region: 'us-east-1', HsmIds: [] };
  const inactive = { Message: 'payroll is locked', IsReverted: false, IsOutage: false };
  const kindsOf = (changes: object, Connected = true) =>
    findHostProblems({ Connected, Clusters: [{ ...cluster, ...changes }] }).map(({ kind }) => kind);
  assert.deepEqual(kindsOf({ HsmProblem: inactive }), []);
  assert.deepEqual(kindsOf({ HsmProblem: { ...inactive, IsOutage: true } }), ['KeyStoreUnavailable']);
  assert.deepEqual(kindsOf({ HsmProblem: { ...inactive, IsReverted: true } }), ['HsmReverted']);
  assert.deepEqual(kindsOf({ SecretsProblem: 'on one disk' }), ['HsmSecretsNotCopied']);
  assert.deepEqual(kindsOf({}, false), ['ServerNotConnected']);
});

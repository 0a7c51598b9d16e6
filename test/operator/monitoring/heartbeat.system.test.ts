/** The heartbeats of a sandboxed server, of its weekly check and of a tenant's HSM host. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { globSync, mkdirSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import type { NamedFinding } from '../../../src/cli/doctor/diagnose.ts';
import { filesBeside } from '../../../src/cli/installation/layout.ts';
import { checkUnitText } from '../../../src/cli/setup/routine-checks.ts';
import { loadSettings } from '../../../src/settings/settings.ts';
import { lockholm } from '../../support/command-line.ts';
import { lockholmMain, programEnvironment } from '../../support/environment.ts';
import { freeAddress } from '../../support/free-address.ts';
import { startHeartbeatReceiver } from '../../support/heartbeat-receiver.ts';
import { spawnHsmMachine } from '../../support/hsm-machine.ts';
import { fileNeedsOneServer } from '../../support/one-server.ts';
import { waitFor } from '../../support/polling.ts';
import { runPrinted } from '../../support/printed-commands.ts';
import { requirePrograms } from '../../support/programs.ts';
import { startServer, type TestServer } from '../../support/server.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

await requirePrograms('script');
await fileNeedsOneServer('gives its server one heartbeat URL');

const folder = await temporaryFolder();
const at = (name: string): string => join(folder.path, name);
const receiver = await startHeartbeatReceiver();
const config = at('server.yaml');
const settings = ['--config', config];
let server: TestServer;

async function run(args: readonly string[], env: Readonly<Record<string, string>> = {}): Promise<string> {
  const { code, stdout, stderr } = await lockholm(args, { env, cwd: folder.path });
  assert.equal(code, 0, stdout + stderr);
  return stdout + stderr;
}

const status = () => callOperator(server.data, 'GetStatus', {});
const asRoot = () => ({
  AWS_SHARED_CREDENTIALS_FILE: server.credentialsFile,
  AWS_CONFIG_FILE: server.configFile,
});

async function checkMonitoring(): Promise<readonly NamedFinding[]> {
  const { stdout } = await lockholm(['doctor', '--json', ...settings]);
  return (JSON.parse(stdout).Findings as NamedFinding[]).filter(({ Check }) => Check === 'monitoring');
}

/** Runs the command that a unit runs after its job, with the variables that systemd would set. */
function finishJob(unit: string, HEARTBEAT_URL: string, SERVICE_RESULT: string) {
  const [, words] = /^ExecStopPost=-\S+ (.*)/m.exec(unit) ?? assert.fail(unit);
  return runPrinted(`lockholm ${words}`, { cwd: folder.path, env: { HEARTBEAT_URL, SERVICE_RESULT } });
}

const checkUnit = (): string =>
  checkUnitText({
    layout: filesBeside(config),
    settings: loadSettings({ flags: { config }, env: {}, cwd: '/' }),
  });

function configure(data: string): void {
  const paths = { data: at(data), seal: at('seal/seal'), backup: at('disk/backup') };
  writeFileSync(config, JSON.stringify({ ...paths, 'log-level': 'debug', 'hsm-allow-list': '127.0.0.0/8' }));
}

before(async () => {
  configure('data');
  for (const name of ['disk', 'seal']) mkdirSync(at(name));
  await run(['backup', 'init', at('disk/backup')]);
  server = await startServer({ data: at('data'), args: settings, env: receiver.env });
});
after(async () => {
  await server?.stop();
  await receiver[Symbol.asyncDispose]();
  await folder.remove();
});

test('a healthy server beats, and needs no metrics to pass doctor', async () => {
  await receiver.next(({ isUp }) => isUp);
  assert.deepEqual(await checkMonitoring(), [{ Check: 'monitoring', Level: 'ok' }]);
});

test('a receiver that hangs, redirects or fails delays no request, and doctor reports it', async () => {
  receiver.answer = 'hang';
  await receiver.next();
  const pending = receiver.beats.length;
  // The call times out after ten seconds, so these requests were answered while it was waiting.
  await callOperator(server.data, 'CreateAccount', { Name: 'payroll' });
  assert.equal((await fetch(`${server.endpoint}/healthz`)).status, 200);
  assert.deepEqual([(await status()).Heartbeat, receiver.beats.length], [{}, pending]);
  for (const [answer, reason] of [
    ['redirect', '307'],
    ['fail', '500'],
  ] as const) {
    receiver.answer = answer;
    await waitFor(answer, async () => (await status()).Heartbeat?.Problem?.includes(reason));
    assert.equal((await fetch(`${server.endpoint}/healthz`)).status, 200);
  }
  assert.match(server.logged(), /did not answer in time/);
  const [finding] = await checkMonitoring();
  assert.deepEqual([finding?.Level, finding?.Cause], ['problem', 'heartbeat']);
  assert.ok(!JSON.stringify([finding, await status()]).includes(receiver.token));
  receiver.answer = 'ok';
});

test('a critical problem stops the heartbeat, and is reported with the kinds that status has', async () => {
  renameSync(at('disk/backup'), at('disk/away'));
  await callOperator(server.data, 'CreateAccount', { Name: 'legal' }).catch(() => undefined);
  const { kinds } = await receiver.next(({ isUp }) => !isUp);
  const stopped = receiver.beats.length;
  const critical = (await status()).Problems.filter(({ Level }) => Level !== 'warning');
  assert.ok(kinds.includes('BackupFailing'), kinds.join());
  assert.ok(kinds.every((kind) => critical.some(({ Kind }) => Kind === kind)));
  await receiver.next();
  assert.ok(receiver.beats.slice(stopped).every(({ isUp }) => !isUp));
  renameSync(at('disk/away'), at('disk/backup'));
  await receiver.next(({ isUp }) => isUp);
  assert.doesNotMatch(receiver.beats.map(({ raw }) => raw).join(), /payroll|legal|disk/);
});

test('the weekly check and the off-site pull report their results to URLs of their own', async () => {
  await using own = await startHeartbeatReceiver('uptime-kuma');
  const pullUnit = readFileSync(new URL('../../../packaging/lockholm-pull.service', import.meta.url), 'utf8');
  assert.ok(checkUnit().includes(`\nEnvironmentFile=-${at('lockholm-check.conf')}\n`));
  assert.equal((await finishJob(checkUnit(), own.url, 'success')).code, 0);
  assert.equal((await finishJob(pullUnit, own.url, 'timeout')).code, 0);
  assert.equal((await finishJob(pullUnit, own.url, '')).code, 2);
  assert.equal((await finishJob(pullUnit, '', 'success')).code, 0);
  const results = own.beats.map(({ isUp, kinds }) => (isUp ? 'up' : kinds.join()));
  assert.deepEqual(results, ['up', 'ServiceFailed']);
  own.answer = 'fail';
  const { code, output } = await finishJob(pullUnit, own.url, 'success');
  assert.deepEqual([code, own.beats.length, output.includes(own.token)], [1, 5, false]);
});

test('a tenant’s HSM host beats while the server is connected', async (t) => {
  await using own = await startHeartbeatReceiver();
  const places = ['--folder', at('host'), '--listen', await freeAddress(), '--recovery-folder', at('safe')];
  const flags = ['--profile', 'default', '--provider', 'nobody', '--heartbeat-url-file', own.file];
  await run(['init', '--as', 'tenant-hsm-host', ...places, ...flags], { ...asRoot(), HOME: at('home') });
  assert.deepEqual(own.beats, []);
  const serve = ['serve', '--config', at('host/lockholm.yaml')];
  const host = await spawnHsmMachine(serve, at('host/data'), { NODE_OPTIONS: own.env.NODE_OPTIONS ?? '' });
  t.after(() => host.stop());
  await own.next(({ isUp }) => isUp);

  // This is the last use of the running server, so look for its URL in the arguments of all processes.
  for (const path of globSync('/proc/[0-9]*/cmdline'))
    assert.ok(!(await readIfPresent(path)).includes(receiver.token), path);
  receiver.answer = 'hang';
  await receiver.next();
  assert.equal(await server.stop(), 0);
  receiver.answer = 'ok';
  assert.deepEqual((await own.next(({ isUp }) => !isUp)).kinds, ['ServerNotConnected']);
});

const readIfPresent = (path: string): Promise<string> =>
  Promise.try(() => readFileSync(path, 'latin1')).catch(() => '');

test('the URL is in no log, audit event, database or backup', () => {
  assert.ok(!server.logged().includes(receiver.token));
  const files = globSync([at('data/**'), at('disk/**')]).filter((path) => statSync(path).isFile());
  assert.ok(files.length > 0);
  for (const path of files) assert.ok(!readFileSync(path).includes(receiver.token), path);
});

test('a drill and an unpromoted copy never call a URL', async () => {
  const calls = receiver.beats.length;
  await run(['backup', 'drill', ...settings], receiver.env);
  await run(['backup', 'restore', at('disk/backup'), '--data', at('copy'), '--seal', at('seal/seal')]);
  configure('copy');
  server = await startServer({ data: at('copy'), args: settings, env: receiver.env });
  // A copy that beats would report its suspended accounts after five shortened minutes.
  await delay(3_000);
  assert.equal(receiver.beats.length, calls);
});

test('the weekly check of an unpromoted copy calls no URL', async () => {
  await using own = await startHeartbeatReceiver();
  assert.equal((await finishJob(checkUnit(), own.url, 'success')).code, 0);
  assert.deepEqual(own.beats, []);
});

test('a promotion starts the heartbeat', async () => {
  await run(['backup', 'promote', '--up-to-date', ...settings]);
  await receiver.next();
  await server.stop();
});

test('doctor mentions a server without a heartbeat until its metrics are scraped', async () => {
  server = await startServer({ data: at('copy'), args: [...settings, '--admin-listen', '127.0.0.1:0'] });
  const [finding] = await checkMonitoring();
  assert.equal(finding?.Level, 'note');
  await (await fetch(`${(await status()).AdminEndpoint}/metrics`)).text();
  assert.deepEqual(await checkMonitoring(), [{ Check: 'monitoring', Level: 'ok' }]);
  await runPrinted(finding?.Command?.replace('FILE', receiver.file) ?? '', { cwd: folder.path });
  assert.equal(loadSettings({ flags: { config }, env: {}, cwd: '/' }).heartbeatUrlFile, receiver.file);
});

test('init takes the URL at its prompt, and keeps it off the screen and out of the recovery folder', async () => {
  await using own = await startHeartbeatReceiver();
  const places = `--folder new --public-url https://${await freeAddress()} --admin-listen 127.0.0.1:0`;
  const disks = ['new-backup', 'new-safe'].map(at);
  for (const disk of disks) mkdirSync(disk);
  const program = `${process.execPath} --import ${new URL('../../support/separate-disks.ts', import.meta.url)} ${lockholmMain}`;
  const command = `${program} init ${places} --backup ${disks[0]}/lockholm --recovery-folder ${disks[1]}/lockholm --jurisdiction DE`;
  const child = spawn('script', ['--quiet', '--return', '--command', command, '/dev/null'], {
    cwd: folder.path,
    env: { ...programEnvironment, HOME: at('home'), TEST_DISKS: disks.join(':') },
  });
  let shown = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    shown += text;
    if (!shown.endsWith(': ')) return;
    const prompt = shown.slice(shown.lastIndexOf('\n'));
    child.stdin.write(`${prompt.includes('heartbeat') ? own.url : prompt.endsWith(']: ') ? '' : 'nobody'}\r`);
  });
  assert.deepEqual(await once(child, 'close'), [0, null], shown);
  assert.ok(!shown.includes(own.token));
  // The server that init starts for its last steps has read the file from inside its sandbox.
  assert.notDeepEqual(own.beats, []);
  const withUrl = globSync(at('new*/**')).filter(
    (path) => statSync(path).isFile() && readFileSync(path).includes(own.token),
  );
  assert.deepEqual(withUrl, [at('new/heartbeat-url')]);
});

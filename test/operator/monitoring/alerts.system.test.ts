/**
 * Causes faults on one running server, and waits for their alerts in a Prometheus set up as in
 * docs/operations/monitoring.md.
 */

import assert from 'node:assert/strict';
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, mock, test } from 'node:test';
import { setDefaultCACertificates } from 'node:tls';
import { DAY_MS } from '../../../src/base/clock.ts';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { allProblems } from '../../../src/operator/subsystems.ts';
import { HsmUser, ZONES } from '../../support/cloudhsm.ts';
import { lockholm } from '../../support/command-line.ts';
import { lockholmFunction, runShell, shellBlocks } from '../../support/documents.ts';
import { lockholmMain, programEnvironment } from '../../support/environment.ts';
import { freeAddress } from '../../support/free-address.ts';
import { waitFor } from '../../support/polling.ts';
import { killHsm } from '../../support/processes.ts';
import { requirePrograms } from '../../support/programs.ts';
import { endpointOf, startServer } from '../../support/server.ts';
import { openTestAuthority } from '../../support/test-authority.ts';
import { partsOf } from '../../system/chaos/processes.ts';
import { type Reachable, readCredentials, root } from '../../system/clients/environment.ts';
import { rawCaller } from '../../system/clients/raw.ts';

await requirePrograms('prometheus', 'promtool', 'rsyslogd', 'bash');

const read = (path: string): string => readFileSync(join(root, path), 'utf8');
const page = read('docs/operations/monitoring.md');
const blockOf = (language: string): string => page.split(`\`\`\`${language}\n`)[1]?.split('```')[0] ?? '';
const [checkCommand = '', shipCommand = ''] = shellBlocks('docs/operations/monitoring.md');

const folder = mkdtempSync(join(tmpdir(), 'lockholm-'));
const disk = join(folder, 'disk');
const cert = join(folder, 'cert');
const key = join(folder, 'key');
mkdirSync(disk);
const onSmallDisk = ['-rm', 'sh', '-c', 'mount -t tmpfs -o size=96m,mode=700 none "$0" && exec "$@"', disk];
const canMount = spawnSync('unshare', [...onSmallDisk, 'true']).status === 0;
const authority = await openTestAuthority(folder);
const children: { readonly child: ChildProcess; readonly exited: Promise<unknown> }[] = [];
let server: Reachable & { readonly pid: number };
let tenant: HsmUser;
let admin = '';
let prometheus = '';
let log = '';

function start(program: string, args: readonly string[], env = {}): ChildProcess {
  const child = spawn(program, args, { cwd: folder, env: { ...programEnvironment, ...env } });
  children.push({ child, exited: once(child, 'exit') });
  child.stderr.on('data', (chunk) => {
    log += chunk;
  });
  return child;
}

/** The authority's certificates expire 397 days after the time that it reads. */
function installCertificate(expiresInMs: number): void {
  const issued = Date.now() + expiresInMs - 397 * DAY_MS;
  const now = mock.method(Date, 'now', () => issued);
  const made = authority.issue([]);
  now.mock.restore();
  writeFileSync(key, made.key);
  writeFileSync(cert, made.cert);
}

before(async () => {
  installCertificate(300 * DAY_MS);
  setDefaultCACertificates([readFileSync(join(folder, 'tls', 'ca.pem'))]);
  // The ports are fixed, so that they survive a restart of the API process.
  admin = await freeAddress();
  const serve = [
    process.execPath,
    lockholmMain,
    'serve',
    `--data=${disk}/data`,
    `--listen=${await freeAddress()}`,
    `--admin-listen=${admin}`,
    `--tls-cert=${cert}`,
    `--tls-key=${key}`,
    `--on-demand-backups=${folder}`,
  ];
  const child = canMount ? start('unshare', [...onSmallDisk, ...serve]) : start('env', serve);
  const data = `/proc/${child.pid}/root${disk}/data`;
  server = {
    endpoint: await endpointOf(child),
    pid: child.pid ?? assert.fail(),
    data,
    credentialsFile: `${data}/credentials`,
    configFile: `${data}/config`,
  };
  tenant = new HsmUser(server);
  // rules.system.test.ts tests the delays.
  writeFileSync(
    join(folder, 'prometheus-alerts.yaml'),
    read('packaging/prometheus-alerts.yaml').replaceAll(/for: \d+m/g, 'for: 0m'),
  );
  writeFileSync(
    join(folder, 'prometheus.yml'),
    `global: {scrape_interval: 1s, evaluation_interval: 1s}\n${blockOf('yaml').replace('127.0.0.1:9466', admin)}`,
  );
  start('prometheus', [
    '--config.file=prometheus.yml',
    '--storage.tsdb.path=series',
    '--web.listen-address=127.0.0.1:0',
  ]);
  prometheus = await waitFor(
    'Prometheus',
    async () => log.includes('Server is ready') && /"Listening on".* address=(\S+)/.exec(log)?.[1],
  );
});
after(async () => {
  tenant?.close();
  for (const { child } of children) child.kill();
  await Promise.all(children.map(({ exited }) => exited));
  rmSync(folder, { recursive: true });
});

async function query(expression: string): Promise<readonly unknown[]> {
  const response = await fetch(`http://${prometheus}/api/v1/query?query=${encodeURIComponent(expression)}`);
  assert.equal(response.status, 200, expression);
  return ((await response.json()) as { data: { result: unknown[] } }).data.result;
}
const holds = (expression: string) => waitFor(expression, async () => (await query(expression)).length > 0);
function alert(kind: string): string {
  const shared = allProblems.find((problem) => problem.kind === kind)?.alert;
  const labels = shared ? `alertname="Lockholm${shared}",cause="${kind}"` : `alertname="Lockholm${kind}"`;
  return `ALERTS{${labels},alertstate="firing"}`;
}
const fires = (kind: string) => holds(alert(kind));
const ends = (kind: string) => holds(`absent(${alert(kind)}) and on() lockholm_problem{kind="${kind}"} == 0`);
const get = async (path: string) => {
  const response = await fetch(`http://${admin}${path}`);
  return `${response.status} ${await response.text()}`;
};
const check = () =>
  runShell(`${lockholmFunction}\n${checkCommand}`, {
    cwd: folder,
    env: { ...programEnvironment, LOCKHOLM_DATA: server.data },
  });
const pidOf = (part: 'api-process' | 'fast'): number => partsOf(server.pid).get(part) ?? assert.fail(part);

async function events(name: string, account: string) {
  const { stdout } = await lockholm([
    'audit',
    'tail',
    '--json',
    '--event',
    name,
    '--account',
    account,
    '--data',
    server.data,
  ]);
  return stdout
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line).serviceEventDetails);
}

test('a server without a backup needs attention, and none once it has one', async () => {
  const { code, stdout } = await check();
  assert.equal(code, 1);
  assert.match(stdout, /BackupStale \(warning\).*docs\/operations\/backup-and-restore\.md/s);
  await fires('BackupStale');
  const made = await lockholm(['backup', 'create', join(folder, 'backup'), '--data', server.data]);
  assert.equal(made.code, 0, made.stderr);
  await holds('lockholm_backup_age_seconds < 3600');
  await ends('BackupStale');
  // The machine's own disk may be nearly full.
  if (!canMount) return;
  await holds('absent(ALERTS)');
  assert.deepEqual(await check(), { code: 0, stdout: 'problems  none\n', stderr: '' });
});

test('an expired certificate does not replace a valid one, and an expiring one is announced', async () => {
  installCertificate(-DAY_MS);
  await fires('CertificateRejected');
  await waitFor('the error', async () => /"error".*was not renewed.*expired at/.test(log));
  assert.equal((await fetch(`${server.endpoint}/healthz`)).status, 200);
  assert.doesNotMatch(log, /was renewed/);
  installCertificate(DAY_MS);
  await fires('CertificateExpiring');
  await ends('CertificateRejected');
});

test('a failed key store and an altered HSM fire their alerts', async () => {
  const { id, hsm } = await tenant.active({ TagList: [{ Key: 'lockholm:mode', Value: 'automatic' }] });
  const second = await tenant.createHsm(id, ZONES[1]);
  await tenant.hsmReaches(id, second, 'ACTIVE');
  const kms = rawCaller(server);
  const store = await kms('CreateCustomKeyStore', {
    CustomKeyStoreName: 'chosen',
    CloudHsmClusterId: id,
    TrustAnchorCertificate: tenant.ca.certificate,
    KeyStorePassword: 'wrong-password',
  });
  assert.equal((await kms('ConnectCustomKeyStore', store.json ?? {})).status, 200);
  await fires('KeyStoreUnusable');

  const tamper = async (victim: string) => {
    const path = join(server.data, 'hsm', victim, 'log');
    const altered = readFileSync(path).map((byte, at, { length }) => (at === length - 1 ? byte ^ 1 : byte));
    writeFileSync(path, altered, { flag: 'r+' });
    await assert.rejects(tenant.login(id, victim), { name: 'HsmError' });
  };
  await tamper(hsm);
  await Promise.all([
    fires('HsmTampered'),
    fires('HsmUnavailable'),
    holds('lockholm_hsms{state="halted"} == 1'),
  ]);
  assert.match(log, /"level":"error".*hsm-tampered/);
  // After their restarts, neither the HSM nor the API process has the tampering in memory.
  killHsm(server.pid, hsm);
  process.kill(pidOf('api-process'), 'SIGKILL');
  await holds(
    'changes(lockholm_start_time_seconds[1h]) == 1 and on() lockholm_problem{kind="HsmTampered"} == 1',
  );
  await waitFor('degraded', async () => /^200.*"degraded".*altered/.test(await get('/readyz')));
  assert.doesNotMatch(await (await fetch(`${server.endpoint}/healthz`)).text(), /"ok"|hsm-/);
  assert.deepEqual(await events('HsmTampered', '000000000000'), [
    { clusterId: id, hsmId: hsm, tampering: 'altered', state: 'halted' },
  ]);
  await tenant.deleteHsm(id, hsm);
  await ends('HsmTampered');
  await tamper(second);
  await fires('ClusterUnavailable');
});

test('100 wrong signatures fire an alert', async () => {
  const credentials = { ...readCredentials(server.credentialsFile), secretAccessKey: 'wrong' };
  for (let i = 0; i < 100; i += 1) await rawCaller(server)('ListKeys', {}, { credentials });
  await fires('AuthenticationFailures');
  await holds('lockholm_authentication_failures_total == 100');
});

test('the metrics are valid, documented and without input of tenants, and every panel has data', async () => {
  await rawCaller(server)('DescribeKey', { KeyId: 'alias/chosen' });
  await rawCaller(server)('chosen', {});
  await holds(
    'lockholm_call_errors_total{operation="DescribeKey",code="NotFoundException",fault="client"} == 1',
  );
  const { AdminEndpoint } = await callOperator(server.data, 'GetStatus', {});
  const input = await (await fetch(`${AdminEndpoint}/metrics`)).text();
  execFileSync('promtool', ['check', 'metrics'], { input });
  assert.doesNotMatch(input, /chosen|"000000000000|cluster-/);
  assert.deepEqual(
    input.match(/(?<=^# TYPE )\w+/gm)?.sort(),
    read('docs/reference/server.md')
      .match(/(?<=^\| `)lockholm_\w+/gm)
      ?.sort(),
  );
  for (const { targets } of JSON.parse(read('packaging/grafana-dashboard.json')).panels)
    await holds(targets[0].expr.replace('$instance', admin).replace('$__rate_interval', '5m'));
});

test('rsyslog forwards the journal', async (t) => {
  let received = '';
  const collector = createServer((socket) =>
    socket.on('data', (chunk) => {
      received += chunk;
    }),
  ).listen(0, '127.0.0.1');
  t.after(() => collector.close());
  await once(collector, 'listening');
  const here = (text: string) => text.replaceAll(/\/var\/\w+\/\w+/g, folder);
  writeFileSync(
    join(folder, 'rsyslog.conf'),
    here(blockOf('conf').replace('5140', String((collector.address() as AddressInfo).port))),
  );
  const tail = start(
    'sh',
    ['-c', here(shipCommand).replace('lockholm', 'exec "$0" "$1"'), process.execPath, lockholmMain],
    { LOCKHOLM_DATA: server.data },
  );
  start('/usr/sbin/rsyslogd', ['-n', '-iNONE', '-f', join(folder, 'rsyslog.conf')]);
  await rawCaller(server)('ListAliases', {});
  await waitFor('the event', async () => received.includes('ListAliases'));
  tail.kill();
  assert.deepEqual(await once(tail, 'exit'), [0, null]);
  await waitFor('every line', async () => received === readFileSync(join(folder, 'audit.json'), 'utf8'));
  assert.match(readFileSync(join(folder, 'cursor'), 'utf8'), /^1 /);
});

test('a hung engine fires an alert, which ends after its restart', async () => {
  process.kill(pidOf('fast'), 'SIGSTOP');
  await fires('EngineUnavailable');
  await holds('lockholm_engine_restarts_total{lane="fast"} == 1');
  await ends('EngineUnavailable');
});

test('on a full disk the server is alive but not ready', {
  skip: !canMount && 'cannot mount a small disk',
}, async () => {
  const filler = join(server.data, '..', 'filler');
  assert.throws(() => writeFileSync(filler, Buffer.alloc(96 << 20)), { code: 'ENOSPC' });
  await Promise.all(['DiskFull', 'DiskLow', 'UploadsRefused'].map(fires));
  assert.match(await get('/readyz'), /^503/);
  assert.match(await get('/livez'), /^200/);
  assert.equal((await check()).code, 1);
  rmSync(filler);
  await ends('DiskFull');
});

test('a start with an expired certificate, and a stopped server, fire their alerts', async () => {
  installCertificate(-DAY_MS);
  process.kill(pidOf('api-process'), 'SIGKILL');
  await fires('CertificateUnusable');
  await holds(`absent(${alert('Down')})`);
  process.kill(server.pid);
  await Promise.all([fires('Down'), children[0]?.exited]);
  assert.equal((await check()).code, 1);
});

test('a missing repository, and a restored server that is not promoted, fire their alerts', async (t) => {
  const repository = join(folder, 'repository');
  const data = join(folder, 'restored');
  assert.equal((await lockholm(['backup', 'init', repository])).code, 0);
  const first = await startServer({
    data: join(folder, 'first'),
    args: [`--admin-listen=${admin}`, `--backup=${repository}`],
  });
  t.after(() => first.stop());
  await holds('lockholm_backup_age_seconds < 3600');
  await ends('BackupStale');
  renameSync(repository, `${repository}.away`);
  await rawCaller(first)('CreateKey', {});
  await fires('BackupFailing');
  renameSync(`${repository}.away`, repository);
  await ends('BackupFailing');
  await first.stop();

  const seal = `--seal=${first.data}/seal`;
  const restored = await lockholm(['backup', 'restore', repository, seal, `--data=${data}`]);
  assert.equal(restored.code, 0, restored.stderr);
  const second = await startServer({ data, args: [`--admin-listen=${admin}`, seal] });
  t.after(() => second.stop());
  await Promise.all([fires('NotPromoted'), fires('AllAccountsSuspended')]);
});

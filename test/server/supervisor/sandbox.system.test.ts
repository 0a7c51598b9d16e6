/** A confined server keeps working when its files change, and reports what its sandbox achieves. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { initRepository } from '../../../src/backup/repository/folder.ts';
import { landlockAbi } from '../../../src/base/processes/landlock.ts';
import { callUnchecked } from '../../../src/cli/client/operator-client.ts';
import type { Status } from '../../../src/operator/operations/get-status.ts';
import { HsmUser } from '../../support/cloudhsm.ts';
import { lockholm } from '../../support/command-line.ts';
import { waitFor } from '../../support/polling.ts';
import { processesOf } from '../../support/processes.ts';
import { startProcess, type TestServer } from '../../support/server.ts';
import { assertDigestFallback } from './digest-fallback.ts';

const folder = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'lockholm-sandbox-')));
after(() => fs.rmSync(folder, { recursive: true }));
const path = (...names: readonly string[]) => join(folder, ...names);

/** Returns nothing while the API process restarts. */
const statusOf = ({ data }: TestServer) =>
  callUnchecked<Status>(data, 'GetStatus', {}).catch(() => undefined);
const apiProcessOf = ({ pid }: TestServer) => processesOf(pid, 'server/api-process/main')[0];

async function run({ data }: TestServer, ...words: readonly string[]): Promise<string> {
  const { stdout, stderr } = await lockholm([...words, '--data', data]);
  return stdout + stderr;
}

/** Replaces a mounted Secret as the kubelet does: it fills a new folder, and points a link to it. */
function renewSecret(days: number): void {
  const version = `..${days}`;
  fs.mkdirSync(path('tls', version), { recursive: true });
  const request = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost -days ${days}`;
  const files = ['-keyout', 'tls.key', '-out', 'tls.crt'];
  execFileSync('openssl', [...request.split(' '), ...files], { cwd: path('tls', version), stdio: 'ignore' });
  fs.symlinkSync(version, path('tls', '..next'));
  fs.renameSync(path('tls', '..next'), path('tls', '..data'));
}

const skip = landlockAbi() === 0 && 'this system has no Landlock';

describe('a server with a long data path, and its seal in another folder', { skip }, () => {
  let server: TestServer;
  const writeSettings = (more = '') =>
    fs.writeFileSync(
      path('lockholm.yaml'),
      `seal: seal/seal\nbackup: backup\ntls-cert: tls/tls.crt\ntls-key: tls/tls.key\n${more}`,
    );
  after(() => server?.stop());

  test('cannot read the seal, or write the settings or the program', async () => {
    for (const name of ['seal', 'snapshots', 'elsewhere']) fs.mkdirSync(path(name), { mode: 0o700 });
    renewSecret(100);
    for (const name of ['tls.crt', 'tls.key']) fs.symlinkSync(`..data/${name}`, path('tls', name));
    await initRepository(path('backup'), 'backup');
    writeSettings();
    server = await startProcess({ data: path('d'.repeat(120)), args: ['--config', path('lockholm.yaml')] });
    assert.match(
      await run(server, 'status', '--details'),
      /sandbox +Landlock ABI \d+: the API process cannot read the seal/,
    );
  });

  test('reads a certificate that Kubernetes has renewed, without a restart', async () => {
    const expiry = async () => JSON.stringify((await statusOf(server))?.Certificates);
    const [apiProcess, before] = [apiProcessOf(server), await expiry()];
    renewSecret(200);
    await run(server, 'admin', 'reload');
    await waitFor('a new expiry', async () => (await expiry()) !== before);
    assert.equal(apiProcessOf(server), apiProcess);
  });

  test('backs up to a folder that has taken the place of the first, as a new mount does', async () => {
    const apiProcess = apiProcessOf(server);
    fs.renameSync(path('backup'), path('unmounted'));
    fs.mkdirSync(path('mounted'), { mode: 0o700 });
    for (const name of fs.readdirSync(path('unmounted')))
      fs.renameSync(path('unmounted', name), path('mounted', name));
    fs.renameSync(path('mounted'), path('backup'));
    await waitFor(
      'a new API process that answers',
      async () => apiProcessOf(server) !== apiProcess && (await statusOf(server)) !== undefined,
    );
    assert.match(server.logged(), /the API process restarts, because its sandbox.*"setting":"backup"/);
    const restarted = Date.now();
    await run(server, 'account', 'create-access-key', '000000000000');
    await waitFor(
      'a recovery point after the restart',
      async () => Date.parse((await statusOf(server))?.Backup.NewestPoint ?? '') > restarted,
    );
  });

  test('writes a snapshot to a folder that a reload has named', async () => {
    writeSettings('on-demand-backups: snapshots\n');
    await run(server, 'admin', 'reload');
    const output = await run(server, 'backup', 'create', path('snapshots', 'first'));
    assert.ok(fs.existsSync(path('snapshots', 'first', 'repository.json')), output);
  });

  test('names the setting when a snapshot is out of its reach', async () => {
    const [id = ''] = /"BackupId": ?"([^"]+)"/
      .exec(await run(server, 'backup', 'create', path('snapshots', 'second'), '--json'))
      ?.slice(1) ?? [''];
    writeSettings('on-demand-backups: elsewhere\n');
    await run(server, 'admin', 'reload');
    assert.match(
      await run(server, 'backup', 'delete', id, '--yes'),
      /sandbox allows only .* on-demand-backups/,
    );
  });
});

test('status and doctor say that a seal in the data folder can be read', { skip }, async (t) => {
  const server = await startProcess();
  t.after(() => server.stop());
  assert.match(
    await run(server, 'status', '--details'),
    /sandbox +Landlock ABI \d+: the API process can READ \S+\/data\/seal/,
  );
  const examined = await run(server, 'doctor');
  assert.match(examined, /The sandbox cannot hide \S+\/data\/seal/);
  assert.match(examined, /^Passed: .*\bdigests\b/m);
});

for (const LANDLOCK_CALLS of ['fail', 'kill'])
  test(`a server runs and says so if a filter makes Landlock's calls ${LANDLOCK_CALLS}`, {
    skip,
  }, async (t) => {
    const NODE_OPTIONS = `--import ${import.meta.resolve('./forbid-landlock.ts')}`;
    const server = await startProcess({ env: { NODE_OPTIONS, LANDLOCK_CALLS } });
    t.after(() => server.stop());
    assert.match(await run(server, 'status', '--details'), /sandbox +NONE: this system offers no Landlock/);
    assert.match(server.logged(), /the API process has no sandbox/);
    await assertDigestFallback(server, /could not be started in a Landlock sandbox/);
    const user = new HsmUser(server);
    t.after(() => user.close());
    const { hsm } = await user.withCsr();
    for (const command of [['status', '--details'], ['doctor']])
      assert.match(await run(server, ...command), RegExp(`The HSM ${hsm} signs digests in JavaScript`));
  });

import assert from 'node:assert/strict';
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, existsSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { after, test } from 'node:test';
import { hsmFlags } from '../../../src/base/processes/sandbox.ts';
import { FATAL_EXIT } from '../../../src/keys/engine/protocol/ipc.ts';
import { descriptors, HOST_SECRET_SIZE } from '../../../src/keys/hsm/protocol/ipc.ts';
import { root } from '../../../tools/bootstrap/project.mjs';
import { HostedHsm } from '../../support/hsm-host.ts';
import { assertAllRefused, probeFlags } from '../../support/sandbox-outcome.ts';

// Own process: it changes the environment.
// From source: it probes the sandbox of the sources.

const folder = mkdtempSync(join(tmpdir(), 'lockholm-hsm-'));
after(() => rmSync(folder, { recursive: true, force: true }));
const probe = join(import.meta.dirname, '../../support/hsm-sandbox-probe.ts');
const plan = {
  hsmId: 'hsm-probe234567',
  clusterId: 'cluster-abcdefghijk',
  folder,
  bootstrap: 'first',
} as const;

test('a running HSM cannot open a file, socket, process, worker or database', async () => {
  await assertAllRefused(new HostedHsm({ ...plan, program: probe }).spawn(probeFlags(probe)));
});

test('the flags allow only reading the random device, and the source of an HSM and of its packages', () => {
  const flags = hsmFlags();
  assert.deepEqual(flags.slice(0, 3), [
    '--permission',
    '--no-experimental-sqlite',
    '--allow-fs-read=/dev/urandom',
  ]);
  const readable = flags.slice(3).map((flag) => relative(root, flag.replace('--allow-fs-read=', '')));
  for (const path of readable) {
    assert.match(
      path,
      /^(?:src\/(?:base|keys\/(?:algorithms|engine|hsm|pkcs11\/constants\.ts|package\.json))|node_modules\/[@a-z0-9/-]+)$/,
    );
  }
  assert.equal(readable.filter((path) => path.startsWith('src/')).length, 6);
  assert.deepEqual(
    readable.filter((path) => path.includes('@lockholm')),
    ['node_modules/@lockholm/base'],
  );
});

test('an HSM ends when its host ends', {
  skip: existsSync('/proc/self') ? false : 'needs /proc',
}, async () => {
  // An installed server has no compile cache, only a clone has one.
  delete process.env.NODE_COMPILE_CACHE;
  const hsm = new HostedHsm(plan);
  await hsm.start();
  const { pid } = hsm;
  const environment = readFileSync(`/proc/${pid}/environ`, 'utf8').split('\0').filter(Boolean);
  assert.deepEqual(
    environment.filter((entry) => !entry.startsWith('NODE_CHANNEL_')),
    [],
  );
  await hsm.stop();
  assert.ok(!existsSync(`/proc/${pid}`));
});

const main = join(import.meta.dirname, '../../../src/keys/hsm/main.ts');

/** Starts an HSM without files. It is killed if it hangs. */
function spawnWithSecret(size: number): ChildProcess {
  const path = join(folder, 'secret');
  writeFileSync(path, randomBytes(size));
  const secret = openSync(path, 'r');
  const stdio = [...Array(descriptors.hostSecret).fill('ignore'), secret, 'ipc'];
  const child = spawn(process.execPath, [...hsmFlags(), main], {
    stdio,
    signal: AbortSignal.timeout(45_000),
    killSignal: 'SIGKILL',
  });
  closeSync(secret);
  return child;
}

test('an HSM does not start without a host, or with a short host secret', async () => {
  assert.match(String(spawnSync(process.execPath, [main]).stderr), /only a host can start an HSM/);
  assert.deepEqual(await once(spawnWithSecret(HOST_SECRET_SIZE - 1), 'exit'), [FATAL_EXIT, null]);
});

test('an HSM ignores a client whose socket was closed before it arrived', async () => {
  const child = spawnWithSecret(HOST_SECRET_SIZE);
  child.once('message', () => child.send({ type: 'client' }, () => child.disconnect()));
  assert.deepEqual(await once(child, 'exit'), [0, null]);
});

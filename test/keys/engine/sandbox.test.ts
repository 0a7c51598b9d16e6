import assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { hardened } from '../../../src/base/processes/hardening.ts';
import { landlockAbi } from '../../../src/base/processes/landlock.ts';
import { engineFlags, startSandboxed, startSigner } from '../../../src/base/processes/sandbox.ts';
import { lanes } from '../../../src/keys/engine/protocol/ipc.ts';
import { temporaryFolder } from '../../platform/audit/sample.ts';
import { startEngines } from '../../support/engines.ts';
import { assertAllRefused, probeFlags } from '../../support/sandbox-outcome.ts';

// Own process: it changes the environment.
// From source: it probes the sandbox of the sources.

const probe = join(import.meta.dirname, '../../support/sandbox-probe.ts');

const stdio = ['ignore', 'ignore', 'inherit', 'ignore', 'ipc'] as const;
const withLandlock = { skip: landlockAbi() === 0 && 'this system has no Landlock' };

for (const [lane, start] of [
  ['fast', startSandboxed],
  ['slow', startSigner],
] as const)
  test(`a running ${lane} engine cannot open a file, socket, process, worker, database or C function`, async () => {
    await assertAllRefused(start([...engineFlags(), ...probeFlags(probe)], [probe, lane], [...stdio]));
  });

const native = join(import.meta.dirname, '../../support/native-probe.ts');
const nativeFlags = ['--no-warnings', ...engineFlags(), ...probeFlags(native)];

test('native code in a signer can only read, and only what the flags allow', withLandlock, async (t) => {
  const folder = await temporaryFolder(t);
  const [seal, cache] = [join(folder, 'seal'), join(folder, 'compile-cache')];
  for (const path of [seal, cache]) writeFileSync(path, '');
  const paths = [native, cache, seal, '/etc/passwd', '/usr/bin/env', `/proc/${process.pid}/environ`];
  const flags = [...nativeFlags, `--allow-fs-read=${cache}`, `--allow-fs-write=${cache}`];
  const [opened] = await once(startSigner(flags, [native, ...paths], [...stdio]), 'message');
  assert.deepEqual(opened, { readable: [native, cache], writable: [] });
});

test('once a signer has started, a crash does not take OpenSSL from later ones', withLandlock, async () => {
  const run = (program: string) =>
    once(startSigner(nativeFlags, [program], ['ignore', 'ignore', 'ignore', 'ipc']), 'close');
  await run(native);
  assert.deepEqual(await run('/missing.ts'), [1, null]);
  // The probe fails without the permission `ffi`.
  assert.deepEqual(await run(native), [0, null]);
});

test('the flags allow nothing but reading the random device and the source of an engine', () => {
  const flags = engineFlags();
  assert.deepEqual(flags.slice(0, 3), ['--zero-fill-buffers', '--permission', '--no-experimental-sqlite']);
  const source = join(import.meta.dirname, '../../..');
  assert.deepEqual(
    flags.slice(3),
    [
      '/dev/urandom',
      join(source, 'src/base'),
      join(source, 'src/keys/algorithms'),
      join(source, 'src/keys/engine'),
      join(source, 'src/keys/seal/file'),
      join(source, 'src/keys/package.json'),
      join(source, 'node_modules/@lockholm/base'),
      ...['curves', 'hashes', 'post-quantum'].map((name) => join(source, 'node_modules', '@noble', name)),
    ].map((path) => `--allow-fs-read=${path}`),
  );
});

test('the supervisor starts its engines with these flags and an empty environment', {
  skip: existsSync('/proc/self/cmdline') ? false : 'needs /proc',
}, async () => {
  // As an installed server has it: only a clone has a compile cache.
  delete process.env.NODE_COMPILE_CACHE;
  const engines = await startEngines();
  try {
    // The launcher has replaced itself with the engine by the time that the engine answers.
    const { digestFallback } = await engines.engine.call('describeDomain', {});
    assert.equal(digestFallback, landlockAbi() > 0 ? undefined : 'no-sandbox');
    for (const lane of lanes) {
      const process_ = join('/proc', String(engines.pid(lane)));
      const [program, ...rest] = readFileSync(join(process_, 'cmdline'), 'utf8').split('\0');
      const canSign = lane === 'slow' && landlockAbi() > 0;
      const flags = hardened([
        ...(canSign ? ['--allow-ffi', '--disable-warning=PERM0003'] : []),
        ...engineFlags(),
      ]);
      assert.equal(program, process.execPath);
      assert.deepEqual(rest.slice(0, flags.length), flags);
      assert.match(rest[flags.length] ?? '', /src\/keys\/engine\/main\.ts$/);
      assert.equal(rest[flags.length + 1], lane);
      const names = readFileSync(join(process_, 'environ'), 'utf8').split('\0').filter(Boolean);
      assert.deepEqual(
        names.map((entry) => entry.split('=')[0]).filter((name) => !name?.startsWith('NODE_CHANNEL_')),
        [],
      );
    }
  } finally {
    await engines.stop();
  }
});

import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import type { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { HostProcess } from '../../../src/keys/hsm-host/host-process.ts';

test('a second stop interrupts a first one that is waiting for HSMs', { timeout: 30_000 }, async (t) => {
  const data = mkdtempSync(join(tmpdir(), 'lockholm-hsm-host-'));
  t.after(() => rmSync(data, { recursive: true, force: true }));
  const paired = Promise.withResolvers<Socket>();
  const host = new HostProcess({
    data,
    hostSecret: () => Buffer.alloc(32),
    onPair: paired.resolve,
    onFatal: (message) => paired.reject(new Error(message)),
    log: () => undefined,
    backoff: { firstMs: 10, capMs: 10, stableMs: 60_000 },
  });
  host.requestPair();
  t.after(() => host.stopNow());
  (await paired.promise).destroy();
  const pid = host.pid ?? 0;
  process.kill(pid, 'SIGSTOP');
  // Longer than this test's own time limit.
  const stopped = host.stop(600_000);
  host.stopNow();
  await stopped;
  assert.throws(() => process.kill(pid, 0), { code: 'ESRCH' });
});

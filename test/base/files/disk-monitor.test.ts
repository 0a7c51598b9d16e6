import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { DiskSpaceMonitor } from '../../../src/base/files/disk-monitor.ts';

const MIB = 1024 * 1024;

function watched() {
  const free: Record<string, number> = { data: 100 * MIB, journal: 100 * MIB };
  const seen = { free, refused: false, fits: true, probes: 0, changes: [] as boolean[] };
  const monitor = new DiskSpaceMonitor(
    [
      { folder: 'data', name: 'database' },
      { folder: 'journal', name: 'audit log', refused: () => seen.refused },
    ],
    {
      onChange: (isFull) => seen.changes.push(isFull),
      disk: {
        free: (folder) => free[folder] ?? 0,
        fits: async () => {
          seen.probes += 1;
          return seen.fits;
        },
      },
    },
  );
  const health = async (): Promise<string | undefined> => {
    await monitor.check();
    return monitor.problem;
  };
  return { seen, health, monitor };
}

test('a full database disk is reported until a reserve can be written', async () => {
  const { seen, health } = watched();
  assert.equal(await health(), undefined);
  seen.free.data = 900 * 1024;
  assert.equal(await health(), 'the disk under the database is full');
  seen.free.data = 2 * MIB;
  assert.equal(await health(), 'the disk under the database is full');
  assert.equal(seen.probes, 0);
  seen.free.data = 9 * MIB;
  seen.fits = false;
  assert.equal(await health(), 'the disk under the database is full');
  seen.fits = true;
  assert.equal(await health(), undefined);
  seen.free.data = 2 * MIB;
  assert.equal(await health(), undefined);
});

test('a journal whose write failed on a full disk is healthy again once a reserve can be written', async () => {
  const { seen, health } = watched();
  seen.refused = true;
  assert.equal(await health(), 'the disk under the audit log is full');
  seen.refused = false;
  seen.fits = false;
  assert.equal(await health(), 'the disk under the audit log is full');
  seen.fits = true;
  assert.equal(await health(), undefined);
});

test('a full disk is announced once, even if a health check finds it first', async () => {
  const { seen, monitor } = watched();
  seen.refused = true;
  assert.notEqual(monitor.problem, undefined);
  await monitor.check();
  await monitor.check();
  seen.refused = false;
  await monitor.check();
  assert.deepEqual(seen.changes, [true, false]);
});

test('the reserve is really written, and leaves nothing behind', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-space-'));
  t.after(() => rmSync(folder, { recursive: true }));
  let refused = true;
  const monitor = new DiskSpaceMonitor([{ folder, name: 'audit log', refused: () => refused }]);
  assert.notEqual(monitor.problem, undefined);
  refused = false;
  await monitor.check();
  assert.equal(monitor.problem, undefined);
  assert.deepEqual(readdirSync(folder), []);
});

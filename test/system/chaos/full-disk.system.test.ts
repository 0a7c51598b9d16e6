import assert from 'node:assert/strict';
import { test } from 'node:test';
import { requirePrograms } from '../../support/programs.ts';
import { runOnSmallDisk } from './small-disk.ts';

// Subjects: src/platform/ src/s3/content/ src/keys/hsm-host/ src/base/files/
// Subjects: test/system/chaos/
await requirePrograms('unshare');

test('on a full disk, calls fail, the health check explains why, a start works, and freeing space recovers without loss', async (t) => {
  const outcome = runOnSmallDisk(t, 'full-disk.ts');
  if (outcome === undefined) return;
  const { statuses, before, toldWhileFull, withLittleRoom, diskProblem, ...seen } = outcome;
  assert.match(
    toldWhileFull,
    /^The audit log cannot be written: no space .*Free some disk space\. Until then all commands/,
  );
  assert.equal(before, 10);
  assert.deepEqual(Object.keys(statuses), ['500']);
  assert.match(withLittleRoom.join(' '), /^503 the disk under the (?:database|audit log) is full$/);
  assert.match(diskProblem, /^the disk under the (?:database|audit log) is full$/);
  assert.deepEqual(seen, {
    grown: 0,
    whileFull: [503, 'the audit log cannot be written'],
    onlyUsesKey: true,
    recovers: true,
    worksAgain: true,
    healthyInTheEnd: true,
    lastWorks: true,
    lost: [],
    unopened: 0,
  });
});

test('on a full disk, S3 refuses uploads that do not fit and keeps stored objects intact', async (t) => {
  const outcome = runOnSmallDisk(t, 'full-disk-objects.ts');
  if (outcome === undefined) return;
  const { refused, ...seen } = outcome;
  assert.deepEqual(Object.keys(refused), ['507 InsufficientStorage']);
  assert.deepEqual(seen, {
    acknowledged: 16,
    putWhileFull: 0,
    recovers: true,
    putsAgain: 4,
    unlike: [],
    strangers: [],
    filesOfNobody: 0,
  });
});

test('on a full disk, HSMs report it, keep their keys usable, and recover once space is free', (t) => {
  const outcome = runOnSmallDisk(t, 'full-disk-hsms.ts');
  if (outcome === undefined) return;
  const { full, logged, startedFull, room } = outcome;
  for (const answer of [...full.refused, ...startedFull.unlock])
    assert.match(answer, /: the disk of the HSMs is full[.:]/);
  assert.match(logged, /"event":"hsm-disk-full".*disk of the HSMs is full/);
  assert.deepEqual([full.told, full.decrypts, startedFull.waits], [true, true, true]);
  const { unlock, ...seen } = room;
  for (const answer of unlock) assert.match(answer, /^hsm-\w+ is unlocked\.$/);
  assert.deepEqual(seen, { goesOn: true, active: true, decrypts: true, makesKeys: true });
});

test('on a full disk, a pack is replaced by a complete copy or not at all', (t) => {
  const outcome = runOnSmallDisk(t, 'full-disk-packs.ts');
  if (outcome === undefined) return;
  assert.deepEqual(outcome, [
    [0, 'ENOSPC', true, 1],
    [4, 'ENOSPC', true, 1],
    [100, 'ENOSPC', true, 1],
    [600, 'ENOSPC', true, 1],
    [1500, 'given back', true, 1],
  ]);
});

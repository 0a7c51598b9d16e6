import assert from 'node:assert/strict';
import { test } from 'node:test';
import { requirePrograms } from '../../support/programs.ts';
import { runOnSmallDisk } from '../../system/chaos/small-disk.ts';

await requirePrograms('unshare');

test('an account that takes all it can of a small disk stops neither another account nor its own deletions', (t) => {
  const steps = runOnSmallDisk(t, 'greedy-account.ts', { mebibytes: 72, timeout: 400_000 });
  if (steps === undefined) return;
  assert.deepEqual(steps, [
    'limit',
    'regions',
    'share',
    'blocks',
    'operations',
    'essentials',
    'deletion',
    'kill',
  ]);
});

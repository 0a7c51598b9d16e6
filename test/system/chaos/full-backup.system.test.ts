import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runOnSmallDisk } from './small-disk.ts';

test('keys are still saved when content fills the repository, and pruning a full disk lets it catch up', (t) => {
  const found = runOnSmallDisk(t, 'full-backup.ts', { mebibytes: 30 });
  if (found === undefined) return;
  assert.match(found.behind.lacking.join(), /\d+ MiB in account 000000000000/);
  assert.match(found.behind.listed, /newest recovery points lack .* MiB in account 000000000000/);
  assert.match(found.behind.status, /BackupContentBehind/);
  assert.deepEqual(found.behind.losses, ['the content of object files/dump is missing']);
  assert.deepEqual(found.pruned, { lacking: [], losses: [] });
});

/**
 * A leader that is slow to take a recovery point, as when it has just taken over in a rollout. The test moves
 * the monotonic clock.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nodeBackup } from '../../src/backup/deployment-kinds.ts';
import { ContinuousBackup } from '../../src/backup/write/continuous.ts';
import { waitFor } from '../support/polling.ts';
import { setUp, usualParts } from './fixture.ts';

test('calls wait as long for a slow leader as for a new one, before new keys are refused', async (t) => {
  const { source, file } = await setUp(t);
  let now = performance.now();
  t.mock.method(performance, 'now', () => now);
  const slow = Promise.withResolvers<never>();
  const readSnapshot = t.mock.fn(() => slow.promise);
  const isDiskNearlyFull = t.mock.fn(() => false);
  const backup = new ContinuousBackup({
    ...usualParts,
    source: { ...source, deployment: nodeBackup, readSnapshot },
    path: file('.'),
    isDiskNearlyFull,
  });
  await backup.start();
  const saving = backup.save();
  await waitFor('a read of the snapshot', async () => readSnapshot.mock.callCount() > 0);
  try {
    now += 19_000;
    // The disk is measured whenever the waits are checked.
    isDiskNearlyFull.mock.resetCalls();
    await waitFor('a check of the disk', async () => isDiskNearlyFull.mock.callCount() > 0);
    assert.equal(backup.problem, undefined);
    now += 2000;
    assert.equal(await saving, false);
  } finally {
    slow.reject(new Error('ended'));
    await backup.stop();
  }
});

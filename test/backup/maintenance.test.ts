/** The test moves the monotonic clock, but never as far as the next regular maintenance. */
import assert from 'node:assert/strict';
import { rename } from 'node:fs/promises';
import { test } from 'node:test';
import { missingFile } from '../../src/backup/errors.ts';
import { ContinuousBackup } from '../../src/backup/write/continuous.ts';
import { waitFor } from '../support/polling.ts';
import { setUp, usualParts } from './fixture.ts';

test('maintenance that mistook an outage for damage is repeated when the outage ends', async (t) => {
  const { source, rows, file } = await setUp(t);
  let now = performance.now();
  t.mock.method(performance, 'now', () => now);
  const check = t.mock.fn(async () => undefined);
  check.mock.mockImplementationOnce(() => Promise.reject(missingFile('snapshot')));
  const backup = new ContinuousBackup({
    ...usualParts,
    source: { ...source, rows },
    path: file('.'),
    guard: { check },
  });
  await using _ = { [Symbol.asyncDispose]: () => backup.stop() };
  await backup.start();
  await waitFor('a problem of the backup', async () => backup.problem !== undefined);
  assert.match(backup.problem ?? '', /snapshot/);

  await rename(file('.'), file('../away'));
  assert.equal(await backup.probe(), false);
  await rename(file('../away'), file('.'));
  const limit = now + 120_000;
  await waitFor('the problem of the backup to end', async () => {
    now += 100;
    assert.ok(now < limit, 'the alert waits for the next regular maintenance');
    return backup.problem === undefined;
  });
});

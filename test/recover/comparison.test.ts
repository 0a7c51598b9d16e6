/** What a server does before and after it has compared itself with its repository. No server runs. */
import assert from 'node:assert/strict';
import { rename } from 'node:fs/promises';
import { test } from 'node:test';
import { ContinuousBackup, type ContinuousParts } from '../../src/backup/write/continuous.ts';
import { ClockGuard } from '../../src/platform/jobs/clock-guard.ts';
import { JobRunner, schedule } from '../../src/platform/jobs/job-runner.ts';
import { setUp } from '../backup/fixture.ts';
import { until } from '../backup/site.ts';

const ignore = () => undefined;

test('nothing is destroyed until the repository has answered, and a later outage delays nothing', async (t) => {
  const { source, rows, file } = await setUp(t);
  const [{ clock }, path, away] = [source, file('.'), file('../away')];
  await using closing = new AsyncDisposableStack();
  const backup = new ContinuousBackup({
    // Each point fails, so the outage continues after the repository has answered.
    source: { ...source, rows, isNode: true, cut: () => Promise.reject(new Error('outage')) },
    path,
    log: { error: ignore, warn: ignore },
    beforeCut: ignore,
    isDiskNearlyFull: () => false,
    isClosed: () => false,
    captureEveryMs: () => 300_000,
  } as unknown as ContinuousParts);
  closing.defer(() => backup.stop());
  const ran: string[] = [];
  const run = async ({ kind }: { kind: string }) => void ran.push(kind);
  const handlers = { destroy: { destructive: true, run }, rotate: { destructive: false, run } };
  for (const kind of Object.keys(handlers))
    await rows.commit(schedule({ id: kind, kind, due: clock.now(), payload: {} }));
  const runner = new JobRunner({
    ...{ rows, clock, handlers, log: ignore, owner: 'front' },
    guard: new ClockGuard({ rows, lastTime: clock.now }),
    isCompared: () => backup.isCompared(),
  });
  closing.defer(() => runner.stop());

  await rename(path, away);
  await backup.start();
  await runner.poll();
  await runner.idle();
  assert.deepEqual(ran, ['rotate']);
  assert.deepEqual(runner.status(), { running: 0, clock: 'trusted', held: ['destroy'] });
  assert.equal(await backup.mayRemove(), false);

  await rename(away, path);
  await until(() => runner.poll().then(() => ran.includes('destroy')));
  assert.equal(backup.isDown, true);
  assert.equal(await backup.mayRemove(), true);
});

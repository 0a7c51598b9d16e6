/** Orders of events that a running server cannot be made to show. */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { Captures, type CapturesParts } from '../../src/operator/backup/volumes/captures.ts';
import { JobRunner, type JobRunnerOptions } from '../../src/platform/database/job-runner.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import { Attachments } from '../../src/services/ec2/attachments.ts';
import { scheduleFor } from '../../src/services/ec2/cleanup.ts';
import type { Ec2 } from '../../src/services/ec2/ec2.ts';
import { volumeJobs } from '../../src/services/ec2/jobs.ts';
import { rowId } from '../../src/services/ec2/resources.ts';
import { type Attachment, type VolumeRecord, volumeTable } from '../../src/services/ec2/tables.ts';
import { VolumeError } from '../../src/volume-host/errors.ts';
import { setUp } from '../backup/fixture.ts';

const clock = { now: () => 1 };

async function withVolumes(t: TestContext, count: number, members: Partial<VolumeRecord> = {}) {
  const rows = await openRows((await setUp(t)).store, {
    authenticate: async (all) => all.map(() => Buffer.alloc(33)),
    verify: async (all) => all.map(() => true),
  });
  const common = { account: '000000000000', region: 'us-east-1', state: 'ready', ...members };
  const volumes = Array.from(
    { length: count },
    (_, i) => ({ ...common, id: `vol-0000000${i}` }) as VolumeRecord,
  );
  for (const volume of volumes) await rows.commit(volumeTable.insert(rowId(volume, volume.id), volume));
  return { rows, volumes };
}

test('a late export of a detached volume is ended, even on a host that has forgotten the detach', async (t) => {
  const { rows, volumes } = await withVolumes(t, 1);
  const sent: string[] = [];
  const volumeHost = { call: async (name: string) => void sent.push(name) };
  const attachments = new Attachments({ rows, volumeHost } as unknown as Ec2);
  const ended = { id: 'attach-1', salt: '' } as Attachment;
  await assert.rejects(attachments.serve(volumes[0] ?? assert.fail(), ended, Buffer.alloc(64)), {
    code: 'state',
  });
  assert.deepEqual(sent, ['attach', 'detach']);
});

test('long copies take only one place in the job runner', async (t) => {
  const { rows, volumes } = await withVolumes(t, 4, { copy: { grants: [], next: 0 } });
  for (const volume of volumes) await rows.commit(scheduleFor('copy-image', volume, 0));
  const host = Promise.withResolvers();
  const ec2 = { rows, clock, volumeHost: { call: () => host.promise } } as unknown as Ec2;
  const handlers = volumeJobs(ec2);
  const guard = { check: async () => undefined };
  const runner = new JobRunner({
    rows,
    clock,
    guard,
    handlers,
    owner: 'a',
    log() {},
  } as unknown as JobRunnerOptions);
  await runner.poll();
  const { running } = runner.status();
  host.resolve({ frozen: true });
  await runner.stop();
  assert.equal(running, 1);
});

test('a backup waits once for a volume host that is down, not once for each volume', async (t) => {
  const { rows, volumes } = await withVolumes(t, 3);
  const call = t.mock.fn(() => Promise.reject(new VolumeError('unavailable', 'down')));
  const { data } = (await setUp(t)).source;
  const parts = { rows, clock, data, host: { call }, log: { error() {} }, signal: t.signal };
  const { failed } = await new Captures(parts as unknown as CapturesParts).take(true);
  assert.deepEqual([failed, call.mock.callCount()], [volumes.map(({ id }) => id), 1]);
});

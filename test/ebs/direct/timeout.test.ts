import assert from 'node:assert/strict';
import { test } from 'node:test';
import { blockRowId, blockTable, uploadJobs } from '../../../src/ebs/direct/model/uploads.ts';
import { type SnapshotRecord, snapshotTable } from '../../../src/ebs/index.ts';
import { openRows } from '../../../src/platform/database/rows.ts';
import type { JobContext } from '../../../src/platform/jobs/job-runner.ts';
import { setUp } from '../../backup/fixture.ts';

test('an upload fails only when its timeout has passed since its last block', async (t) => {
  const rows = await openRows((await setUp(t)).store, {
    authenticate: async (all) => all.map(() => Buffer.alloc(33)),
    verify: async (all) => all.map(() => true),
  });
  const payload = { account: '000000000000', region: 'us-east-1', id: 'snap-1' };
  const id = Object.values(payload).join('/');
  await rows.commit(
    snapshotTable.insert(id, {
      ...payload,
      state: 'pending',
      created: 0,
      upload: { timeoutMs: 600 },
    } as SnapshotRecord),
  );
  await rows.commit(blockTable.insert(blockRowId(id, 0), { checksum: '', salt: '', time: 500 }));
  const runAt = async (now: number) => {
    await uploadJobs({ rows })['snapshot-upload']?.run({ id, kind: '', due: now, payload }, {
      now,
    } as JobContext);
    return [(await rows.get(snapshotTable, id))?.value.state, await rows.count(blockTable, '')];
  };
  assert.deepEqual(await runAt(1099), ['pending', 1]);
  assert.deepEqual(await runAt(1100), ['error', 0]);
});

/** A node that has slept through a hand-over. Two caches of one store stand for two nodes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HAND_OVER_ROW, handOverTable } from '../../src/backup/nodes/records.ts';
import { SharedBacklog } from '../../src/backup/nodes/shared-backlog.ts';
import { HandOver } from '../../src/backup/stop/hand-over.ts';
import type { BackupWriterParts } from '../../src/backup/write/backlog.ts';
import { CommitTracker } from '../../src/backup/write/commit-tracker.ts';
import type { PipelineCall } from '../../src/platform/api/call.ts';
import { commonFaults } from '../../src/platform/api/errors.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import { type Tables, untypedTable } from '../../src/platform/database/table.ts';
import { temporaryStore } from '../platform/database/temporary.ts';
import { journalAuthenticator as authenticator } from '../support/journal.ts';

test('a frozen node does not acknowledge an upload that it commits after the last recovery point', async (t) => {
  const { store, destroy } = await temporaryStore();
  t.after(destroy);
  const tables = { tableNamed: () => ({ backup: 'async' }) } as unknown as Tables;
  const commits = new CommitTracker(new SharedBacklog(store), tables, () => true);
  const rows = await openRows(commits.store, authenticator);
  const leader = await openRows(store, authenticator);
  await commits.createBackup({ rows } as BackupWriterParts);
  const handOver = await HandOver.open(rows);
  const change = untypedTable('object').insert('late', {});
  const call = {
    change,
    caller: { type: 'Root' },
    bound: { faults: commonFaults },
  } as unknown as PipelineCall;

  const done = { stage: 'done', began: 0, deadline: 1, paused: [], detail: '', losses: [] } as const;
  await leader.commit(handOverTable.insert(HAND_OVER_ROW, done));
  await rows.commit(change);
  assert.equal(handOver.isPaused, false);
  await commits.beforeAnswer(call);
  assert.throws(() => handOver.check(call), /handed over/);
});

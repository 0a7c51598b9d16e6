/** A cluster destroys a backup every day, so the records of destroyed backups must expire too. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DAY_MS } from '../../src/base/clock.ts';
import { expireBackups } from '../../src/cloudhsm/lifecycle/backup-jobs.ts';
import {
  type BackupRecord,
  backupRowId,
  hsmBackupTable,
  newBackup,
} from '../../src/cloudhsm/model/backup.ts';
import { PLACE } from '../support/cloudhsm-parts.ts';
import { clusterId, start } from './hostile-machine.ts';

const day = (number: number): number => number * DAY_MS;
const REMOTE = { elsewhere: 'machine' };

const KEPT: Readonly<Record<string, Partial<BackupRecord>>> = {
  'the newest': { created: day(50), deletion: day(51) },
  'destroyed recently': { ...REMOTE, deletion: day(71) },
  'not yet destroyed': { state: 'PENDING_DELETION' },
  'left on a machine': { ...REMOTE, machines: ['machine'] },
  'restored by another account': { restoredBy: [PLACE.account] },
  'in a snapshot of the server': { created: day(9), deletion: day(12) },
  'the last sign of automatic unlock mode': { start: 'automatic', created: day(3), deletion: day(4) },
  'in the repository': { created: day(20), deletion: day(60) },
};
const REMOVED: Readonly<Record<string, Partial<BackupRecord>>> = {
  'before the snapshot': {},
  'an earlier sign of automatic unlock mode': { start: 'automatic' },
  'between snapshot and repository': { created: day(20), deletion: day(30) },
  'never on the server': { ...REMOTE, deletion: day(70) },
};

test('the record of a destroyed backup is removed after 30 days, unless a copy may exist', async (t) => {
  const { parts, stored } = await start(t);
  const periods = [{ created: day(10), completed: day(11) }, { created: day(60) }];
  t.mock.method(parts.serverBackups, 'keptPeriods', async () => periods);
  const { elsewhere: _, ...cluster } = (await stored()).value;
  for (const [id, fields] of Object.entries({ ...KEPT, ...REMOVED })) {
    const destroyed = {
      ...newBackup(cluster, id, day(1)),
      start: 'manual',
      state: 'DELETED',
      deletion: day(2),
    } as const;
    await parts.rows.commit(hsmBackupTable.insert(backupRowId(PLACE, id), { ...destroyed, ...fields }));
  }
  await expireBackups({ ...PLACE, clusterId }, day(100), parts);
  const left = await Array.fromAsync(parts.backups.all(PLACE), ({ value }) => value.id);
  assert.deepEqual(left.sort(), Object.keys(KEPT).sort());
});

import { joinChanges } from '@lockholm/platform/database/table';
import { existing } from '@lockholm/platform/service/resolvers';
import { operation } from '../dependencies.ts';
import { invalidRequest } from '../errors.ts';
import { describeBackup } from '../lifecycle/describe.ts';
import { replaceBackup } from '../model/backup.ts';
import { backupResource } from '../resources.ts';

/** CloudHSM API reference, "RestoreBackup". Undoes DeleteBackup, and cancels the scheduled destruction. */
export const restoreBackup = operation('RestoreBackup', {
  on: existing(backupResource, 'BackupId'),
  accepts: 'all',
  readOnly: false,
  audit: ['BackupId'],
  async run(_input, call, backup, { rows, timers }) {
    const { value } = backup;
    if (value.state !== 'PENDING_DELETION')
      throw invalidRequest(`The backup ${value.id} is in state ${value.state}, not PENDING_DELETION.`);
    if (value.isErasing) throw invalidRequest(`The backup ${value.id} is already being destroyed.`);
    const { deletion = call.time, ...kept } = value;
    const restored = { ...kept, state: 'READY' } as const;
    const { account, region, id: backupId } = value;
    const timer = await timers.cancelDestruction(rows, { account, region, backupId }, deletion, call.time);
    await call.commit(joinChanges(replaceBackup(backup, restored), timer));
    return { Backup: describeBackup(restored) };
  },
});

import { existing } from '@lockholm/platform/service/resolvers';
import { operation } from '../dependencies.ts';
import { invalidRequest } from '../errors.ts';
import { describeBackup } from '../lifecycle/describe.ts';
import { putBackup } from '../model/backup.ts';
import { backupResource } from '../resources.ts';

/** CloudHSM API reference, "ModifyBackupAttributes". */
export const modifyBackupAttributes = operation('ModifyBackupAttributes', {
  on: existing(backupResource, 'BackupId'),
  accepts: 'all',
  readOnly: false,
  audit: ['BackupId', 'NeverExpires'],
  async run({ NeverExpires }, call, backup) {
    if (backup.value.state !== 'READY')
      throw invalidRequest(`The backup ${backup.value.id} is in state ${backup.value.state}.`);
    const change = { neverExpires: NeverExpires };
    await call.commit(putBackup(backup, change));
    return { Backup: describeBackup({ ...backup.value, ...change }) };
  },
});

import { DAY_MS } from '@lockholm/base/clock';
import { joinChanges } from '@lockholm/platform/database/table';
import { existing } from '@lockholm/platform/service/resolvers';
import { operation } from '../dependencies.ts';
import { invalidRequest } from '../errors.ts';
import { describeBackup } from '../lifecycle/describe.ts';
import { PENDING_DAYS, putBackup } from '../model/backup.ts';
import { backupResource } from '../resources.ts';

/**
 * CloudHSM API reference, "DeleteBackup". The backup can be restored until it is destroyed seven days later.
 */
export const deleteBackup = operation('DeleteBackup', {
  on: existing(backupResource, 'BackupId'),
  accepts: 'all',
  readOnly: false,
  audit: ['BackupId'],
  async run(_input, call, backup, { timers }) {
    const { account, region, id, state } = backup.value;
    if (state !== 'READY') throw invalidRequest(`The backup ${id} is in state ${state}.`);
    const deletion = call.time + PENDING_DAYS * DAY_MS;
    const change = { state: 'PENDING_DELETION', deletion } as const;
    await call.commit(
      joinChanges(
        putBackup(backup, change),
        timers.destroyBackup({ account, region, backupId: id }, deletion),
      ),
    );
    return { Backup: describeBackup({ ...backup.value, ...change }) };
  },
});

import { operation } from '../dependencies.ts';
import { replaceBackup } from '../model/backup.ts';
import { policyOwner } from '../resources.ts';
import { shownPolicy } from './shared/backup-policy.ts';

/**
 * CloudHSM API reference, "DeleteResourcePolicy". Clusters that were created from the backup are not
 * affected.
 */
export const deleteResourcePolicy = operation('DeleteResourcePolicy', {
  on: policyOwner,
  accepts: 'all',
  readOnly: false,
  audit: ['ResourceArn'],
  async run({ ResourceArn }, call, backup, parts) {
    const deleted = await shownPolicy(backup.value, parts);
    const { policy: _policy, ...unshared } = backup.value;
    await call.commit(replaceBackup(backup, unshared));
    return { ResourceArn, ...deleted };
  },
});

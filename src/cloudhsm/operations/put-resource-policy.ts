import { operation } from '../dependencies.ts';
import { invalidRequest } from '../errors.ts';
import { putBackup } from '../model/backup.ts';
import { requireReady } from '../model/backup-lookup.ts';
import { policyOwner } from '../resources.ts';
import { newBackupPolicy } from './shared/backup-policy.ts';

/** CloudHSM API reference, "PutResourcePolicy". Shares a backup with other accounts. */
export const putResourcePolicy = operation('PutResourcePolicy', {
  on: policyOwner,
  accepts: 'all',
  readOnly: false,
  audit: ['Policy', 'ResourceArn'],
  async run({ Policy, ResourceArn }, call, backup, parts) {
    const { account, device } = requireReady(backup);
    if (Policy === undefined) throw invalidRequest('Policy is required.');
    // Another account's hardware HSM of the same name would receive the PIN.
    if (device !== undefined)
      throw invalidRequest(`The keys are in the hardware HSM ${device}, which other accounts cannot use.`);
    await call.commit(putBackup(backup, { policy: await newBackupPolicy(Policy, account, parts) }));
    return { ResourceArn, Policy };
  },
});

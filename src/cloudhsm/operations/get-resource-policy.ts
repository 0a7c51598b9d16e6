import { operation } from '../dependencies.ts';
import { policyOwner } from '../resources.ts';
import { shownPolicy } from './shared/backup-policy.ts';

/** CloudHSM API reference, "GetResourcePolicy". */
export const getResourcePolicy = operation('GetResourcePolicy', {
  on: policyOwner,
  accepts: 'all',
  readOnly: true,
  audit: ['ResourceArn'],
  run: (_input, _call, backup, parts) => shownPolicy(backup.value, parts),
});

import { operation } from '../operation.ts';
import { accountOperation } from './shared/account-operation.ts';

/**
 * Returns an empty list, because Lockholm has no access points. S3 Control API reference, "ListAccessPoints".
 */
export const listAccessPoints = operation('ListAccessPoints', {
  method: 'GET',
  ...accountOperation('accesspoint'),
  readOnly: true,
  decode: () => null,
  run: () => ({ xml: ['ListAccessPointsResult', { AccessPointList: {} }] }),
});

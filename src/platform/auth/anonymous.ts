import type { Caller } from '@lockholm/base/aws/call';
import type { AccountId } from '@lockholm/base/ids';

/**
 * The caller of an unsigned request. Its account id is deliberately not twelve digits, so it never matches
 * the owner of a resource. Source: IAM user guide, "Variables and tags", table of principal values.
 */
export const anonymous: Caller = Object.freeze({
  type: 'Anonymous',
  account: 'anonymous' as AccountId,
  arn: '',
  principalId: 'anonymous',
});

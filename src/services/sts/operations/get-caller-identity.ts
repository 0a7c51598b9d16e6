import type { GetCallerIdentityResponse } from '../../../core/shapes/sts.ts';
import type { StsRow } from './index.ts';

/** STS API reference, "GetCallerIdentity". Any authenticated caller may use it, regardless of policies. */
export const getCallerIdentity: StsRow<unknown, GetCallerIdentityResponse, null> = {
  resolve: (_input, { account }) => ({
    resolved: null,
    targets: [{ action: 'sts:GetCallerIdentity', resource: '*', account, needsNoPermission: true }],
  }),
  run: (_input, { caller }) => ({ UserId: caller.principalId, Account: caller.account, Arn: caller.arn }),
  audit: [],
};

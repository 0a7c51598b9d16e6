import { anyCaller } from '@lockholm/platform/service/resolvers';
import { operation } from '../dependencies.ts';

/** STS API reference, "GetCallerIdentity". Any authenticated caller may use it, regardless of policies. */
export const getCallerIdentity = operation('GetCallerIdentity', {
  accepts: 'all',
  readOnly: true,
  audit: [],
  on: anyCaller,
  run: (_input, { caller }) => ({ UserId: caller.principalId, Account: caller.account, Arn: caller.arn }),
});

import type { AccountId } from '../../../base/ids.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import type { Resolver } from '../../platform/service/operation.ts';
import { noResource } from '../../platform/service/resolvers.ts';
import { iamTarget } from '../iam/index.ts';

/**
 * Returns the resolver of an operation that changes credentials. The caller needs the operation's own action
 * on `*`, and the IAM action with the same effect, so that a policy which denies the IAM action also stops
 * this operation.
 */
export const withIamPermission =
  (
    iamAction: Parameters<typeof iamTarget>[0],
    resourceIn: (account: AccountId) => string,
  ): Resolver<unknown, null, { readonly rows: Rows }> =>
  async (input, call, deps, action) => {
    const { resolved, targets } = await noResource(input, call, deps, action);
    const inIam = iamTarget(iamAction, resourceIn(call.account), call, deps.rows);
    // `journalled` keeps the IAM resource out of the audit event.
    return { resolved, targets: [...targets, inIam], journalled: targets };
  };

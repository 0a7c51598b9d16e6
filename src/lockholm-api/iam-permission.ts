import type { AccountId } from '@lockholm/base/ids';
import { iamTarget } from '@lockholm/iam';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import type { Resolver } from '@lockholm/platform/service/operation';
import { noResource } from '@lockholm/platform/service/resolvers';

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

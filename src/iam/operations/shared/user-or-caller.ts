/**
 * Resolves the user for operations whose `UserName` defaults to the caller (IAM API reference, "GetUser",
 * "CreateAccessKey").
 */
import { ServiceError } from '@lockholm/base/errors';
import type { StoredEntity } from '@lockholm/platform/auth/directory/entity';
import type { IamCall } from '../../dependencies.ts';
import { arnOfNamed, type EntityResolver } from '../../requests/resolvers.ts';

const isRootItself = (userName: string | undefined, { caller }: IamCall): boolean =>
  userName === undefined && caller.type === 'Root';

/**
 * Returns `userName`, by default the caller's name. Throws ValidationError if `userName` is absent and the
 * caller is not an IAM user.
 */
function callersName(userName: string | undefined, { caller }: IamCall): string {
  if (userName !== undefined) return userName;
  if (caller.type === 'IAMUser') return caller.arn.slice(caller.arn.lastIndexOf('/') + 1);
  throw new ServiceError('ValidationError', 'Must specify userName when calling with non-User credentials');
}

interface MayNameUser {
  readonly UserName?: string | undefined;
}

/** Resolves the user in `UserName`, by default the caller. The result is undefined for a root user. */
export const userOrCaller: EntityResolver<MayNameUser, StoredEntity<'user'> | undefined> = {
  resource: ({ UserName }, call, iam) =>
    isRootItself(UserName, call)
      ? call.caller.arn
      : arnOfNamed(call, iam, 'user', callersName(UserName, call)),
  find: ({ UserName }, call, { directory }) =>
    isRootItself(UserName, call)
      ? undefined
      : directory.require(call.account, 'user', callersName(UserName, call)),
};

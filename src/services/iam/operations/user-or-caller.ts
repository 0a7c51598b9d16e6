/** Operations whose `UserName` defaults to the caller (IAM API reference, "GetUser", "CreateAccessKey"). */
import { ServiceError } from '../../../core/errors.ts';
import type { StoredEntity } from '../../../platform/auth/directory/entity.ts';
import { arnOfNamed, type IamRow } from '../handler.ts';
import type { Iam, IamCall } from '../iam.ts';

const isRootItself = (userName: string | undefined, { caller }: IamCall): boolean =>
  userName === undefined && caller.type === 'Root';

/** Returns `userName`, by default the caller's name. Throws ValidationError if that is needed and there is none. */
function callersName(userName: string | undefined, { caller }: IamCall): string {
  if (userName !== undefined) return userName;
  if (caller.type === 'IAMUser') return caller.arn.slice(caller.arn.lastIndexOf('/') + 1);
  throw new ServiceError('ValidationError', 'Must specify userName when calling with non-User credentials');
}

interface MayNameUser {
  readonly UserName?: string | undefined;
}

/** Defines an operation on the user in `UserName`, by default the caller. `user` is undefined for a root user. */
export const onUserOrCaller = <Input extends MayNameUser, Output>(
  readOnly: boolean,
  run: (input: Input, user: StoredEntity<'user'> | undefined, call: IamCall, iam: Iam) => Promise<Output>,
): IamRow => ({
  readOnly,
  resource: ({ UserName }: Input, call: IamCall, iam: Iam) =>
    isRootItself(UserName, call)
      ? call.caller.arn
      : arnOfNamed(call, iam, 'user', callersName(UserName, call)),
  async run(input: Input, call: IamCall, iam: Iam) {
    if (isRootItself(input.UserName, call)) return run(input, undefined, call, iam);
    const name = callersName(input.UserName, call);
    return run(input, await iam.directory.require(call.account, 'user', name), call, iam);
  },
});

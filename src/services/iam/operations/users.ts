/** IAM API reference: CreateUser, GetUser, UpdateUser, DeleteUser, ListUsers. */

import { assertDefined } from '../../../core/ids.ts';
import type {
  CreateUserRequest,
  CreateUserResponse,
  DeleteUserRequest,
  GetUserRequest,
  GetUserResponse,
  ListUsersRequest,
  ListUsersResponse,
  UpdateUserRequest,
} from '../../../core/shapes/iam.ts';
import { accountTable } from '../../../platform/auth/accounts.ts';
import { deleteConflict } from '../../../platform/auth/directory/errors.ts';
import { joinChanges } from '../../../platform/database/table.ts';
import { showUser } from '../entity-responses.ts';
import { onAccount, onNamed, onNew } from '../handler.ts';
import { pageOf } from '../paging.ts';
import { boundaryFrom, releasePolicy, requireValidTags } from '../rules.ts';
import { renaming } from './renaming.ts';
import { onUserOrCaller } from './user-or-caller.ts';

export const createUser = onNew<CreateUserRequest, CreateUserResponse>(
  'user',
  'UserName',
  async (input, call, { directory }) => {
    const { account, time: created } = call;
    const { boundary, counted } = await boundaryFrom(directory, account, input.PermissionsBoundary);
    const { value, change } = await directory.create('user', {
      account,
      name: input.UserName,
      path: input.Path ?? '/',
      created,
      tags: requireValidTags(input.Tags ?? []),
      attached: [],
      inline: {},
      groups: [],
      accessKeys: [],
      boundary,
    });
    await call.commit(joinChanges(change, counted));
    return { User: await showUser(directory, value) };
  },
);

export const getUser = onUserOrCaller<GetUserRequest, GetUserResponse>(
  true,
  async (_input, user, { caller, account }, { directory, rows }) => {
    if (user !== undefined) return { User: await showUser(directory, user.value) };
    const CreateDate = assertDefined(await rows.get(accountTable, account), 'account').value.created;
    return { User: { Path: '/', UserName: 'root', UserId: account, Arn: caller.arn, CreateDate } };
  },
);

export const updateUser = renaming<UpdateUserRequest>(
  'user',
  'iam:UpdateUser',
  ({ UserName, NewUserName, NewPath }) => ({ name: UserName, newName: NewUserName, newPath: NewPath }),
);

export const deleteUser = onNamed<'user', DeleteUserRequest, void>(
  'user',
  'UserName',
  false,
  async (_input, user, call, { directory }) => {
    const { groups, attached, inline, accessKeys, boundary } = user.value;
    if (attached.length > 0) throw deleteConflict('Cannot delete entity, must detach all policies first.');
    if (Object.keys(inline).length > 0)
      throw deleteConflict('Cannot delete entity, must delete policies first.');
    if (groups.length > 0) throw deleteConflict('Cannot delete entity, must remove users from group first.');
    if (accessKeys.length > 0) throw deleteConflict('Cannot delete entity, must delete access keys first.');
    const released = await releasePolicy(directory, boundary, 'boundaries');
    await call.commit(joinChanges(await directory.delete('user', user), released));
  },
);

export const listUsers = onAccount<ListUsersRequest, ListUsersResponse>(
  true,
  async (input, { account }, { directory }) => {
    const { items, ...page } = await pageOf(
      input,
      (after) => directory.list(account, 'user', { path: input.PathPrefix, after }),
      ({ value }) => value.name,
    );
    const users = await Promise.all(items.map(({ value }) => showUser(directory, value)));
    return { Users: users.map(({ PermissionsBoundary, Tags, ...listed }) => listed), ...page };
  },
);

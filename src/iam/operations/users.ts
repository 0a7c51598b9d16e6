/**
 * The IAM operations on users: CreateUser, GetUser, UpdateUser, DeleteUser and ListUsers (IAM API reference).
 */

import { assertDefined } from '@lockholm/base/ids';
import { accountTable } from '@lockholm/platform/auth/accounts';
import { deleteConflict } from '@lockholm/platform/auth/directory/errors';
import { joinChanges } from '@lockholm/platform/database/table';
import { boundaryFrom, releasePolicy, requireValidTags } from '../model/validation.ts';
import { operation } from '../operation.ts';
import { namedEntity, newEntity, wholeAccount } from '../requests/resolvers.ts';
import { pageOfEntities } from './shared/paging.ts';
import { renaming } from './shared/renaming.ts';
import { showUser } from './shared/responses.ts';
import { userOrCaller } from './shared/user-or-caller.ts';

export const createUser = operation('CreateUser', {
  on: newEntity('user', 'UserName'),
  readOnly: false,
  async run(input, call, _found, { directory }) {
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
});

export const getUser = operation('GetUser', {
  on: userOrCaller,
  readOnly: true,
  async run(_input, { caller, account }, user, { directory, rows }) {
    if (user !== undefined) return { User: await showUser(directory, user.value) };
    const CreateDate = assertDefined(await rows.get(accountTable, account), 'account').value.created;
    return { User: { Path: '/', UserName: 'root', UserId: account, Arn: caller.arn, CreateDate } };
  },
});

export const updateUser = operation(
  'UpdateUser',
  renaming('user', 'iam:UpdateUser', ({ UserName, NewUserName, NewPath }) => ({
    name: UserName,
    newName: NewUserName,
    newPath: NewPath,
  })),
);

export const deleteUser = operation('DeleteUser', {
  on: namedEntity('user', 'UserName'),
  readOnly: false,
  async run(_input, call, user, { directory }) {
    const { groups, attached, inline, accessKeys, boundary } = user.value;
    if (attached.length > 0) throw deleteConflict('Cannot delete entity, must detach all policies first.');
    if (Object.keys(inline).length > 0)
      throw deleteConflict('Cannot delete entity, must delete policies first.');
    if (groups.length > 0) throw deleteConflict('Cannot delete entity, must remove users from group first.');
    if (accessKeys.length > 0) throw deleteConflict('Cannot delete entity, must delete access keys first.');
    const released = await releasePolicy(directory, boundary, 'boundaries');
    await call.commit(joinChanges(await directory.delete('user', user), released));
  },
});

export const listUsers = operation('ListUsers', {
  on: wholeAccount,
  readOnly: true,
  async run(input, { account }, _found, { directory }) {
    const { items, ...page } = await pageOfEntities(
      input,
      (after) => directory.list(account, 'user', { path: input.PathPrefix, after }),
      // Lists leave out the boundary and the tags (IAM API reference, "ListUsers").
      (user) => showUser(directory, { ...user, boundary: null, tags: [] }),
    );
    return { Users: items, ...page };
  },
});

/** The IAM operations on groups and their members (IAM API reference). */

import type { Directory } from '@lockholm/platform/auth/directory/directory';
import type { StoredEntity } from '@lockholm/platform/auth/directory/entity';
import { deleteConflict, limitExceeded } from '@lockholm/platform/auth/directory/errors';
import { joinChanges } from '@lockholm/platform/database/table';
import { limits } from '../model/validation.ts';
import { operation } from '../operation.ts';
import { namedEntity, newEntity, wholeAccount } from '../requests/resolvers.ts';
import { pageOfEntities, pageOfList } from './shared/paging.ts';
import { renaming } from './shared/renaming.ts';
import { showGroup, showUser } from './shared/responses.ts';

export const createGroup = operation('CreateGroup', {
  on: newEntity('group', 'GroupName'),
  readOnly: false,
  async run({ GroupName: name, Path: path = '/' }, call, _found, { directory }) {
    const { account, time: created } = call;
    const { value, change } = await directory.create('group', {
      account,
      name,
      path,
      created,
      tags: [],
      attached: [],
      inline: {},
      members: 0,
    });
    await call.commit(change);
    return { Group: showGroup(value) };
  },
});

export const getGroup = operation('GetGroup', {
  on: namedEntity('group', 'GroupName'),
  readOnly: true,
  async run(input, { account }, group, { directory }) {
    const { items, ...page } = await pageOfEntities(
      input,
      (after) => usersOf(directory, account, group.value.id, after),
      (user) => showUser(directory, user),
    );
    return { Group: showGroup(group.value), Users: items, ...page };
  },
});

async function* usersOf(
  directory: Directory,
  account: Parameters<Directory['list']>[0],
  group: string,
  after: string | undefined,
): AsyncGenerator<StoredEntity<'user'>> {
  for await (const user of directory.list(account, 'user', { after }))
    if (user.value.groups.includes(group)) yield user;
}

export const updateGroup = operation(
  'UpdateGroup',
  renaming('group', 'iam:UpdateGroup', ({ GroupName, NewGroupName, NewPath }) => ({
    name: GroupName,
    newName: NewGroupName,
    newPath: NewPath,
  })),
);

export const deleteGroup = operation('DeleteGroup', {
  on: namedEntity('group', 'GroupName'),
  readOnly: false,
  async run(_input, call, group, { directory }) {
    const { members, attached, inline } = group.value;
    if (members > 0) throw deleteConflict('Cannot delete entity, must remove users from group first.');
    if (attached.length > 0) throw deleteConflict('Cannot delete entity, must detach all policies first.');
    if (Object.keys(inline).length > 0)
      throw deleteConflict('Cannot delete entity, must delete policies first.');
    await call.commit(await directory.delete('group', group));
  },
});

export const listGroups = operation('ListGroups', {
  on: wholeAccount,
  readOnly: true,
  async run(input, { account }, _found, { directory }) {
    const { items, ...page } = await pageOfEntities(
      input,
      (after) => directory.list(account, 'group', { path: input.PathPrefix, after }),
      showGroup,
    );
    return { Groups: items, ...page };
  },
});

/** Adding a member again changes nothing. */
export const addUserToGroup = operation('AddUserToGroup', {
  on: namedEntity('group', 'GroupName'),
  readOnly: false,
  async run({ UserName }, call, group, { directory }) {
    const user = await directory.require(call.account, 'user', UserName);
    const { groups, name } = user.value;
    if (groups.includes(group.value.id)) return;
    if (groups.length >= limits.groupsPerUser)
      throw limitExceeded(`Cannot exceed quota for GroupsPerUser: ${limits.groupsPerUser} (${name})`);
    await call.commit(
      joinChanges(
        await directory.change('user', user, { groups: [...groups, group.value.id] }),
        await directory.change('group', group, { members: group.value.members + 1 }),
      ),
    );
  },
});

export const removeUserFromGroup = operation('RemoveUserFromGroup', {
  on: namedEntity('group', 'GroupName'),
  readOnly: false,
  async run({ UserName }, call, group, { directory }) {
    const user = await directory.require(call.account, 'user', UserName);
    const { groups } = user.value;
    if (!groups.includes(group.value.id)) return;
    await call.commit(
      joinChanges(
        await directory.change('user', user, { groups: groups.filter((id) => id !== group.value.id) }),
        await directory.change('group', group, { members: group.value.members - 1 }),
      ),
    );
  },
});

export const listGroupsForUser = operation('ListGroupsForUser', {
  on: namedEntity('user', 'UserName'),
  readOnly: true,
  async run(input, _call, user, { directory }) {
    const groups = await Promise.all(user.value.groups.map((id) => directory.byId('group', id)));
    const { items, ...page } = await pageOfList(
      input,
      groups.flatMap((group) => (group === undefined ? [] : [showGroup(group.value)])),
      ({ GroupName }) => GroupName,
    );
    return { Groups: items, ...page };
  },
});

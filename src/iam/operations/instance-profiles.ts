/** The IAM operations on instance profiles, each of which holds at most one role (IAM API reference). */

import type { AddRoleToInstanceProfileRequest } from '@lockholm/base/aws/shapes/iam';
import { deleteConflict, limitExceeded, noSuchEntity } from '@lockholm/platform/auth/directory/errors';
import { joinChanges } from '@lockholm/platform/database/table';
import type { Iam, IamCall } from '../dependencies.ts';
import { limits, requireValidTags } from '../model/validation.ts';
import { operation } from '../operation.ts';
import { arnOfNamed, namedEntity, newEntity, wholeAccount } from '../requests/resolvers.ts';
import { pageOfEntities, pageOfList } from './shared/paging.ts';
import { showInstanceProfile, showProfilesOf } from './shared/responses.ts';

export const createInstanceProfile = operation('CreateInstanceProfile', {
  on: newEntity('instance-profile', 'InstanceProfileName'),
  readOnly: false,
  async run({ InstanceProfileName: name, Path: path = '/', Tags = [] }, call, _found, { directory }) {
    const { account, time: created } = call;
    const tags = requireValidTags(Tags);
    const { value, change } = await directory.create('instance-profile', {
      account,
      name,
      path,
      created,
      tags,
      role: null,
    });
    await call.commit(change);
    return { InstanceProfile: await showInstanceProfile(directory, value) };
  },
});

export const getInstanceProfile = operation('GetInstanceProfile', {
  on: namedEntity('instance-profile', 'InstanceProfileName'),
  readOnly: true,
  run: async (_input, _call, { value }, { directory }) => ({
    InstanceProfile: await showInstanceProfile(directory, value),
  }),
});

export const deleteInstanceProfile = operation('DeleteInstanceProfile', {
  on: namedEntity('instance-profile', 'InstanceProfileName'),
  readOnly: false,
  async run(_input, call, profile, { directory }) {
    if (profile.value.role !== null)
      throw deleteConflict('Cannot delete entity, must remove roles from instance profile first.');
    await call.commit(await directory.delete('instance-profile', profile));
  },
});

export const listInstanceProfiles = operation('ListInstanceProfiles', {
  on: wholeAccount,
  readOnly: true,
  async run(input, { account }, _found, { directory }) {
    const { items, ...page } = await pageOfEntities(
      input,
      (after) => directory.list(account, 'instance-profile', { path: input.PathPrefix, after }),
      (profile) => showInstanceProfile(directory, profile),
    );
    return { InstanceProfiles: items, ...page };
  },
});

export const listInstanceProfilesForRole = operation('ListInstanceProfilesForRole', {
  on: namedEntity('role', 'RoleName'),
  readOnly: true,
  async run(input, _call, role, { directory }) {
    const { items, ...page } = await pageOfList(
      input,
      showProfilesOf(directory, role.value),
      ({ InstanceProfileName }) => InstanceProfileName,
    );
    return { InstanceProfiles: items, ...page };
  },
});

/**
 * Adds a role to a profile. An instance launched with the profile gets the role's permissions, so the caller
 * also needs iam:PassRole.
 */
export const addRoleToInstanceProfile = operation('AddRoleToInstanceProfile', {
  on: {
    ...namedEntity('instance-profile', 'InstanceProfileName'),
    async alsoNeeds({ RoleName }: AddRoleToInstanceProfileRequest, call: IamCall, iam: Iam) {
      const role = await arnOfNamed(call, iam, 'role', RoleName);
      const values = { 'iam:passedtoservice': 'ec2.amazonaws.com' };
      return [{ action: 'iam:PassRole', resource: role, entity: role, values }];
    },
  },
  readOnly: false,
  async run({ RoleName }, call, profile, { directory }) {
    if (profile.value.role !== null)
      throw limitExceeded('Cannot exceed quota for InstanceSessionsPerInstanceProfile: 1');
    const role = await directory.require(call.account, 'role', RoleName);
    if (role.value.instanceProfiles.length >= limits.instanceProfilesPerRole)
      throw limitExceeded(
        `Cannot exceed quota for InstanceProfilesPerRole: ${limits.instanceProfilesPerRole}`,
      );
    await call.commit(
      joinChanges(
        await directory.change('instance-profile', profile, { role: role.value.id }),
        await directory.change('role', role, {
          instanceProfiles: [...role.value.instanceProfiles, profile.value.id],
        }),
      ),
    );
  },
});

export const removeRoleFromInstanceProfile = operation('RemoveRoleFromInstanceProfile', {
  on: namedEntity('instance-profile', 'InstanceProfileName'),
  readOnly: false,
  async run({ RoleName }, call, profile, { directory }) {
    const role = await directory.require(call.account, 'role', RoleName);
    if (profile.value.role !== role.value.id)
      throw noSuchEntity(`The role with name ${RoleName} cannot be found in the instance profile.`);
    await call.commit(
      joinChanges(
        await directory.change('instance-profile', profile, { role: null }),
        await directory.change('role', role, {
          instanceProfiles: role.value.instanceProfiles.filter((id) => id !== profile.value.id),
        }),
      ),
    );
  },
});

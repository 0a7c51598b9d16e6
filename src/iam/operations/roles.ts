/** The IAM operations on roles and their trust policies (IAM API reference). */

import type { AccountId } from '@lockholm/base/ids';
import { deleteConflict, malformedPolicy } from '@lockholm/platform/auth/directory/errors';
import { toPrincipalIds } from '@lockholm/platform/auth/directory/principal-ids';
import { joinChanges } from '@lockholm/platform/database/table';
import type { Iam } from '../dependencies.ts';
import { refuseReservedPath } from '../model/service-links.ts';
import { requireLimitedSignIn, requireLimitedTrust } from '../model/shared-issuers.ts';
import { boundaryFrom, releasePolicy, requireTrustPolicy, requireValidTags } from '../model/validation.ts';
import { operation } from '../operation.ts';
import { namedEntity, newEntity, wholeAccount } from '../requests/resolvers.ts';
import { pageOfEntities } from './shared/paging.ts';
import { encodeDocument, showRole, showUsedRole } from './shared/responses.ts';

/** A role's default MaxSessionDuration, in seconds. */
export const DEFAULT_SESSION = 3600;

/** The actions that are valid in a trust policy. A misspelt action would silently allow nothing. */
const TRUST_ACTION =
  /^(?:\*|sts:(?:AssumeRole(?:With(?:SAML|WebIdentity))?|TagSession|SetSourceIdentity|SetContext|[^*?]*[*?].*))$/i;

/**
 * Validates a trust policy, and refuses one that is open to all users of a shared identity provider. Returns
 * its stored form, in which unique ids replace the ARNs of users and roles.
 */
async function validatedTrustPolicy(iam: Iam, account: AccountId, document: string): Promise<string> {
  const { statements } = requireTrustPolicy(document);
  if (!statements.every(({ action }) => action.values.every((each) => TRUST_ACTION.test(each))))
    throw malformedPolicy('AssumeRole policy may only specify STS AssumeRole actions.');
  for (const statement of statements) requireLimitedTrust(statement);
  await requireLimitedSignIn(iam, account, statements);
  return toPrincipalIds(iam.directory, document);
}

export const createRole = operation('CreateRole', {
  on: newEntity('role', 'RoleName'),
  readOnly: false,
  refuses: ['MaxSigninSessionDuration'],
  async run(input, call, _found, iam) {
    const { directory } = iam;
    const { account, time: created } = call;
    refuseReservedPath(input.Path ?? '/');
    const { boundary, counted } = await boundaryFrom(directory, account, input.PermissionsBoundary);
    const { value, change } = await directory.create('role', {
      account,
      name: input.RoleName,
      path: input.Path ?? '/',
      created,
      tags: requireValidTags(input.Tags ?? []),
      attached: [],
      inline: {},
      description: input.Description ?? '',
      trust: await validatedTrustPolicy(iam, account, input.AssumeRolePolicyDocument),
      maxSession: input.MaxSessionDuration ?? DEFAULT_SESSION,
      instanceProfiles: [],
      boundary,
    });
    await call.commit(joinChanges(change, counted));
    // Unlike GetRole, this answer has the trust policy as it was sent, and omits the default duration.
    const AssumeRolePolicyDocument = encodeDocument(input.AssumeRolePolicyDocument);
    const shown = await showRole(directory, value);
    return { Role: { ...shown, AssumeRolePolicyDocument, MaxSessionDuration: input.MaxSessionDuration } };
  },
});

export const getRole = operation('GetRole', {
  on: namedEntity('role', 'RoleName'),
  readOnly: true,
  run: async (_input, _call, { value }, iam) => ({ Role: await showUsedRole(iam, value) }),
});

export const updateRole = operation('UpdateRole', {
  on: namedEntity('role', 'RoleName'),
  readOnly: false,
  refuses: ['MaxSigninSessionDuration', 'ResetMaxSigninSessionDuration'],
  async run({ Description, MaxSessionDuration }, call, role, { directory }) {
    const changes = {
      ...(Description !== undefined && { description: Description }),
      ...(MaxSessionDuration !== undefined && { maxSession: MaxSessionDuration }),
    };
    await call.commit(await directory.change('role', role, changes));
    return {};
  },
});

export const updateRoleDescription = operation('UpdateRoleDescription', {
  on: namedEntity('role', 'RoleName'),
  readOnly: false,
  async run({ Description: description }, call, role, { directory }) {
    await call.commit(await directory.change('role', role, { description }));
    return { Role: await showRole(directory, { ...role.value, description }) };
  },
});

export const updateAssumeRolePolicy = operation('UpdateAssumeRolePolicy', {
  on: namedEntity('role', 'RoleName'),
  readOnly: false,
  async run({ PolicyDocument }, call, role, iam) {
    const trust = await validatedTrustPolicy(iam, call.account, PolicyDocument);
    await call.commit(await iam.directory.change('role', role, { trust }));
  },
});

export const deleteRole = operation('DeleteRole', {
  on: namedEntity('role', 'RoleName'),
  readOnly: false,
  async run(_input, call, role, { directory }) {
    const { attached, inline, instanceProfiles, boundary } = role.value;
    if (instanceProfiles.length > 0)
      throw deleteConflict('Cannot delete entity, must remove roles from instance profile first.');
    if (attached.length > 0) throw deleteConflict('Cannot delete entity, must detach all policies first.');
    if (Object.keys(inline).length > 0)
      throw deleteConflict('Cannot delete entity, must delete policies first.');
    const released = await releasePolicy(directory, boundary, 'boundaries');
    await call.commit(joinChanges(await directory.delete('role', role), released));
  },
});

export const listRoles = operation('ListRoles', {
  on: wholeAccount,
  readOnly: true,
  async run(input, { account }, _found, { directory }) {
    const { items, ...page } = await pageOfEntities(
      input,
      (after) => directory.list(account, 'role', { path: input.PathPrefix, after }),
      // Lists leave out the boundary and the tags (IAM API reference, "ListRoles").
      (role) => showRole(directory, { ...role, boundary: null, tags: [] }),
    );
    return { Roles: items, ...page };
  },
});

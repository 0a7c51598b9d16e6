/** The implemented IAM operations. Any other operation of the service model is refused. */

import { ServiceError } from '../../core/errors.ts';
import { requirePolicy } from '../../platform/auth/directory/policy-reference.ts';
import { arnOfNamed, type IamRow } from './handler.ts';
import * as accessKeys from './operations/access-keys.ts';
import * as account from './operations/account.ts';
import * as credentialReport from './operations/credential-report.ts';
import { boundaryOperations, policyOperations } from './operations/entity-policies.ts';
import * as groups from './operations/groups.ts';
import * as instanceProfiles from './operations/instance-profiles.ts';
import * as managedPolicies from './operations/managed-policies.ts';
import * as oidcProviders from './operations/oidc-providers.ts';
import * as roles from './operations/roles.ts';
import * as serviceLinkedRoles from './operations/service-linked-roles.ts';
import * as simulation from './operations/simulation.ts';
import { tagOperations } from './operations/tags.ts';
import * as unsupportedCredentials from './operations/unsupported-credentials.ts';
import * as users from './operations/users.ts';

const families = [
  accessKeys,
  account,
  credentialReport,
  groups,
  instanceProfiles,
  managedPolicies,
  oidcProviders,
  roles,
  serviceLinkedRoles,
  simulation,
  unsupportedCredentials,
  users,
];

/** Derives operation names from a module's exports: `createUser` implements CreateUser. */
const byOperationName = (family: object): readonly (readonly [string, IamRow])[] =>
  Object.entries(family as Readonly<Record<string, IamRow>>)
    .filter(([, row]) => typeof row === 'object' && 'run' in row)
    .map(([name, row]) => [name.charAt(0).toUpperCase() + name.slice(1), row]);

const taggedEntity = (
  name: 'User' | 'Role' | 'InstanceProfile',
  kind: 'user' | 'role' | 'instance-profile',
) => {
  const nameIn = (input: Readonly<Record<string, unknown>>): string => String(input[`${name}Name`]);
  return tagOperations({
    name,
    kind,
    resource: (input, call, iam) => arnOfNamed(call, iam, kind, nameIn(input)),
    find: (input, { account: owner }, { directory }) => directory.require(owner, kind, nameIn(input)),
  });
};

const taggedProvider = tagOperations({
  name: 'OpenIDConnectProvider',
  kind: 'oidc-provider',
  resource: ({ OpenIDConnectProviderArn }) => String(OpenIDConnectProviderArn),
  find: ({ OpenIDConnectProviderArn }, { account: owner }, { directory }) =>
    oidcProviders.requireProvider(directory, owner, String(OpenIDConnectProviderArn)),
});

const taggedPolicy = tagOperations({
  name: 'Policy',
  kind: 'policy',
  resource: ({ PolicyArn }) => String(PolicyArn),
  async find({ PolicyArn }, { account: owner }, { directory }) {
    const { stored, arn } = await requirePolicy(directory, owner, String(PolicyArn));
    if (stored === undefined)
      throw new ServiceError(
        'AccessDeniedException',
        `Policy ${arn} is managed by AWS and cannot be tagged.`,
      );
    return stored;
  },
  read: async ({ PolicyArn }, { account: owner }, { directory }) =>
    (await requirePolicy(directory, owner, String(PolicyArn))).stored,
});

export const operationTable: ReadonlyMap<string, IamRow> = new Map([
  ...families.flatMap(byOperationName),
  ...Object.entries({
    ...policyOperations('User'),
    ...policyOperations('Group'),
    ...policyOperations('Role'),
    ...boundaryOperations('User'),
    ...boundaryOperations('Role'),
    ...taggedEntity('User', 'user'),
    ...taggedEntity('Role', 'role'),
    ...taggedEntity('InstanceProfile', 'instance-profile'),
    ...taggedProvider,
    ...taggedPolicy,
  }),
]);

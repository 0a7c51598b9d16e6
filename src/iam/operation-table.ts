/** The implemented IAM operations. Any other operation of the service model is refused. */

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

const exported = {
  ...accessKeys,
  ...account,
  ...credentialReport,
  ...groups,
  ...instanceProfiles,
  ...managedPolicies,
  ...oidcProviders,
  ...roles,
  ...serviceLinkedRoles,
  ...simulation,
  ...unsupportedCredentials,
  ...users,
};

export const operations = [
  // The files also export helpers.
  ...Object.values(exported).filter((each) => typeof each === 'object' && 'bind' in each),
  ...policyOperations('User'),
  ...policyOperations('Group'),
  ...policyOperations('Role'),
  ...boundaryOperations('User'),
  ...boundaryOperations('Role'),
  ...tagOperations,
];

/** The implemented IAM operations. Any other operation of the service model is refused. */

import * as accessKeys from './access-keys.ts';
import * as account from './account.ts';
import * as credentialReport from './credential-report.ts';
import { boundaryOperations, policyOperations } from './entity-policies.ts';
import * as groups from './groups.ts';
import * as instanceProfiles from './instance-profiles.ts';
import * as managedPolicies from './managed-policies.ts';
import * as oidcProviders from './oidc-providers.ts';
import * as roles from './roles.ts';
import * as serviceLinkedRoles from './service-linked-roles.ts';
import * as simulation from './simulation.ts';
import { tagOperations } from './tags.ts';
import * as unsupportedCredentials from './unsupported-credentials.ts';
import * as users from './users.ts';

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

/**
 * The IAM operations on credentials that Lockholm does not support, such as passwords and MFA devices. They
 * respond as AWS does for a user who has none, because Terraform calls them all before it deletes a user.
 */
import { ServiceError } from '@lockholm/base/errors';
import type { StoredEntity } from '@lockholm/platform/auth/directory/entity';
import { noSuchEntity } from '@lockholm/platform/auth/directory/errors';
import type { IamCall } from '../dependencies.ts';
import { operation } from '../operation.ts';
import { wholeAccount } from '../requests/resolvers.ts';
import { userOrCaller } from './shared/user-or-caller.ts';

const emptyList = <Member extends string>(member: Member) => ({
  readOnly: true,
  run: () => ({ ...({ [member]: [] } as Record<Member, never[]>), IsTruncated: false }),
});

export const listMFADevices = operation('ListMFADevices', { on: userOrCaller, ...emptyList('MFADevices') });
export const listSSHPublicKeys = operation('ListSSHPublicKeys', {
  on: userOrCaller,
  ...emptyList('SSHPublicKeys'),
});
export const listSigningCertificates = operation('ListSigningCertificates', {
  on: userOrCaller,
  ...emptyList('Certificates'),
});
export const listServiceSpecificCredentials = operation('ListServiceSpecificCredentials', {
  on: userOrCaller,
  ...emptyList('ServiceSpecificCredentials'),
});
export const listVirtualMFADevices = operation('ListVirtualMFADevices', {
  on: wholeAccount,
  ...emptyList('VirtualMFADevices'),
});
export const listServerCertificates = operation('ListServerCertificates', {
  on: wholeAccount,
  ...emptyList('ServerCertificateMetadataList'),
});
export const listSAMLProviders = operation('ListSAMLProviders', {
  on: wholeAccount,
  readOnly: true,
  run: () => ({
    SAMLProviderList: [],
  }),
});

function noLoginProfile(_input: unknown, _call: IamCall, user: StoredEntity<'user'> | undefined): never {
  throw noSuchEntity(`Login Profile for User ${user?.value.name ?? 'root'} cannot be found.`);
}

export const getLoginProfile = operation('GetLoginProfile', {
  on: userOrCaller,
  readOnly: true,
  run: noLoginProfile,
});
export const deleteLoginProfile = operation('DeleteLoginProfile', {
  on: userOrCaller,
  readOnly: false,
  run: noLoginProfile,
});

export const getAccountPasswordPolicy = operation('GetAccountPasswordPolicy', {
  on: wholeAccount,
  readOnly: true,
  run(_input, { account }) {
    throw noSuchEntity(`The Password Policy with domain name ${account} cannot be found.`);
  },
});

export const getOutboundWebIdentityFederationInfo = operation('GetOutboundWebIdentityFederationInfo', {
  on: wholeAccount,
  readOnly: true,
  run() {
    throw new ServiceError('FeatureDisabled', 'Outbound identity federation is disabled for this account.');
  },
});

/** Scanners call this to find out whether an organization manages the credentials of the account's root. */
export const listOrganizationsFeatures = operation('ListOrganizationsFeatures', {
  on: wholeAccount,
  readOnly: true,
  run() {
    throw new ServiceError(
      'OrganizationNotFoundException',
      'The account does not belong to an organization.',
    );
  },
});

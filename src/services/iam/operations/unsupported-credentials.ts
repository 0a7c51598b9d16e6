/**
 * IAM API reference: operations on unsupported credentials, such as passwords and MFA devices. They respond as AWS does
 * for a user who has none, because Terraform calls them all before it deletes a user.
 */
import type { ListSAMLProvidersResponse } from '../../../core/shapes/iam.ts';
import { noSuchEntity } from '../../../platform/auth/directory/errors.ts';
import { onAccount } from '../handler.ts';
import { onUserOrCaller } from './user-or-caller.ts';

const emptyOfUser = (member: string) =>
  onUserOrCaller<object, unknown>(true, async () => ({ [member]: [], IsTruncated: false }));
const emptyOfAccount = (member: string) =>
  onAccount<object, unknown>(true, () => ({ [member]: [], IsTruncated: false }));

export const listMFADevices = emptyOfUser('MFADevices');
export const listSSHPublicKeys = emptyOfUser('SSHPublicKeys');
export const listSigningCertificates = emptyOfUser('Certificates');
export const listServiceSpecificCredentials = emptyOfUser('ServiceSpecificCredentials');
export const listVirtualMFADevices = emptyOfAccount('VirtualMFADevices');
export const listServerCertificates = emptyOfAccount('ServerCertificateMetadataList');
export const listSAMLProviders = onAccount<object, ListSAMLProvidersResponse>(true, () => ({
  SAMLProviderList: [],
}));

const noLoginProfile = (readOnly: boolean) =>
  onUserOrCaller<object, never>(readOnly, async (_input, user) => {
    throw noSuchEntity(`Login Profile for User ${user?.value.name ?? 'root'} cannot be found.`);
  });

export const getLoginProfile = noLoginProfile(true);
export const deleteLoginProfile = noLoginProfile(false);

export const getAccountPasswordPolicy = onAccount<object, never>(true, (_input, { account }) => {
  throw noSuchEntity(`The Password Policy with domain name ${account} cannot be found.`);
});

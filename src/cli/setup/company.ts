/**
 * Creates the company's own account during `lockholm init`, and connects to the local server as the root user
 * of the account that uses SSO.
 */
import { X509Certificate } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { replaceFileDurably } from '@lockholm/base/files/durable-file';
import { ignoreMissing } from '@lockholm/base/files/missing-files';
import { readCredentialFile, readPemFile } from '@lockholm/base/files/text-file';
import { assertDefined, FIRST_ACCOUNT } from '@lockholm/base/ids';
import { DIRECT } from '@lockholm/base/net/outgoing';
import type { AccessKeySecret } from '@lockholm/operator/accounts/access-key-secret';
import { credentialsSection, hasProfile } from '@lockholm/operator/accounts/aws-files';
import { authorityPath } from '@lockholm/operator/tls/authority-files';
import { COMPANY } from '@lockholm/platform/auth/accounts';
import { credentialsIn, parseSection } from '@lockholm/platform/bucket/aws-files';
import type { Settings } from '@lockholm/settings/settings';
import { ApiClient } from '../client/api-client.ts';
import { callOperator } from '../client/operator-client.ts';

/**
 * Creates the account unless it exists, and adds its profiles to the credentials file unless the file has
 * them. `clientLines` is appended to each profile.
 */
export async function createCompany(
  data: string,
  AccountId: string,
  file: string,
  clientLines: string,
): Promise<void> {
  const before = await readCredentialFile(file);
  if (hasProfile(before, COMPANY)) return;
  const section = (profile: string, key: AccessKeySecret | undefined) => {
    const { AccessKeyId: accessKeyId, SecretAccessKey: secretAccessKey } = assertDefined(key, 'access key');
    return `\n${credentialsSection(profile, { accessKeyId, secretAccessKey })}${clientLines}`;
  };
  const { Accounts } = await callOperator(data, 'ListAccounts', {});
  let added: string;
  if (Accounts.some((each) => each.AccountId === AccountId)) {
    // The account is from an init file, or from an interrupted run that did not save its access keys.
    const made = await callOperator(data, 'CreateAccessKey', { AccountId, Name: COMPANY });
    added = section(COMPANY, made.AccessKey);
  } else {
    const made = await callOperator(data, 'CreateAccount', { AccountId, Name: COMPANY });
    added =
      section(COMPANY, made.AccessKey) + section(`${COMPANY}-administrator`, made.Administrator?.AccessKey);
  }
  await replaceFileDurably(file, Buffer.concat([await readFile(file), Buffer.from(added)]), 0o600);
}

/**
 * Returns a client with the root access key of the SSO account, or undefined if the recovery folder, where
 * `init` saves that key, lacks it. The server must be running.
 *
 * The public name may not resolve to this machine yet, and the first start listens on another port. The
 * client therefore connects to the local address, and accepts the server's own certificate under any name.
 */
export async function openAsRoot(settings: Settings): Promise<ApiClient | undefined> {
  const { data, recoveryFolder, signInAccount, tlsCert, tls } = settings;
  const text =
    recoveryFolder && (await readCredentialFile(join(recoveryFolder, 'credentials')).catch(ignoreMissing));
  const profile = signInAccount === FIRST_ACCOUNT ? 'default' : COMPANY;
  const credentials = credentialsIn(parseSection(text ?? '', profile));
  if (credentials === undefined) return undefined;
  const { Endpoint, ClientRegion: region } = await callOperator(data, 'GetStatus', {});
  const trusted = tlsCert ?? (tls === 'auto' ? authorityPath(data) : undefined);
  // Trust only the first certificate of the chain, because its CAs have also signed other servers'
  // certificates.
  const ca = trusted && new X509Certificate(readPemFile(trusted)).toString();
  const anyName = { allowPartialTrustChain: true, checkServerIdentity: () => undefined };
  const local = { endpoint: new URL(Endpoint), region, credentials, ca, tls: anyName };
  return new ApiClient(local, {}, { ...DIRECT, ca });
}

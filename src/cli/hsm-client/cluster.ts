/**
 * Helpers for the HSM cluster behind a custom key store. They find the addresses of its HSMs, and log in to
 * them as their administrator.
 */

import type { TcpAddress } from '@lockholm/base/net/address';
import { splitList } from '@lockholm/base/text/comma-list';
import { userRoles } from '@lockholm/keys/hsm/protocol/values';
import { isOwnAddress } from '@lockholm/keys/hsm-host/own-address';
import type { ApiClient } from '../client/api-client.ts';
import { commandLine } from '../client/command-line.ts';
import { showStep, type TaskOptions } from '../client/task.ts';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';
import { quoteForShell } from '../terminal/output.ts';
import { describeCluster } from './cluster-description.ts';
import {
  ADMIN,
  anchorPath,
  type ClusterProfile,
  existingFile,
  readClusterProfile,
} from './cluster-profile.ts';
import { type Credentials, type HsmSession, readCredentials, withSession } from './login.ts';
import type { LocatedHsm } from './own-host.ts';
import { randomPassword } from './random-password.ts';
import { openSecretsReader, type ReaderOptions, type SecretsReader } from './secrets-reader.ts';
import { parseAddress, type Selection } from './selection.ts';

/**
 * Returns the address at which this machine reaches an HSM, according to the server. If `named`, the value of
 * `--hsms-on`, is a single host, it replaces the reported host.
 */
export function reportedAddress({ EniIp = '', LocalHost }: LocatedHsm, named?: string): TcpAddress {
  const { host, port } = parseAddress(EniIp);
  return { host: named?.includes(',') === false ? named : (LocalHost ?? host), port };
}

/**
 * Returns the address of an HSM that no certificate authenticates yet. A hostile server could report an HSM
 * that it controls, so the address must be on this machine, or on a host that the user has `named`.
 */
export function trustedAddress(hsm: LocatedHsm, named: string | undefined): TcpAddress {
  const address = reportedAddress(hsm, named);
  const { host } = parseAddress(hsm.EniIp ?? '');
  if (named !== undefined) {
    if (splitList(named).some((each) => each === host || each === address.host)) return address;
    throw new Failure(`The server reports an HSM on ${host}, which is not one of ${named}.`);
  }
  if (address.host === 'localhost' || isOwnAddress(address.host)) return address;
  throw new Failure(
    `The server reports an HSM on ${host}. The machine of the HSMs gets all keys, so name the one that you ` +
      'expect: run the command again with --hsms-on HOST, or HOST,HOST for two.',
    EXIT_USAGE,
  );
}

/**
 * Returns the cluster's saved profile, or throws a Failure. The trust anchor (CA certificate) that the server
 * reports is never used instead, because a hostile server could then receive the administrator's password.
 */
export async function requireProfile(clusterId: string): Promise<ClusterProfile> {
  const profile = await readClusterProfile(clusterId);
  if (profile !== undefined) return profile;
  throw new Failure(
    `No profile is saved for ${clusterId}: it was set up elsewhere. To save one, run lockholm hsm info with its ` +
      '--trust-anchor and --hsm.',
  );
}

/** Selects the cluster's HSMs. The saved CA authenticates them, so their addresses need not be trusted. */
export async function selectHsms(
  api: ApiClient,
  { clusterId, host }: ClusterProfile,
  data: string,
): Promise<Selection> {
  const { Hsms = [] } = await describeCluster(api, clusterId);
  if (Hsms.length === 0)
    throw new Failure(
      `The cluster ${clusterId} has no HSM. To restore it: ${commandLine(api.target, 'key-store', 'restore', clusterId)}`,
    );
  const hsm = Hsms.map((each) => reportedAddress(each, host));
  return { hsm, clusterId, data, trustAnchor: anchorPath(clusterId) };
}

/** Runs `work` in a session of the cluster's administrator. */
export type AsAdmin = <T>(work: (hsm: HsmSession) => Promise<T>) => Promise<T>;

/**
 * Returns a function that opens administrator sessions. The password is read once, when it is first needed.
 */
export function adminSessions(
  api: ApiClient,
  name: string,
  clusterId: string,
  options: TaskOptions & ReaderOptions & { readonly user?: string; readonly passwordFile?: string },
): AsAdmin {
  const { user = ADMIN, data } = options;
  let who: Credentials | undefined;
  return async (work) => {
    const reader = await openSecretsReader({ api, clusterId }, options);
    const profile = await requireProfile(clusterId);
    if (options.passwordFile !== undefined) requireOwnSecrets(reader, options.passwordFile, profile, api);
    const selection = await selectHsms(api, profile, data);
    const passwordFile =
      options.passwordFile ?? (user === ADMIN ? savedPassword(profile, api, name) : undefined);
    who ??= await readCredentials(reader, { user, passwordFile });
    return withSession(selection, who, work);
  };
}

/**
 * Throws a Failure if `file` is the secrets file of another cluster, unless the user has paired the two. A
 * cluster from a backup has the same password, and a hostile server could name it to connect it to KMS.
 */
function requireOwnSecrets(
  reader: SecretsReader,
  file: string,
  { clusterId, sourceClusterId }: ClusterProfile,
  api: ApiClient,
): void {
  const named = reader.readFile(file)?.clusterId;
  if (named === undefined || named === clusterId || named === sourceClusterId) return;
  throw new Failure(
    `${file} has the secrets of ${named}, but the server names ${clusterId} as the key store’s cluster.\n` +
      `If you created that cluster from a backup of ${named}, and gave it to the store, run this first:\n` +
      `  ${commandLine(api.target, 'key-store', 'unlock', clusterId, '--secrets', file)}`,
    EXIT_USAGE,
  );
}

/**
 * Returns the saved password file, if it was saved for this key store and server. The server reports which
 * cluster a store uses, and a hostile server could name another cluster, so that the command would connect
 * that cluster to KMS.
 */
function savedPassword(
  { clusterId, keyStore, server, passwordFile }: ClusterProfile,
  api: ApiClient,
  name: string,
): string | undefined {
  const file = existingFile(passwordFile);
  if (file === undefined || (keyStore === name && server === api.endpoint.origin)) return file;
  const add = `add --password-file ${quoteForShell(file)}`;
  throw new Failure(
    keyStore === undefined
      ? `The server names ${clusterId}, which this machine does not know as the cluster of ${name}. If you gave the store that cluster, ${add}`
      : `The server names ${clusterId}, which you created for the key store ${keyStore} at ${server}. If that store was renamed or moved, ${add}`,
  );
}

/**
 * Creates `kmsuser`, the HSM user as which KMS logs in, or resets its password, and returns the password. The
 * password is not saved, because KMS replaces it.
 */
export async function resetKmsUser({ connection }: HsmSession): Promise<string> {
  showStep('Setting the password with which KMS logs in to the HSMs');
  const login = { user: 'kmsuser', password: randomPassword() };
  const { users } = await connection.call('listUsers', {});
  if (users.some(({ user }) => user === login.user)) await connection.call('changePassword', login);
  else await connection.call('createUser', { ...login, role: userRoles.indexOf('crypto-user') });
  return login.password;
}

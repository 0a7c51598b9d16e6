/**
 * Chooses the folder for the secrets of a new custom key store.
 *
 * A restore replaces the machine of the server or of the HSMs, and needs these secrets. On those machines,
 * the only default is therefore the *recovery folder*, which has the other secrets that a restore needs. The
 * home folder is the default on other machines, and for a server without a backup, such as the trial server.
 */

import { access, constants } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { IN_RECOVERY_FOLDER } from '@lockholm/base/aws/secrets-tag';
import type * as model from '@lockholm/base/aws/shapes/lockholm';
import { readFileIfExists } from '@lockholm/base/files/durable-file';
import { listOf } from '@lockholm/base/text/comma-list';
import { HSM_HOST } from '@lockholm/keys/hosts/preshared-key';
import { isOperatorAccountNamed } from '@lockholm/operator/monitoring/own-accounts';
import type { ApiClient } from '../../client/api-client.ts';
import { callOperator } from '../../client/operator-client.ts';
import { isSameMachine } from '../../hsm-client/own-host.ts';
import { defaultSecretsFolder } from '../../hsm-client/recovery-key.ts';
import { isLocal, tagSecrets } from '../../hsm-client/secrets-location.ts';
import { isAtServerAddress, requireOverride, runItOn } from '../../hsm-client/secrets-reader.ts';
import { createPrivateFolder } from '../../installation/user-state.ts';
import {
  findDiskFault,
  findInstallations,
  findRecoveryFolderFault,
  type Installation,
  isConnected,
  isInside,
} from '../../setup/recovery-disk.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { listHsmMachines, type MachineListing } from './machine-options.ts';
import type { ClusterOptions } from './options.ts';

export interface SecretsFolder {
  readonly path: string;
  /** Whether the folder is the recovery folder of the tenant's HSM host, on a disk of its own. */
  readonly outlastsHost: boolean;
  /** The recovery folder of the tenant's HSM host, if this machine is one. It has the host's recovery key. */
  readonly hostsFolder: string | undefined;
}

/** Returns the installation of the server that `api` calls, if that is on this machine. */
async function findServer({ endpoint }: ApiClient, data: string): Promise<Installation | undefined> {
  const isHere = await isLocal(endpoint.hostname);
  return findInstallations(data).find(
    ({ settings: { as, publicUrl, listen } }) =>
      as === 'server' &&
      (URL.parse(publicUrl ?? '')?.origin === endpoint.origin ||
        (isHere && listen.port === Number(endpoint.port))),
  );
}

/** Returns the installation of one of the account's HSM machines, if this machine is one. */
async function findTenantHost(machines: readonly model.HsmMachine[], data: string) {
  for (const installation of findInstallations(data)) {
    if (installation.settings.as !== 'tenant-hsm-host') continue;
    const hostId = (await readFileIfExists(join(installation.settings.data, HSM_HOST.mark)))?.trim();
    if (machines.some((machine) => isSameMachine(machine, hostId))) return installation;
  }
  return undefined;
}

/** Returns the installation of the server that `api` calls, if `path` is in its recovery folder. */
export async function findServerKeeping(
  path: string,
  api: ApiClient,
  data: string,
): Promise<Installation | undefined> {
  const server = await findServer(api, data);
  return server && isConnected(server) && isInside(path, server) ? server : undefined;
}

/** Records that a cluster's secrets are in this server's recovery folder. */
export async function recordRecoveryFolder(
  api: ApiClient,
  clusterId: string,
  server: Installation,
): Promise<void> {
  await tagSecrets(api, clusterId, IN_RECOVERY_FOLDER);
  // A folder without a disk of its own has a keeper too, but is lost with the machine.
  if (findDiskFault(server) !== undefined)
    await callOperator(server.settings.data, 'RecordSavedSecrets', { ClusterId: clusterId });
}

async function isOperators(api: ApiClient, { settings: { data, facts } }: Installation): Promise<boolean> {
  const id = await api.fetchAccountId();
  const { Accounts } = await callOperator(data, 'ListAccounts', {});
  return isOperatorAccountNamed(facts, id, Accounts.find(({ AccountId }) => AccountId === id)?.Name);
}

const askForFolder = (reason: string): Failure =>
  new Failure(
    `${reason} Nothing was created.\n` +
      'A restore needs the secrets of the key store. Add --secrets with a folder that outlasts this machine, such as on a removable disk.',
    EXIT_USAGE,
  );

/**
 * Returns the folder for the secrets of a new key store, and creates it. Rejects with a Failure if the user
 * has to name another.
 */
export async function prepareSecretsFolder(api: ApiClient, options: ClusterOptions): Promise<SecretsFolder> {
  const listing = await listHsmMachines(api);
  const server = await findServer(api, options.data);
  const host = await findTenantHost(listing?.Machines ?? [], options.data);
  // The reader of the secrets would refuse too, but only once the cluster exists.
  const ownHosts = (listing?.Machines ?? []).filter(
    ({ OnServer, MarkedLost }) => !OnServer && MarkedLost === undefined,
  );
  if (
    ownHosts.length > 0 &&
    host === undefined &&
    (server !== undefined || (await isAtServerAddress(api, options)))
  )
    requireOverride(runItOn(ownHosts.map(({ Address }) => Address)), options);
  const ownServer = server && (await isOperators(api, server)) ? server : undefined;
  const isAtRisk = server !== undefined || (await isReplacedByRestore(api, options, listing));
  const path = resolve(options.secrets ?? findDefault(host ?? ownServer, isAtRisk));
  if (server !== undefined && ownServer === undefined && isInside(path, server))
    throw askForFolder(`${path} is the operator’s recovery folder, and this account is a tenant’s.`);
  await createPrivateFolder(path);
  await access(path, constants.W_OK);
  const outlastsHost =
    host !== undefined && isInside(path, host) && findRecoveryFolderFault(host) === undefined;
  return { path, hostsFolder: host?.recoveryFolder, outlastsHost };
}

function findDefault(own: Installation | undefined, isAtRisk: boolean): string {
  if (own === undefined) {
    if (isAtRisk)
      throw askForFolder('This machine runs the server or the HSMs, so its files are lost with them.');
    return defaultSecretsFolder();
  }
  const fault = findRecoveryFolderFault(own);
  if (fault !== undefined) throw askForFolder(`The recovery folder ${own.recoveryFolder} ${fault}.`);
  return own.recoveryFolder;
}

/**
 * Whether a restore from the server's backup would replace this machine. The server counts as having a
 * backup if the caller may not ask.
 */
async function isReplacedByRestore(
  api: ApiClient,
  { secretsOn, hsmsOn }: ClusterOptions,
  listing: MachineListing,
): Promise<boolean> {
  if (listing !== undefined && !listing.HasBackup) return false;
  if (secretsOn !== undefined) return secretsOn !== 'elsewhere';
  // Without `--hsms-on`, only HSMs on this machine are accepted.
  if (hsmsOn === undefined) return true;
  return (await Promise.all([api.endpoint.hostname, ...listOf(hsmsOn)].map(isLocal))).includes(true);
}

/**
 * Keeps a cluster's secrets file in this machine's recovery folder current, for the commands that replace one
 * of its secrets.
 */
import { accessSync, constants, existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { replaceFileDurably } from '@lockholm/base/files/durable-file';
import { readCredentialFile } from '@lockholm/base/files/text-file';
import { callOperator } from '../../client/operator-client.ts';
import { readClusterProfile } from '../../hsm-client/cluster-profile.ts';
import {
  findInstallations,
  type Installation,
  isConnected,
  NOT_CONNECTED,
} from '../../setup/recovery-disk.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import {
  readSecretsFile,
  type SecretName,
  secretsFileName,
  withNewSecret,
} from '../../terminal/secrets-file.ts';

const PRIVATE = 0o600;

/** A secret in a secrets file. */
export interface SavedSecret {
  readonly file: string;
  /** Saves the new value durably, and keeps the former one. The result puts the file back as it was. */
  replace(value: string): Promise<() => Promise<void>>;
}

/** The option with which the user can keep the new secret in another place, and whether it was given. */
export interface OtherPlace {
  readonly option: string;
  readonly isGiven: boolean;
}

/**
 * Returns the secret's copy in a recovery folder of this machine, or undefined if there is none. A file
 * without this secret stays so, because another person holds it. Rejects with Failure if a copy cannot be
 * updated, unless the user has named another place.
 */
export async function findSavedSecret(
  data: string,
  clusterId: string,
  name: SecretName,
  other: OtherPlace,
): Promise<SavedSecret | undefined> {
  let obstacle: string | undefined;
  for (const installation of findInstallations(data)) {
    const { recoveryFolder } = installation;
    const file = join(recoveryFolder, secretsFileName(clusterId));
    if (existsSync(file)) {
      const kept = readSecretsFile(file);
      if (kept?.clusterId !== clusterId || !(name === 'password' ? kept.password : kept.unlockCode)) continue;
      if (isWritable(recoveryFolder)) return { file, replace: (value) => replaceSecret(file, name, value) };
      obstacle = `The recovery folder ${recoveryFolder} is read-only.`;
    } else if (!isConnected(installation) && (await keepsSecretsOf(clusterId, installation)))
      obstacle = `The recovery folder ${recoveryFolder} ${NOT_CONNECTED}.`;
  }
  if (obstacle === undefined || other.isGiven) return undefined;
  throw new Failure(
    `${obstacle} Nothing was changed.\n` +
      `A restore needs the new secret. Connect that folder, or add ${other.option} with a file that outlasts this machine.`,
    EXIT_USAGE,
  );
}

function isWritable(folder: string): boolean {
  try {
    accessSync(folder, constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

/** Whether this user's profile of the cluster, or the server, expects its secrets in the recovery folder. */
async function keepsSecretsOf(
  clusterId: string,
  { recoveryFolder, settings }: Installation,
): Promise<boolean> {
  const { passwordFile, unlockCodeFile } = (await readClusterProfile(clusterId).catch(() => undefined)) ?? {};
  if ([passwordFile, unlockCodeFile].some((file) => file && dirname(file) === recoveryFolder)) return true;
  const status = await callOperator(settings.data, 'GetStatus', {}).catch(() => undefined);
  return (
    status?.HsmClusters.some((each) => each.ClusterId === clusterId && each.HasSecretsInRecoveryFolder) ===
    true
  );
}

async function replaceSecret(file: string, name: SecretName, value: string): Promise<() => Promise<void>> {
  const before = await readCredentialFile(file);
  await replaceFileDurably(file, withNewSecret(before, name, value), PRIVATE);
  return () => replaceFileDurably(file, before, PRIVATE);
}

/** The advice after a secret was saved in `file`. */
export const describeSaving = ({ file }: SavedSecret): string =>
  `${file} has the new secret, and keeps the former one for earlier backups. If you have other copies of that file, replace them with it.`;

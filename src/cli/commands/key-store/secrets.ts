/**
 * Reads an HSM cluster's secrets from the file that `key-store create` wrote, or from a copy of it. The
 * secrets are an administrator's password, and the *unlock code*, which decrypts the HSMs' files and backups.
 */
import { existsSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { readFileIfExists } from '../../../base/files/durable-file.ts';
import { HSM_PASSWORD, HSM_UNLOCK_CODE } from '../../../server/settings/hsm-variables.ts';
import { ADMIN, anchorPath, existingFile } from '../../hsm-client/cluster-profile.ts';
import { type RecoveryKey, readRecoveryKey, recoveryKeysIn } from '../../hsm-client/recovery-key.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { readSecret } from '../../terminal/secret-input.ts';
import { readSecretsFile, secretsFileName } from '../../terminal/secrets-file.ts';

export interface ClusterSecrets {
  /** The administrator whose password this is. */
  readonly user: string;
  /**
   * `unlockCode` and `password` each prompt once if no file has the secret. They are separate, because
   * different people may hold them.
   */
  unlockCode(): Promise<string>;
  password(): Promise<string>;
  /**
   * The files that hold the two secrets. Each is undefined if its secret comes from a prompt or the
   * environment.
   */
  readonly unlockCodeFile: string | undefined;
  readonly passwordFile: string | undefined;
  /**
   * The cluster's CA in PEM. The CA that is saved for the cluster on this machine takes precedence over the
   * secrets file, because a renewal updates only the saved CA.
   */
  readonly trustAnchor: string;
  /** The keys that decrypt the backups of a tenant's own HSM host. */
  readonly recoveryKeys: readonly RecoveryKey[];
}

/** The secrets that were found in the secrets file or folder. */
interface StoredSecrets extends Pick<ClusterSecrets, 'unlockCodeFile' | 'passwordFile' | 'recoveryKeys'> {
  readonly trustAnchor: string | undefined;
}

export const SECRETS_HELP =
  'the key store’s secrets file, or a folder that contains it (default: ~/lockholm-secrets)';

const isFile = (path: string): boolean => statSync(path, { throwIfNoEntry: false })?.isFile() === true;

/** Returns the file of this cluster's secrets, if `given` is that file or its folder. */
function findFile(given: string, clusterId: string): string | undefined {
  const path = isFile(given) ? given : join(given, secretsFileName(clusterId));
  return readSecretsFile(path)?.clusterId === clusterId ? path : undefined;
}

/**
 * Finds a cluster's secrets in the layout of version 0.4.0 and earlier, which was a folder of files. `given`
 * is that folder, or its parent.
 */
function findFormerFolder(given: string, clusterId: string): string | undefined {
  if (existsSync(join(given, clusterId))) return join(given, clusterId);
  const isOfAnother = basename(given).startsWith('cluster-') && basename(given) !== clusterId;
  return !isOfAnother && existsSync(join(given, 'customerCA.crt')) ? given : undefined;
}

export const hasSecretsOf = (given: string, clusterId: string): boolean =>
  (findFile(given, clusterId) ?? findFormerFolder(given, clusterId)) !== undefined;

/**
 * Reads a secrets file, and the recovery keys in the same folder. Those are needed if the cluster has moved
 * to a machine with another recovery key.
 */
async function readFromFile(file: string): Promise<StoredSecrets> {
  const { unlockCode, password, trustAnchor, recoveryKey } = readSecretsFile(file) ?? {};
  const own = recoveryKey === undefined ? [] : [await readRecoveryKey(file)];
  return {
    unlockCodeFile: unlockCode && file,
    passwordFile: password && file,
    trustAnchor,
    recoveryKeys: [...own, ...(await recoveryKeysIn(dirname(file)))],
  };
}

async function readFromFormerFolder(given: string, clusterId: string): Promise<StoredSecrets> {
  const folder = findFormerFolder(given, clusterId) ?? join(given, clusterId);
  const shared = basename(folder) === clusterId ? await recoveryKeysIn(dirname(folder)) : [];
  return {
    unlockCodeFile: existingFile(join(folder, 'unlock-code.txt')),
    passwordFile: existingFile(join(folder, 'admin-password.txt')),
    trustAnchor: await readFileIfExists(join(folder, 'customerCA.crt')),
    recoveryKeys: [...(await recoveryKeysIn(folder)), ...shared],
  };
}

/**
 * Reads a cluster's secrets from the file or folder `given`. The stored password is used only for `admin`.
 * Rejects with a Failure if the secrets are not found.
 */
export async function readClusterSecrets(
  given: string,
  clusterId: string,
  user: string = ADMIN,
): Promise<ClusterSecrets> {
  const missing = new Failure(
    `${given} does not have the secrets of ${clusterId}: name the file ${secretsFileName(clusterId)}, or its folder.`,
    EXIT_USAGE,
  );
  const file = findFile(given, clusterId);
  if (file === undefined && isFile(given)) throw missing;
  const kept = await (file === undefined ? readFromFormerFolder(given, clusterId) : readFromFile(file));
  const trustAnchor = (await readFileIfExists(anchorPath(clusterId))) ?? kept.trustAnchor;
  if (trustAnchor === undefined) throw missing;
  const { unlockCodeFile, recoveryKeys } = kept;
  const passwordFile = user === ADMIN ? kept.passwordFile : undefined;
  const read = (name: string, file: string | undefined, variable: string, question: string) =>
    readSecret({ name, option: '--secrets', file, variable, question, twice: false });
  let unlockCode: Promise<string> | undefined;
  let password: Promise<string> | undefined;
  return {
    user,
    unlockCode: () =>
      (unlockCode ??= read('unlock code', unlockCodeFile, HSM_UNLOCK_CODE, `Unlock code of ${clusterId}`)),
    password: () => (password ??= read('password', passwordFile, HSM_PASSWORD, `Password of ${user}`)),
    unlockCodeFile,
    passwordFile,
    trustAnchor,
    recoveryKeys,
  };
}

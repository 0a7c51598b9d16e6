/** Reads a cluster's secrets from the folder that `key-store create` wrote, or from a copy of it. */
import { existsSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { readFileIfExists } from '../../base/files/durable-file.ts';
import { HSM_PASSWORD, HSM_UNLOCK_CODE } from '../../server/settings/hsm-variables.ts';
import { EXIT_USAGE, Failure } from '../failure.ts';
import { ADMIN, anchorPath, existingFile } from '../hsm/cluster-profile.ts';
import { type RecoveryKey, recoveryKeysIn } from '../hsm/recovery-key.ts';
import { readSecret } from '../hsm/secrets.ts';

export interface ClusterSecrets {
  /** The administrator whose password this is. */
  readonly user: string;
  /** Each asks for its secret if the file is missing, and only once. Different people may keep the two. */
  unlockCode(): Promise<string>;
  password(): Promise<string>;
  /** Undefined if the secret was entered, or came from the environment. */
  readonly unlockCodeFile: string | undefined;
  readonly passwordFile: string | undefined;
  /** The cluster's CA in PEM. That of the saved profile comes first, because it follows a renewal. */
  readonly trustAnchor: string;
  readonly recoveryKeys: readonly RecoveryKey[];
}

export const SECRETS_HELP = 'the folder of the secrets, or a copy of it (default: ~/lockholm-secrets)';

/**
 * `given` has a folder for each cluster, or is that of one. Returns undefined if it has nothing for this
 * cluster.
 */
export function secretsFolderOf(given: string, clusterId: string): string | undefined {
  if (existsSync(join(given, clusterId))) return join(given, clusterId);
  const isOfAnother = basename(given).startsWith('cluster-') && basename(given) !== clusterId;
  return !isOfAnother && existsSync(join(given, 'customerCA.crt')) ? given : undefined;
}

/** The folder has only the password of `admin`. Rejects with a Failure. */
export async function readClusterSecrets(
  given: string,
  clusterId: string,
  user: string = ADMIN,
): Promise<ClusterSecrets> {
  const folder = secretsFolderOf(given, clusterId) ?? join(given, clusterId);
  const trustAnchor =
    (await readFileIfExists(anchorPath(clusterId))) ??
    (await readFileIfExists(join(folder, 'customerCA.crt')));
  if (trustAnchor === undefined)
    throw new Failure(
      `${given} does not have the secrets of ${clusterId}, such as customerCA.crt: name the folder that has them.`,
      EXIT_USAGE,
    );
  const unlockCodeFile = existingFile(join(folder, 'unlock-code.txt'));
  const passwordFile = user === ADMIN ? existingFile(join(folder, 'admin-password.txt')) : undefined;
  const read = (name: string, file: string | undefined, variable: string, question: string) =>
    readSecret({ name, option: '--secrets', file, variable, question, twice: false });
  let unlockCode: Promise<string> | undefined;
  let password: Promise<string> | undefined;
  const shared = basename(folder) === clusterId ? await recoveryKeysIn(dirname(folder)) : [];
  return {
    user,
    unlockCode: () =>
      (unlockCode ??= read('unlock code', unlockCodeFile, HSM_UNLOCK_CODE, `Unlock code of ${clusterId}`)),
    password: () => (password ??= read('password', passwordFile, HSM_PASSWORD, `Password of ${user}`)),
    unlockCodeFile,
    passwordFile,
    trustAnchor,
    recoveryKeys: [...(await recoveryKeysIn(folder)), ...shared],
  };
}

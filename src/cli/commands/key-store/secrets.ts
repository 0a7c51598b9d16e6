/**
 * Reads an HSM cluster's secrets from the file that `key-store create` wrote, or from a copy of it. The
 * secrets are an administrator's password, and the *unlock code*, which decrypts the HSMs' files and backups.
 *
 * A cluster that was created from a backup has the secrets of its source. Only the user can say which cluster
 * that is, because a hostile server could name a related cluster in order to have it connected to KMS. The
 * user says so by naming both the cluster's id and the source's file, and the cluster's profile remembers it.
 */
import { existsSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { readFileIfExists } from '@lockholm/base/files/durable-file';
import { checkUnlockCode } from '@lockholm/keys/hsm/client/unlock';
import { HSM_PASSWORD, HSM_UNLOCK_CODE } from '@lockholm/settings/hsm-variables';
import type { ApiClient } from '../../client/api-client.ts';
import { ADMIN, anchorPath, existingFile, readClusterProfile } from '../../hsm-client/cluster-profile.ts';
import {
  defaultSecretsFolder,
  type RecoveryKey,
  readRecoveryKey,
  recoveryKeysIn,
} from '../../hsm-client/recovery-key.ts';
import {
  openSecretsReader,
  type ReaderOptions,
  type SecretsReader,
} from '../../hsm-client/secrets-reader.ts';
import { findInstallations } from '../../setup/recovery-disk.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { isSecretsFile, secretsFileName } from '../../terminal/secrets-file.ts';

export interface ClusterSecrets {
  /** The administrator whose password this is. */
  readonly user: string;
  readonly reader: SecretsReader;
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
  /** The cluster that the secrets file names, if that is another cluster. */
  readonly sourceClusterId?: string | undefined;
  /**
   * The cluster's CA in PEM. The CA that is saved for the cluster on this machine takes precedence over the
   * secrets file, because a renewal updates only the saved CA.
   */
  readonly trustAnchor: string;
  /** The keys that decrypt the backups of a tenant's own HSM host. */
  readonly recoveryKeys: readonly RecoveryKey[];
}

export const SECRETS_HELP =
  'the key store’s secrets file, or a folder that contains it (default: where it was last found, the recovery folder, or ~/lockholm-secrets)';

const RESTORED_CLUSTER_ADVICE =
  'If you created that cluster from a backup, see docs/reference/hsm.md#the-secrets-file-of-a-restored-cluster';

const isFile = (path: string): boolean => statSync(path, { throwIfNoEntry: false })?.isFile() === true;

/**
 * Returns the secrets file of this cluster, or of the source in its profile, if `given` is that file or its
 * folder.
 */
async function findFile(
  reader: SecretsReader,
  given: string,
  clusterId: string,
): Promise<string | undefined> {
  const source = (await readClusterProfile(clusterId))?.sourceClusterId;
  for (const id of source === undefined ? [clusterId] : [clusterId, source]) {
    const path = isFile(given) ? given : join(given, secretsFileName(id));
    if (reader.readFile(path)?.clusterId === id) return path;
  }
  return undefined;
}

/**
 * Like `readClusterSecrets`, but by default looks where `key-store create` wrote the secrets. If they are not
 * there, and this machine has saved the cluster's CA, the user is prompted for them. If `name`, which the
 * user gave, is the cluster's id, the file may be that of another cluster.
 */
export async function findClusterSecrets(
  api: ApiClient,
  clusterId: string,
  name: string,
  options: ReaderOptions & { readonly secrets?: string | undefined; readonly user?: string | undefined },
): Promise<ClusterSecrets> {
  const { secrets: given, user, data } = options;
  const reader = await openSecretsReader({ api, clusterId }, options);
  const saved = existingFile((await readClusterProfile(clusterId))?.unlockCodeFile);
  const usual = saved && (isSecretsFile(saved) ? saved : dirname(saved));
  const place = given ?? usual ?? findInRecoveryFolder(clusterId, data) ?? defaultSecretsFolder();
  const own = await findFile(reader, place, clusterId);
  const file = own ?? (name === clusterId ? await acceptSourceFile(reader, place, clusterId) : undefined);
  return readSecretsIn(reader, place, file, clusterId, { user, mayPrompt: given === undefined });
}

const findInRecoveryFolder = (clusterId: string, data: string): string | undefined =>
  findInstallations(data)
    .map(({ recoveryFolder }) => join(recoveryFolder, secretsFileName(clusterId)))
    .find(existsSync);

/**
 * Returns `path` if it is a secrets file, which the user has chosen although it names another cluster.
 * Rejects with a Failure if its CA differs from the one that is saved for the cluster, because a cluster that
 * was created from a backup has the CA of its source.
 */
async function acceptSourceFile(
  reader: SecretsReader,
  path: string,
  clusterId: string,
): Promise<string | undefined> {
  const kept = reader.readFile(path);
  if (kept === undefined) return undefined;
  const saved = await readFileIfExists(anchorPath(clusterId));
  if (saved === undefined) return path;
  // A renewal of the source's CA updates only the saved CA, and not the secrets file.
  const renewed = kept.clusterId && (await readFileIfExists(anchorPath(kept.clusterId)));
  const withoutSpace = (pem = '') => pem.replace(/\s/g, '');
  if ([kept.trustAnchor, renewed].map(withoutSpace).includes(withoutSpace(saved))) return path;
  throw new Failure(
    `${path} has the secrets of ${kept.clusterId ?? 'an unnamed cluster'}, with another CA than that of ${clusterId}. Pass the file ${secretsFileName(clusterId)} with --secrets.\n${RESTORED_CLUSTER_ADVICE}`,
    EXIT_USAGE,
  );
}

/**
 * Reads a cluster's secrets from the file or folder `given`. The stored password is used only for `admin`.
 * Resolves with undefined if the secrets are not there.
 */
export async function readClusterSecrets(
  reader: SecretsReader,
  given: string,
  clusterId: string,
  user?: string,
): Promise<ClusterSecrets | undefined> {
  const file = await findFile(reader, given, clusterId);
  return file === undefined
    ? undefined
    : readSecretsIn(reader, given, file, clusterId, { user, mayPrompt: false });
}

function missingSecrets(reader: SecretsReader, given: string, clusterId: string): Failure {
  const other = reader.readFile(given)?.clusterId;
  const lines = [
    `${given} does not have the secrets of ${clusterId}: pass the file ${secretsFileName(clusterId)}, or its folder, with --secrets.`,
    other === undefined
      ? RESTORED_CLUSTER_ADVICE
      : `If you created that cluster from a backup of ${other}, run the command with ${clusterId} in place of the key store’s name.`,
  ];
  return new Failure(lines.join('\n'), EXIT_USAGE);
}

async function readSecretsIn(
  reader: SecretsReader,
  given: string,
  file: string | undefined,
  clusterId: string,
  { user = ADMIN, mayPrompt }: { readonly user: string | undefined; readonly mayPrompt: boolean },
): Promise<ClusterSecrets> {
  const kept = file === undefined ? undefined : reader.readFile(file);
  if (kept === undefined && !mayPrompt) throw missingSecrets(reader, given, clusterId);
  const trustAnchor = (await readFileIfExists(anchorPath(clusterId))) ?? kept?.trustAnchor;
  if (trustAnchor === undefined) throw missingSecrets(reader, given, clusterId);
  const unlockCodeFile = kept?.unlockCode && file;
  const passwordFile = user === ADMIN ? kept?.password && file : undefined;
  // The other recovery keys in the folder are needed if the cluster has moved to another machine.
  const own = file === undefined || kept?.recoveryKey === undefined ? [] : [await readRecoveryKey(file)];
  const recoveryKeys = file === undefined ? [] : [...own, ...(await recoveryKeysIn(dirname(file)))];
  const read = (name: string, file: string | undefined, variable: string, question: string) =>
    reader.read({
      name,
      option: '--secrets',
      file,
      variable,
      question,
      twice: false,
      ...(variable === HSM_UNLOCK_CODE && { check: checkUnlockCode }),
    });
  let unlockCode: Promise<string> | undefined;
  let password: Promise<string> | undefined;
  return {
    user,
    reader,
    unlockCode: () =>
      (unlockCode ??= read('unlock code', unlockCodeFile, HSM_UNLOCK_CODE, `Unlock code of ${clusterId}`)),
    password: () => (password ??= read('password', passwordFile, HSM_PASSWORD, `Password of ${user}`)),
    unlockCodeFile,
    passwordFile,
    sourceClusterId: kept?.clusterId === clusterId ? undefined : kept?.clusterId,
    trustAnchor,
    recoveryKeys,
  };
}

/**
 * Gives commands such as restore drills, restores and `doctor` access to the seal. The commands unseal it
 * themselves, or connect to the configured key host. With a key host, the root key never reaches this
 * machine.
 */

import { assertDefined } from '@lockholm/base/ids';
import { type FindShares, requireOpenSeal } from '@lockholm/keys/seal/offline-unseal';
import {
  BACKUP_IS_ENCRYPTED,
  requireOpensPoint,
  requireSealOpens,
  type SealOutcome,
} from '@lockholm/keys/seal/restore-check';
import { ServerSeal } from '@lockholm/keys/seal/server-seal';
import type { BackupKey, SealedRecoveryPoint, SealState } from '@lockholm/keys/seal/state';
import type { Settings } from '@lockholm/settings/settings';
import type { KeyBackend } from '../supervisor/key-backend.ts';
import { LocalKeys } from '../supervisor/local-keys.ts';
import { connectKeyHost } from './client.ts';
import { KeyHostError, type Role } from './messages.ts';

/** An open seal. Disposing of it ends the connection to a key host. */
export interface CommandKeys extends Disposable {
  readonly backend: KeyBackend;
  /** Rejects, with advice for the operator, unless the seal can decrypt the recovery point. */
  requireOpens(point: SealedRecoveryPoint): Promise<void>;
  /**
   * Loads the root keys into memory. MUST be called before the process loses its access to the seal's file.
   */
  holdKeys(): void;
}

/**
 * Unseals the seal, or connects to the key host. Rejects with advice for the operator if that fails.
 *
 * @param need Why the seal is needed, as a sentence without its final period.
 * @param pinFolder The folder in which a PIN that a PKCS#11 token refused is recorded.
 */
export async function openCommandKeys(
  settings: Settings,
  findShares: FindShares,
  need: string,
  pinFolder?: string,
): Promise<CommandKeys> {
  if (settings.keyHost !== null) return useKeyHost(settings);
  const seal = await requireOpenSeal(settings, findShares, need, pinFolder);
  return {
    backend: new LocalKeys(seal),
    requireOpens: (point) => requireOpensPoint(settings, seal, point),
    holdKeys: () => seal.holdKeys(),
    [Symbol.dispose]: () => undefined,
  };
}

/**
 * Connects to the key host. Rejects if the key host is unreachable or sealed, or refuses a client of this
 * role.
 */
export async function useKeyHost(settings: Settings, role?: Role): Promise<CommandKeys> {
  const backend = await connectKeyHost(settings, role);
  const { obstacle } = backend;
  if (obstacle !== undefined) {
    backend.close();
    throw new KeyHostError('unavailable', obstacle.message);
  }
  return {
    backend,
    requireOpens: (point) => requireKeyHostOpens(backend, point),
    holdKeys: () => undefined,
    [Symbol.dispose]: () => backend.close(),
  };
}

async function requireKeyHostOpens(backend: KeyBackend, point: SealedRecoveryPoint): Promise<void> {
  const { Path, Generation, Rotating } = await backend.call({ call: 'describe' });
  // During a rotation, a key host still opens the former domain state, but returns only the new backup key.
  const lacksBackupKey = point.isEncrypted && Rotating && point.generation < Generation;
  if (!lacksBackupKey && (await backend.opensDomainState(point.domainState))) return;
  throw new KeyHostError(
    'refused',
    `${Path}, of generation ${Generation}, cannot decrypt the recovery point of ${new Date(point.time).toISOString()}. Start a second ` +
      `key host with generation ${point.generation} of the seal of its server, and name that with ` +
      "--machines '[{kind: key-host, address: HOST:PORT, key: FILE}]'. Nothing was restored.",
  );
}

/** Returns the key that encrypts backups. */
export const backupKeyOfBackend = async (backend: KeyBackend): Promise<BackupKey> =>
  assertDefined((await backend.call({ call: 'backup-key' })).BackupKey, 'backup key');

/** Like `backupKeyOfBackend`, for the seal of the settings. Rejects if it cannot be unsealed. */
export async function fetchBackupKey(settings: Settings, findShares: FindShares): Promise<BackupKey> {
  using keys = await openCommandKeys(settings, findShares, BACKUP_IS_ENCRYPTED);
  return await backupKeyOfBackend(keys.backend);
}

/**
 * Checks before a restore that the seal can decrypt the recovery point, and returns its backup key. A local
 * seal may also be `absent` or `closed`. A key host must be available, because nothing else can be checked
 * about it.
 */
export async function checkSealOpens(
  settings: Settings,
  point: SealedRecoveryPoint,
  findShares: FindShares,
): Promise<SealOutcome> {
  if (settings.keyHost === null) return requireSealOpens(settings, point, findShares);
  using keys = await useKeyHost(settings);
  await keys.requireOpens(point);
  return await backupKeyOfBackend(keys.backend);
}

/** Describes the seal of the settings, without unsealing it. Rejects with advice for the operator. */
export async function readSealState(settings: Settings): Promise<SealState> {
  if (settings.keyHost === null) return new ServerSeal(settings.seal, () => settings).describe();
  const backend = await connectKeyHost(settings);
  return backend.call({ call: 'describe' }).finally(() => backend.close());
}

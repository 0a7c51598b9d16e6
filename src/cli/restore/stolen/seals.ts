/**
 * Finds the seal that decrypts a backup, among those in the recovery folder (the operator's copies of what a
 * restore needs). That folder keeps every earlier seal, because a backup from before a rotation needs the
 * seal of that time.
 */
import { join } from 'node:path';
import { BackupError } from '@lockholm/backup/errors';
import { planRestore } from '@lockholm/backup/restore';
import { SealError } from '@lockholm/keys/seal/file/error';
import { tryUnseal } from '@lockholm/keys/seal/offline-unseal';
import { backupKeyIn, requireOpensPoint } from '@lockholm/keys/seal/restore-check';
import { ServerSeal } from '@lockholm/keys/seal/server-seal';
import type { SealState } from '@lockholm/keys/seal/state';
import { SEAL_COPY } from '../../setup/recovery-folder.ts';
import { namesIn } from '../../setup/service.ts';
import { Failure } from '../../terminal/failure.ts';
import { checkOfSeal, type RestoreOptions, type SealCheck } from '../lost-server.ts';
import type { RestoreDraft } from '../plan.ts';

export interface SealCopy {
  /** The name of the file in the recovery folder. */
  readonly name: string;
  readonly state: SealState;
}

/** Describes a seal without running its programs. Throws SealError. */
const describeSealFile = (path: string): SealState =>
  new ServerSeal(path, () => ({ data: path, sealCommand: null, sealPkcs11: null })).describe();

/**
 * Returns a seal's generation, which increases with each rotation, or undefined if the file is not a valid
 * seal.
 */
function findGeneration(path: string): number | undefined {
  try {
    return describeSealFile(path).Generation;
  } catch (error) {
    if (error instanceof SealError) return undefined;
    throw error;
  }
}

/**
 * Returns the valid seals of the recovery folder, `seal` first. Earlier seals have names such as
 * `seal.generation-1` or `seal.~1~`. If no seal is valid, throws the SealError for the file `seal`.
 */
export function listSeals(recovery: string): readonly SealCopy[] {
  const names = namesIn(recovery)
    .filter((name) => name === SEAL_COPY || name.startsWith(`${SEAL_COPY}.`))
    .filter((name) => findGeneration(join(recovery, name)) !== undefined)
    .toSorted();
  return (names.length > 0 ? names : [SEAL_COPY]).map((name) => ({
    name,
    state: describeSealFile(join(recovery, name)),
  }));
}

/**
 * Returns a check that tries the seals of the recovery folder, and calls `select` with the name of the seal
 * that decrypts the recovery point. Several seals can have the same generation, for example after an earlier
 * restore.
 */
export function selectSeal(
  { recovery, readable }: RestoreDraft,
  { at, findShares }: RestoreOptions,
  select: (name: string) => Promise<void>,
): SealCheck {
  const seals = listSeals(recovery);
  const settingsFor = (name: string) => ({ ...readable, seal: join(recovery, name) });
  return {
    async openEncrypted(store) {
      const problems: string[] = [];
      for (const { name } of seals)
        try {
          const repository = await checkOfSeal(settingsFor(name), findShares).openEncrypted(store);
          await planRestore(repository, at);
          await select(name);
          return repository;
        } catch (error) {
          if (!(error instanceof SealError || error instanceof BackupError)) throw error;
          problems.push(`\n  ${name}: ${error.message}`);
        }
      throw new Failure(
        `No seal in ${recovery} opens the backup, so nothing was restored:${problems.join('')}`,
      );
    },

    async checkPoint(point) {
      // The seals of the right generation that could not be unsealed.
      const closed: string[] = [];
      for (const { name } of seals.filter(({ state }) => state.Generation === point.generation)) {
        const settings = settingsFor(name);
        const seal = await tryUnseal(settings, findShares);
        if (!seal.isOpen) closed.push(name);
        else if (await requireOpensPoint(settings, seal, point).then(() => true, ignoreRefusal))
          return select(name).then(() => backupKeyIn(seal));
      }
      // A seal that cannot be unsealed, for lack of its shares or its hardware, is accepted if it is the only
      // such seal of the right generation, and the recovery point is not encrypted.
      const [first, ...others] = closed;
      if (first !== undefined && others.length === 0 && !point.isEncrypted)
        return select(first).then(() => undefined);
      throw new Failure(
        first === undefined
          ? `No seal in ${recovery} opens the backup, which needs generation ${point.generation}. ` +
              `Put that seal there as ${SEAL_COPY}.generation-${point.generation}. Nothing was restored.`
          : `The backup needs one of ${closed.join(', ')} in ${recovery}, but no slot opened them. ` +
              'Add --share, --seal-command or --seal-pkcs11. Nothing was restored.',
      );
    },
  };
}

function ignoreRefusal(error: unknown): false {
  if (error instanceof SealError && error.code === 'refused') return false;
  throw error;
}

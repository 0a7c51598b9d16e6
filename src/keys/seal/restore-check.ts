/**
 * Checks, before a restore, that the seal named by the operator can decrypt the recovery point. Otherwise the
 * restored server could not start. The seal is the file that protects the root key.
 */

import { existsSync } from 'node:fs';
import { assertDefined } from '@lockholm/base/ids';
import { SealError } from './file/error.ts';
import { opensDomainState } from './file/opens-domain.ts';
import { type FindShares, requireUnsealed, tryUnseal } from './offline-unseal.ts';
import type { SealFileSettings } from './program.ts';
import type { ServerSeal } from './server-seal.ts';
import type { BackupKey, SealedRecoveryPoint } from './state.ts';
import { retiredPath } from './state.ts';

/** Says why a command needs the seal, at the start of an error message. */
export const BACKUP_IS_ENCRYPTED = 'The backup is encrypted';

/** The result of `requireSealOpens`. */
export type SealOutcome = BackupKey | 'absent' | 'closed';

/**
 * Rejects with SealError if the seal cannot decrypt the recovery point. A restore from a folder needs no
 * seal, share holders or hardware, so the check is not always conclusive.
 * @returns The seal's backup key if the seal decrypts the point. Only for a point that is not encrypted, it
 *   can also be `absent` if there is no seal file yet, or `closed` if the seal could not be unsealed and only
 *   its generation (a number that each rotation raises) was compared.
 */
export async function requireSealOpens(
  settings: SealFileSettings,
  point: SealedRecoveryPoint,
  findShares: FindShares,
): Promise<SealOutcome> {
  if (!existsSync(settings.seal)) {
    if (!point.isEncrypted) return 'absent';
    throw new SealError(
      'refused',
      `${BACKUP_IS_ENCRYPTED}, and there is no seal at ${settings.seal}. Name generation ${point.generation} of the seal of its server with --seal. Nothing was restored.`,
    );
  }
  const seal = await tryUnseal(settings, findShares);
  await requireOpensPoint(settings, seal, point);
  if (point.isEncrypted) requireUnsealed(settings, seal, BACKUP_IS_ENCRYPTED);
  return seal.isOpen ? backupKeyIn(seal) : 'closed';
}

/** Returns the backup key of a seal that is unsealed. */
export const backupKeyIn = async (seal: ServerSeal): Promise<BackupKey> =>
  assertDefined((await seal.call({ call: 'backup-key' })).BackupKey, 'backup key');

/** Like `requireSealOpens`, for a seal that is loaded already. */
export async function requireOpensPoint(
  settings: SealFileSettings,
  seal: ServerSeal,
  point: SealedRecoveryPoint,
): Promise<void> {
  if (mayOpen(seal, point)) return;
  throw new WrongSealError(settings.seal, point, await findMatch(settings, point));
}

/** The seal cannot decrypt the recovery point. The message suits a command whose `--seal` only reads. */
export class WrongSealError extends SealError {
  /** The start of the message, without advice. */
  readonly problem: string;
  /** The generation of the seal that the recovery point needs. */
  readonly generation: number;
  /** The path of a seal that suits the recovery point, if one was found. */
  readonly match: string | undefined;

  constructor(seal: string, { time, generation }: SealedRecoveryPoint, match: Match | undefined) {
    const problem = `${seal} cannot decrypt the recovery point of ${new Date(time).toISOString()}`;
    const advice = match
      ? `${match.path} ${match.isOpen ? 'does' : 'is of the right generation'}: name it with --seal`
      : `Name generation ${generation} of the seal of its server with --seal`;
    super('refused', `${problem}. ${advice}. Nothing was restored.`);
    this.problem = problem;
    this.generation = generation;
    this.match = match?.path;
  }
}

interface Match {
  readonly path: string;
  readonly isOpen: boolean;
}

/** Looks for the right seal among those that a rotation leaves side by side. */
async function findMatch(settings: SealFileSettings, point: SealedRecoveryPoint): Promise<Match | undefined> {
  const current = settings.seal.replace(/\.generation-\d+$/, '');
  for (const path of [current, retiredPath(current, point.generation)]) {
    if (path === settings.seal || !existsSync(path)) continue;
    const other = await tryUnseal({ ...settings, seal: path }, async () => []);
    if (mayOpen(other, point)) return { path, isOpen: other.isOpen };
  }
  return undefined;
}

/**
 * Returns whether the seal decrypts the recovery point or, if it is still sealed, has a suitable generation.
 * A seal of the next generation also has the former root key, until its rotation is complete. It
 * gives only the new backup key, though, and a restored server refuses to continue the rotation.
 */
function mayOpen(seal: ServerSeal, point: SealedRecoveryPoint): boolean {
  const { generation, time, domainState, isEncrypted } = point;
  const { Generation, Rotated } = seal.describe();
  if (isEncrypted && Generation !== generation) return false;
  if (seal.isOpen) return opensDomainState(seal.keys(), domainState);
  const isRotating = Rotated === undefined || Date.parse(Rotated) <= time;
  return Generation === generation || (isRotating && Generation === generation + 1);
}

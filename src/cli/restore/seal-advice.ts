/**
 * The advice for a restore whose seal does not decrypt the backup, as after a rotation. It has the operator
 * copy the right seal, because `--seal` would change where the restored server keeps its seal.
 */

import { BackupError } from '@lockholm/backup/errors';
import { SealError } from '@lockholm/keys/seal/file/error';
import { WrongSealError } from '@lockholm/keys/seal/restore-check';
import type { Settings } from '@lockholm/settings/settings';
import { findKnownTheft } from '../setup/recovery-folder.ts';
import { EXIT_FAILURE, Failure } from '../terminal/failure.ts';
import { quoteForShell } from '../terminal/output.ts';

const IF_NEVER_SAVED =
  ' If that seal was never saved after a rotation, add --at with a time before the rotation. The seal in the recovery folder then restores that state, and all later changes are lost.';

/** Returns the command that copies a seal. It keeps the replaced one, which older backups need. */
export const installSealCommand = (from: string, to: string): string =>
  `install -m 600 --backup=numbered ${quoteForShell(from)} ${quoteForShell(to)}`;

/**
 * Returns the error with the advice for `init --restore` if it is about the seal, and otherwise unchanged.
 * `seal` is the file that the restore has tried.
 */
export function withSealAdvice(error: unknown, recovery: string, { seal, keyHost }: Settings): unknown {
  const isEncryptedForOther = error instanceof BackupError && error.code === 'seal';
  if (!isEncryptedForOther && !(error instanceof SealError && error.code === 'refused')) return error;
  // An earlier seal may be the stolen one, so it is not suggested.
  if (findKnownTheft(recovery) !== undefined)
    return new Failure(
      `The seal does not open this backup, so nothing was restored. Check the seal in ${recovery}, and any shares. ` +
        'That folder shows that the server was compromised. If the backup is from before then, it has the stolen access keys, so restore it with:\n' +
        `  lockholm init --restore ${quoteForShell(recovery)} --from BACKUP --stolen`,
      EXIT_FAILURE,
      error,
    );
  const advise = (problem: string, match?: string) =>
    new Failure(
      `${problem}. Put that seal in place with \`${installSealCommand(match ?? 'SEAL-FILE', seal)}\`, and repeat this command. Nothing was restored.${match ? '' : IF_NEVER_SAVED}`,
      EXIT_FAILURE,
      error,
    );
  if (keyHost !== null) return error;
  if (error instanceof WrongSealError)
    return advise(
      `${error.problem}, which needs generation ${error.generation} of the seal of its server`,
      error.match,
    );
  return isEncryptedForOther ? advise(error.message) : error;
}

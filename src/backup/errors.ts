import { messageOf } from '../core/errors.ts';

/**
 * `damaged`: the backup changed after it was written. `newer`: a later version of Lockholm wrote it. `target`: the
 * destination cannot be used. `behind`: the repository has states that the server never had.
 * `unavailable`: an input cannot be read. `seal`: it is encrypted for another seal.
 */
export type BackupErrorCode = 'damaged' | 'newer' | 'target' | 'behind' | 'unavailable' | 'seal';

/** A backup cannot be created, read or restored. The message is meant for the operator. */
export class BackupError extends Error {
  override readonly name = 'BackupError';
  readonly code: BackupErrorCode;
  constructor(code: BackupErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.code = code;
  }
}

/** Returns a BackupError `damaged` that advises the operator to use another copy. */
export const damagedBackup = (backup: string, why: string): BackupError =>
  new BackupError(
    'damaged',
    `backup ${backup} is damaged: ${why}. Use another copy of it, or another backup`,
  );

export const damagedFile = (name: string): BackupError => new BackupError('damaged', `${name} is damaged`);
export const missingFile = (name: string): BackupError => new BackupError('damaged', `${name} is missing`);

/** A handler for `catch` that returns undefined if a file is damaged or missing, and rethrows any other error. */
export function ignoreDamage(error: unknown): undefined {
  if (!(error instanceof BackupError && error.code === 'damaged')) throw error;
}

/** Like `ignoreDamage`, but adds the message to a list. */
export const collectDamage =
  (messages: string[]) =>
  (error: unknown): undefined => {
    ignoreDamage(error);
    messages.push(messageOf(error));
  };

export const changedPoints = (): BackupError =>
  new BackupError('unavailable', 'another process has changed its points');

/** Another server has taken over the repository, so this one may lack revocations. A single server stores a hold. */
export class ReplacedError extends BackupError {
  constructor(message: string) {
    super('behind', message);
  }
}

/** The repository has later points of this very server, so its data was put back, or is a copy. */
export class RolledBackError extends BackupError {
  readonly newestPoint: Readonly<{ hash: string; number: number }>;
  /** False if the server has no record of that repository. It may then be that of a copy, so no hold is stored. */
  readonly isOwnRepository: boolean;
  constructor(message: string, newestPoint: RolledBackError['newestPoint'], isOwnRepository: boolean) {
    super('behind', message);
    this.isOwnRepository = isOwnRepository;
    this.newestPoint = newestPoint;
  }
}

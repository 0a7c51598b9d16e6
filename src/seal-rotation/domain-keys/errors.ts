/**
 * The errors that make the domain state, the encrypted list of the keys that protect all stored key material,
 * unusable. Each message includes advice for the operator. An *epoch* is the state's version number, and
 * *sealed* means encrypted under the root key.
 */

import { CodedError } from '@lockholm/base/errors';
import type { EngineError } from '@lockholm/keys/engine/protocol/messages';

/**
 * The cause of a DomainError:
 * - `stale`: the state is older than the one in the audit log or the engines.
 * - `lost`: the audit log records a state, but the database has none.
 * - `wrong-seal`: the state is sealed under another root key.
 * - `altered`: the row's epoch differs from the sealed one.
 * - `damaged`: the row cannot be decoded.
 * - `not-dev`: `--dev` was given for a data folder that was created without it.
 */
export type DomainErrorCode = 'stale' | 'lost' | 'wrong-seal' | 'altered' | 'damaged' | 'not-dev';

/** The stored domain state must not be used. */
export class DomainError extends CodedError<DomainErrorCode> {
  override readonly name = 'DomainError';

  /** Whether the remedy is to restore a backup. The API process then adds the command for its settings. */
  get needsRestore(): boolean {
    return this.code !== 'wrong-seal' && this.code !== 'not-dev';
  }
}

const RESTORE = 'Put the newest database back, or restore a backup. Nothing was changed';

/** The error for a database that was rolled back. Both arguments are epochs. */
export const staleState = (stored: number, recorded: number): DomainError =>
  new DomainError(
    'stale',
    `the database is older than the audit log: its domain state has epoch ${stored}, and the audit log records another ` +
      `state, of epoch ${recorded}. An old copy of the database was put in place, without what was deleted and ` +
      `disabled since. ${RESTORE}`,
  );

/** The error for a database that has no domain state, although an audit log exists. */
export const lostState = (): DomainError =>
  new DomainError(
    'lost',
    'there is an audit log, but the domain state that it belongs to is missing: the database was lost or ' +
      `taken away, and a new one could read nothing of what was encrypted. ${RESTORE}`,
  );

/**
 * The error for `--dev` on a regular data folder, whose data would be exposed because no signature is
 * checked.
 */
export const notDev = (): DomainError =>
  new DomainError(
    'not-dev',
    'this data folder was created without --dev, and with --dev everybody who can connect could read it and destroy it. ' +
      'Start without --dev, or name another folder with --data. Nothing was changed',
  );

/** The error for a state row whose epoch was edited in the database. */
export const alteredState = (claimed: number, sealed: number): DomainError =>
  new DomainError(
    'altered',
    `the row of the domain state was changed in the database: it claims epoch ${claimed}, and what is sealed in it is ` +
      `of epoch ${sealed}. Find out who can write to the database. ${RESTORE}`,
  );

/** The error for a state row that cannot be decoded, as after the corruption of its page. */
export const damagedState = (): DomainError =>
  new DomainError(
    'damaged',
    `the database is corrupt: its domain state, which holds the domain keys, cannot be read. ${RESTORE}`,
  );

export const rulesRolledBack = (): DomainError =>
  new DomainError(
    'stale',
    'the rules of the custodians were removed from the database, or replaced by earlier ones. Find out who can write ' +
      `to the database. ${RESTORE}`,
  );

export const JOURNAL_LOST =
  'the audit log is empty but the database is not new: its events are lost, and a rollback of the database ' +
  'could not be detected at this start. If you have the audit log files, stop the server and put them back; ' +
  'else find out who removed them. Deletions wait if the clock cannot be trusted without it (lockholm status --details)';

/**
 * Converts an engine's refusal of a state to an error that has advice for the operator. Returns other errors
 * unchanged.
 */
export function stateRefused(error: EngineError): Error {
  if (error.code === 'stale-domain')
    return new DomainError(
      'stale',
      `the database is older than the engines that run: ${error.message} there. ${RESTORE}`,
      error,
    );
  if (error.code === 'wrong-token')
    return new DomainError(
      'wrong-seal',
      'the seal is not the one that this database was made with, or the stored domain state is damaged. Start with ' +
        'the right seal (--seal FILE), which is the earlier one for a backup from before `seal rotate`; if the seal is correct, restore a backup. Nothing was changed',
      error,
    );
  return error;
}

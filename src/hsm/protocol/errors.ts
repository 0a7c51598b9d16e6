/**
 * Why an HSM refused a request.
 * - `state`: not allowed in the current state (locked, not activated, behind, halted).
 * - `not-allowed`: the user has the wrong role or does not own the key.
 * - `not-found`, `exists`: a user, key or member is missing, or already exists.
 * - `wrong-credential`: the user name, password or unlock code is wrong.
 * - `user-not-found`: there is no such user. Only logged-in clients get this error.
 * - `too-many-tries`: the login was rate limited, and the password was not checked.
 * - `user-logged-in`: the user has another session.
 * - `invalid-ciphertext`: decryption failed, whatever the cause.
 * - `wrapped-key`: the key cannot be unwrapped.
 * - `not-extractable`, `key-usage`: the key's attributes forbid the operation.
 * - `members-down`: some members cannot be reached.
 * - `refused`: a value is out of range.
 * - `busy`: there are too many concurrent requests.
 * - `full`: the disk is full or a quota is reached.
 * - `tampered`: stored data was altered.
 * - `device`: the device that holds the cluster's keys cannot be used.
 */
import { CodedError } from '../../core/errors.ts';
export const hsmErrorCodes = [
  'state',
  'not-allowed',
  'not-found',
  'exists',
  'wrong-credential',
  'user-not-found',
  'too-many-tries',
  'user-logged-in',
  'invalid-ciphertext',
  'wrapped-key',
  'not-extractable',
  'key-usage',
  'members-down',
  'refused',
  'busy',
  'full',
  'tampered',
  'internal',
  'device',
] as const;
/**
 * Adds the codes that arise on the client side.
 * - `unavailable`: there was no reply, so the request may or may not have been carried out.
 * - `untrusted`: the peer did not authenticate as an HSM of the cluster, so nothing was sent.
 */
export type HsmErrorCode = (typeof hsmErrorCodes)[number] | 'unavailable' | 'untrusted';

/** An expected failure. Its code and message are sent to the caller, so the message MUST NOT contain secrets. */
export class HsmError extends CodedError<HsmErrorCode> {
  override readonly name = 'HsmError';
}

/** The free bytes required before a change: more than it needs on this HSM, the other members and the host. */
export const CHANGE_SPACE = 64 * 1024;

/** If the disk is full, HSMs use their keys but create and change nothing. */
export const DISK_FULL = 'the disk of the HSMs is full';
export const diskFull = (): HsmError => new HsmError('full', `${DISK_FULL}: free some space`);

/** Whether the error reports a full disk or an exhausted quota. */
export const isFull = (error: unknown): boolean => error instanceof HsmError && error.code === 'full';

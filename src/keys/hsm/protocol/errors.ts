/**
 * The error codes with which an HSM refuses a request.
 * - `state`: not allowed in the current state (locked, not activated, still catching up, halted).
 * - `not-allowed`: the user has the wrong role or does not own the key.
 * - `not-found`, `exists`: a user, key or member is missing, or already exists.
 * - `wrong-credential`: the user name, password or unlock code is wrong.
 * - `user-not-found`: there is no such user. Only logged-in clients get this error.
 * - `too-many-tries`: the login was rate limited, and the password was not checked.
 * - `user-logged-in`: the user has another session.
 * - `invalid-ciphertext`: decryption failed, whatever the cause.
 * - `wrapped-key`: the key cannot be unwrapped.
 * - `not-extractable`, `key-usage`: the key's attributes forbid the operation.
 * - `members-down`: some HSMs of the cluster (its members) cannot be reached.
 * - `refused`: a value is out of range.
 * - `busy`: there are too many concurrent requests.
 * - `full`: the disk is full or a quota is reached.
 * - `tampered`: stored data was altered.
 * - `device`: the hardware HSM that holds the cluster's keys cannot be used.
 * - `needs-approval`: the request waits for a quorum of administrators. The message has its id.
 *
 * The other codes concern objects and mechanisms. cli/pkcs11-bridge/hsm-results.ts gives their meaning.
 */
import { CodedError } from '@lockholm/base/errors';
import {
  type ClientErrorDetail,
  detailOfRefusal,
  type HsmErrorDetail,
  UNCONFIRMED,
} from './error-details.ts';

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
  'attribute-type',
  'attribute-value',
  'attribute-read-only',
  'template-incomplete',
  'template-inconsistent',
  'prohibited',
  'mechanism',
  'mechanism-parameter',
  'key-type',
  'key-size',
  'curve',
  'not-wrappable',
  'data-length',
  'ciphertext-length',
  'invalid-signature',
  'signature-length',
  'needs-approval',
] as const;
/**
 * Adds the codes that arise on the client side.
 * - `unavailable`: there was no reply, so the request may or may not have been carried out.
 * - `untrusted`: the peer did not authenticate as an HSM of the cluster, so nothing was sent.
 */
export type HsmErrorCode = (typeof hsmErrorCodes)[number] | 'unavailable' | 'untrusted';

/**
 * An expected failure. Its code and message are sent to the caller, so the message MUST NOT contain secrets.
 * Callers branch on `code` and `detail`, and never on the message.
 */
export class HsmError extends CodedError<HsmErrorCode> {
  override readonly name = 'HsmError';
  /** Set for the errors that a caller must distinguish from others with the same code. */
  readonly detail: HsmErrorDetail | undefined;

  /**
   * `detail` is for errors that arise in the client. The detail of an HSM's refusal is read from its message.
   */
  constructor(code: HsmErrorCode, message: string, cause?: unknown, detail?: ClientErrorDetail) {
    super(code, message, cause);
    this.detail = detail ?? detailOfRefusal(code, message);
  }
}

/**
 * The free disk space in bytes that is required before a change. It exceeds what the change writes on this
 * HSM, the other members and the host.
 */
export const CHANGE_SPACE = 64 * 1024;

/** If the disk is full, HSMs use their keys but create and change nothing. */
export const DISK_FULL = 'the disk of the HSMs is full';
export const diskFull = (): HsmError => new HsmError('full', `${DISK_FULL}: free some space`);

/** Whether the error reports a full disk or an exhausted quota. */
export const isFull = (error: unknown): boolean => error instanceof HsmError && error.code === 'full';

/** Returns the error for an operation that needs every member while some are unreachable. */
export const membersDown = (unreachableMembers: readonly string[]): HsmError =>
  new HsmError(
    'members-down',
    `these members of the cluster cannot be reached: ${unreachableMembers.join(', ')}`,
  );

/** Returns the error for a change that some members missed. They receive it when they reconnect. */
export const unconfirmed = (missed: readonly string[], ending = ''): HsmError =>
  new HsmError('members-down', `${UNCONFIRMED}: ${missed.join(', ')}${ending}`);

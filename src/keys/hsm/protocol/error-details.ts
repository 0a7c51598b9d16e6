/**
 * The details of HSM errors, which are finer than their codes.
 *
 * The protocol carries only a code and a message, and clients recognize some refusals by their
 * message. The texts in this file are therefore part of the protocol, and MUST NOT change.
 * `test/vectors/hsm-texts.json` pins them. `detailOfRefusal` is the only function that reads them.
 */

/** The message of `not-allowed` on a connection that has no login, or whose login the HSM has ended. */
export const NOT_LOGGED_IN = 'log in first';
/**
 * The start of the message of `members-down` for a change that was made, but not confirmed by all members.
 */
export const UNCONFIRMED = 'these members of the cluster have not confirmed the change';
/** The end of that message, if the change added a key. */
export const KEY_STAYS = '. The new key stays, but do not use it until every HSM has it';
/** The message of `not-wrappable` for a key with CKA_WRAP_WITH_TRUSTED. */
export const NEEDS_TRUSTED_KEY =
  'the key leaves only under a key that an administrator has marked as trusted';
/** The message of `not-extractable` for a key that was unwrapped. */
export const UNWRAPPED_TO_STAY = 'the key was unwrapped, and is not extractable';
/** Matches the start of the message of `needs-approval`, and captures the request's id. */
const PENDING_REQUEST = /^request ([0-9a-f]{12}) /;

/** The detail of an error that an HSM has sent. */
type RefusalDetail =
  | {
      readonly kind:
        | 'not-logged-in'
        | 'unconfirmed-change'
        | 'unconfirmed-key'
        | 'needs-trusted-key'
        | 'unwrapped-not-extractable';
    }
  | { readonly kind: 'pending-request'; readonly requestId: string };

/**
 * The detail of an error that arises in the client.
 * - `locked`: the HSM is locked, so it cannot prove its identity.
 * - `expired`: the certificate of the cluster or of its CA has expired, or is not valid yet.
 * - `not-pinned`: the HSM's certificate is not under the pinned cluster key.
 * - `expired-and-not-pinned`: a certificate has expired, and the client has no pinned key for the cluster.
 * - `loopback-refused`: nothing listens at the HSM's address, which is a loopback address.
 * - `reverted`: the store of a locked HSM is older than the one that the client has seen.
 */
export interface ClientErrorDetail {
  readonly kind:
    | 'locked'
    | 'expired'
    | 'not-pinned'
    | 'expired-and-not-pinned'
    | 'loopback-refused'
    | 'reverted';
}

export type HsmErrorDetail = RefusalDetail | ClientErrorDetail;

/** Returns the detail of an error with this code and message, or undefined if it has none. */
export function detailOfRefusal(code: string, message: string): RefusalDetail | undefined {
  switch (code) {
    case 'not-allowed':
      return message === NOT_LOGGED_IN ? { kind: 'not-logged-in' } : undefined;
    case 'not-wrappable':
      return message === NEEDS_TRUSTED_KEY ? { kind: 'needs-trusted-key' } : undefined;
    case 'not-extractable':
      return message === UNWRAPPED_TO_STAY ? { kind: 'unwrapped-not-extractable' } : undefined;
    case 'members-down':
      if (!message.startsWith(UNCONFIRMED)) return undefined;
      return { kind: message.endsWith(KEY_STAYS) ? 'unconfirmed-key' : 'unconfirmed-change' };
    case 'needs-approval': {
      const requestId = PENDING_REQUEST.exec(message)?.[1];
      return requestId === undefined ? undefined : { kind: 'pending-request', requestId };
    }
    default:
      return undefined;
  }
}

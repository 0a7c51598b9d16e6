/**
 * Converts HSM errors to KMS errors, and to the ConnectionErrorCode of a CloudHSM key store (KMS API
 * reference, "CustomKeyStoresListEntry").
 */

import type { ConnectionErrorCodeType } from '@lockholm/base/aws/shapes/kms';
import { HsmError, type HsmErrorCode } from '@lockholm/keys/hsm/protocol/errors';
import { invalidCiphertext, invalidState, keyUnavailable, throttled } from '../../errors.ts';

export interface ConnectionFailure {
  readonly code: ConnectionErrorCodeType;
  /** Whether the failure is temporary, for example until the tenant unlocks an HSM or its host starts it. */
  readonly passing: boolean;
  readonly message: string;
}

/**
 * Maps HSM errors to connection error codes. If HSMs fail for several reasons, the first reason in this list
 * is reported.
 */
const connectionCodesByHsmError: readonly (readonly [
  HsmErrorCode,
  ConnectionErrorCodeType,
  passing: boolean,
])[] = [
  ['wrong-credential', 'INVALID_CREDENTIALS', false],
  ['too-many-tries', 'USER_LOCKED_OUT', true],
  ['user-not-found', 'USER_NOT_FOUND', false],
  ['user-logged-in', 'USER_LOGGED_IN', false],
  // The HSM at this address belongs to another customer or cluster.
  ['untrusted', 'INTERNAL_ERROR', false],
  // No HSM of the cluster is active: each is locked, out of date or halted.
  ['state', 'INSUFFICIENT_CLOUDHSM_HSMS', true],
  ['unavailable', 'NETWORK_ERRORS', true],
];

const INTERNAL = { code: 'INTERNAL_ERROR', passing: true } as const;

/** Reduces the errors of a cluster's HSMs to the one failure that is reported to the tenant. */
export function connectionFailure(errors: readonly HsmError[]): ConnectionFailure {
  for (const [hsmCode, code, passing] of connectionCodesByHsmError) {
    const error = errors.find((each) => each.code === hsmCode);
    if (error !== undefined) return { code, passing, message: error.message };
  }
  const [error] = errors;
  return error === undefined ? noHsm : { ...INTERNAL, message: error.message };
}

export const noHsm: ConnectionFailure = {
  code: 'INSUFFICIENT_CLOUDHSM_HSMS',
  passing: true,
  message: 'the cluster has no HSM',
};
export const noCluster: ConnectionFailure = {
  code: 'CLUSTER_NOT_FOUND',
  passing: false,
  message: 'the cluster was deleted',
};
export const noCredential: ConnectionFailure = {
  code: 'INVALID_CREDENTIALS',
  passing: false,
  message:
    'the last disconnect discarded the password: let an administrator set a new one, and pass it to UpdateCustomKeyStore',
};

/**
 * Returns whether the error concerns the user that the store logs in as (`kmsuser`), rather than one HSM. If
 * so, no other HSM is tried.
 */
export const isRefusal = (error: unknown): error is HsmError =>
  error instanceof HsmError && ['wrong-credential', 'user-not-found', 'user-logged-in'].includes(error.code);

/** The store is not connected, or was disconnected meanwhile. */
export class NotConnected extends HsmError {
  constructor() {
    super('state', 'the store is not connected');
  }
}

/** Returns a ThrottlingException, which SDKs retry. */
export const storeBusy = ({ message }: HsmError) =>
  throttled(`The custom key store cannot take more calls now: ${message}. Try again.`);

/**
 * Converts an HSM error to the KMS error for the caller. The message includes the cause, because for keys in
 * custom key stores this is "a general failure with many possible causes" (KMS API reference,
 * "KMSInvalidStateException").
 */
export function keyUseError(error: unknown, keyArn: string): unknown {
  if (!(error instanceof HsmError)) return error;
  if (error.code === 'invalid-ciphertext') return invalidCiphertext();
  if (error instanceof NotConnected) return keyUnavailable(keyArn);
  if (error.code === 'refused') return error;
  if (error.code === 'busy') return storeBusy(error);
  const cause =
    error.code === 'not-found' ? 'its HSMs lack the key. For advice, run lockholm key list' : error.message;
  return invalidState(`${keyArn} cannot be used, because of its custom key store: ${cause}.`);
}

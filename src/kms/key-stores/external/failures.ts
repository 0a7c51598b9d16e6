/**
 * Classifies failed calls to an external key store (XKS) proxy, and maps each kind of failure to KMS errors
 * (XKS proxy API specification, "Error codes").
 */

import type { ConnectionErrorCodeType } from '@lockholm/base/aws/shapes/kms';
import { ServiceError } from '@lockholm/base/errors';

interface FailureMapping {
  /** The message for the KMS caller. The proxy's own message is never shown, because it is not trusted. */
  readonly message: string;
  /**
   * The error of CreateCustomKeyStore and UpdateCustomKeyStore. Default: XksProxyInvalidResponseException.
   */
  readonly store?: string;
  /** The error of CreateKey. Default: CustomKeyStoreInvalidStateException. */
  readonly key?: string;
  /** The code of a failed connection. Default: XKS_PROXY_INVALID_RESPONSE. */
  readonly connection?: ConnectionErrorCodeType;
  /** Set if the proxy works, but has refused this particular key, caller or ciphertext. */
  readonly isRefusal?: true;
}

const UNREACHABLE = 'XksProxyUriUnreachableException';
const INVALID_KEY = 'XksKeyInvalidConfigurationException';
const PROXY = 'The external key store proxy';

const rows = {
  unlisted: {
    message:
      "The server may not connect to the host of the external key store proxy. Ask the server's operator to add the host of the XksProxyUriEndpoint to the setting xks-allow-list.",
    store: UNREACHABLE,
  },
  // A forbidden address gets this message too, so that tenants cannot probe the names of the operator's
  // network.
  unreachable: {
    message:
      'AWS KMS cannot communicate with the external key store proxy. This might be a transient network issue. If you see this error repeatedly, verify that your external key store proxy is active and is connected to the network, and that its endpoint URI is correct in your external key store.',
    store: UNREACHABLE,
    connection: 'XKS_PROXY_NOT_REACHABLE',
  },
  tls: {
    message:
      'KMS cannot establish a TLS connection to the external key store proxy. Check the name, dates and issuer of its certificate.',
    store: UNREACHABLE,
    connection: 'XKS_PROXY_INVALID_TLS_CONFIGURATION',
  },
  timeout: {
    message: `${PROXY} did not respond in time. Retry the request.`,
    store: UNREACHABLE,
    connection: 'XKS_PROXY_TIMED_OUT',
  },
  throttled: {
    message: `${PROXY} throttled the request. Use the keys of this store less often.`,
    store: UNREACHABLE,
    connection: 'XKS_PROXY_NOT_REACHABLE',
  },
  unhealthy: {
    message: `${PROXY} reports that all instances of its external key manager are unavailable.`,
    store: UNREACHABLE,
    connection: 'XKS_PROXY_NOT_REACHABLE',
  },
  malformed: { message: 'KMS cannot interpret the response from the external key store proxy.' },
  internal: { message: `${PROXY} had an internal error. Check that it reaches its external key manager.` },
  unauthenticated: {
    message: `${PROXY} did not accept the credential. Update the XksProxyAuthenticationCredential of the key store.`,
    store: 'XksProxyIncorrectAuthenticationCredentialException',
    connection: 'INVALID_CREDENTIALS',
  },
  'wrong-path': {
    message: `${PROXY} does not know the URI path. Update the XksProxyUriPath of the key store.`,
    store: 'XksProxyInvalidConfigurationException',
    connection: 'XKS_PROXY_INVALID_CONFIGURATION',
  },
  denied: {
    message: `${PROXY} denied access. Check that it allows this principal, operation and external key.`,
    key: 'KMSInvalidStateException',
    connection: 'XKS_PROXY_ACCESS_DENIED',
    isRefusal: true,
  },
  unsupported: {
    message: `${PROXY} does not support the operation.`,
    key: 'XksKeyInvalidResponseException',
    isRefusal: true,
  },
  'key-not-found': {
    message: 'The external key was not found in its external key manager.',
    key: 'XksKeyNotFoundException',
    isRefusal: true,
  },
  'key-disabled': {
    message: 'The external key is not enabled. Enable it in its external key manager, and retry the request.',
    key: INVALID_KEY,
    isRefusal: true,
  },
  'key-usage': {
    message: 'The external key must be an AES_256 key that is allowed to encrypt and decrypt.',
    key: INVALID_KEY,
    isRefusal: true,
  },
  'invalid-ciphertext': {
    message: 'The ciphertext or the encryption context is corrupted, missing, or otherwise invalid.',
    isRefusal: true,
  },
} as const satisfies Readonly<Record<string, FailureMapping>>;

export type FailureKind = keyof typeof rows;
export const failureKinds = Object.keys(rows) as readonly FailureKind[];

/** The failure for each `errorName` of a proxy. Any other name counts as `malformed`. */
export const failuresByErrorName: ReadonlyMap<unknown, FailureKind> = new Map([
  ['InvalidStateException', 'key-disabled'],
  ['InvalidCiphertextException', 'invalid-ciphertext'],
  ['InvalidKeyUsageException', 'key-usage'],
  ['AuthenticationFailedException', 'unauthenticated'],
  ['AccessDeniedException', 'denied'],
  ['KeyNotFoundException', 'key-not-found'],
  ['InvalidUriPathException', 'wrong-path'],
  ['ThrottlingException', 'throttled'],
  ['InternalException', 'internal'],
  ['UnsupportedOperationException', 'unsupported'],
  ['DependencyTimeoutException', 'timeout'],
] as const);

/** A failed call to a proxy. Its `message` has the details, and is only for the operator's log. */
export class ProxyFailure extends Error {
  override readonly name = 'ProxyFailure';
  readonly kind: FailureKind;
  readonly #row: FailureMapping;

  constructor(kind: FailureKind, detail: string = kind) {
    super(detail);
    this.kind = kind;
    this.#row = rows[kind];
  }

  get isRefusal(): boolean {
    return this.#row.isRefusal === true;
  }

  /** The description for KMS callers, which has none of the details. */
  get publicMessage(): string {
    return this.#row.message;
  }

  get connectionErrorCode(): ConnectionErrorCodeType {
    return this.#row.connection ?? 'XKS_PROXY_INVALID_RESPONSE';
  }

  /**
   * Returns the KMS error for what was being done: a change of a store, the creation of a key, or a
   * cryptographic operation.
   */
  toServiceError(during: 'store' | 'key' | 'use'): ServiceError {
    const {
      message,
      store = 'XksProxyInvalidResponseException',
      key = 'CustomKeyStoreInvalidStateException',
    } = this.#row;
    return new ServiceError({ store, key, use: 'KMSInvalidStateException' }[during], message, 'client', this);
  }
}

/** Returns a rejection handler that converts a ProxyFailure to the error of KMS. */
export const rethrowFor =
  (during: Parameters<ProxyFailure['toServiceError']>[0]) =>
  (error: unknown): never => {
    throw error instanceof ProxyFailure ? error.toServiceError(during) : error;
  };

/**
 * Returns whether an error was caused by a proxy that failed rather than refused, so that a retry can
 * succeed.
 */
export const isProxyOutage = (error: unknown): boolean =>
  error instanceof ProxyFailure ? !error.isRefusal : error instanceof Error && isProxyOutage(error.cause);

/**
 * The interfaces through which the request pipeline authenticates requests. sigv4/verifier.ts implements
 * them, and dev/authenticator.ts does so for `--dev`.
 */

import type { Caller, Signature } from '@lockholm/base/aws/call';
import type { AccountId, Region } from '@lockholm/base/ids';
import type { HttpHead } from '@lockholm/base/net/http-head';

import type { ANY_SIGNATURE, ChunkSeed } from './sigv4/chunk-signatures.ts';

export interface Authenticated {
  readonly caller: Caller;
  readonly region: Region;
  /**
   * True if the request is signed for a placeholder such as `auto`. `region` is then the server's default
   * Region, which the service may replace with the Region of the addressed resource.
   */
  readonly hasPlaceholderRegion?: boolean;
  /** Absent if the request is not signed. */
  readonly signature?: Signature;
  /** The account that owns the resources and logs the call. It is set only if the caller has no account. */
  readonly account?: AccountId;
  /** Set if the body is sent in signed chunks: the start of their signature chain. */
  readonly chunkSeed?: ChunkSeed | typeof ANY_SIGNATURE;
}

/**
 * The authentication fields of a POST form. The signature covers the form's policy instead of the request.
 */
export interface SignedForm {
  /** The policy, exactly as it was signed. */
  readonly text: string;
  readonly algorithm: string;
  readonly credential: string;
  readonly date: string;
  /** The signature, in hexadecimal. */
  readonly signature: string;
  readonly token: string | undefined;
}

/** A URL or form with Signature Version 2, which only S3 accepts. */
export interface SignedV2 {
  readonly accessKeyId: string;
  readonly token: string | undefined;
  /** The string to sign. */
  readonly message: Buffer;
  /** The signature, in base64. */
  readonly signature: string;
}

/**
 * Identifies the signer of a text, such as a form's policy. `head` has the request line and headers of the
 * request that carries the text. Rejects with ServiceError.
 */
export interface FormAuthenticator {
  authenticateForm(head: HttpHead, form: SignedForm, service: string): Promise<Authenticated>;
  /** Verifies Signature Version 2. The service MUST check the expiry, which is part of the signed message. */
  authenticateV2(head: HttpHead, signed: SignedV2, region: Region): Promise<Caller>;
}

/**
 * Identifies the sender of a request, or throws or rejects with ServiceError. `service` is the addressed
 * service, as named in a credential scope. `payloadHash` is the hex SHA-256 of the body. For a streamed body
 * it is the declared value, which the reader of the body MUST verify.
 *
 * `signedAt` MUST be set only to check a request again that was accepted before. The age of its signature is
 * then evaluated at that time, but its credential must still be valid now.
 */
export interface Authenticator {
  authenticate(
    head: HttpHead,
    service: string,
    payloadHash: string,
    signedAt?: number,
  ): Authenticated | Promise<Authenticated>;
}

/**
 * The interface that each wire protocol implements. A protocol finds the operation of an HTTP request,
 * decodes its input and encodes the response. All other steps are the same for every protocol (pipeline.ts).
 */
import type { ServiceError } from '@lockholm/base/errors';
import type { HttpHead } from '@lockholm/base/net/http-head';
import type { Authenticator } from '../auth/authenticator.ts';
import type { Pieces, RequestBody } from './http/body-stream.ts';
import type { BoundOperation, Fields } from './services.ts';

/** The request that an answer belongs to. */
export interface AnsweredRequest {
  readonly head: HttpHead;
  readonly requestId: string;
}

export interface Reply {
  readonly status: number;
  /** The code that the client sees, if the protocol renames errors. The audit log records it. */
  readonly errorCode?: string;
  /** Absent if the body is empty. */
  readonly contentType?: string;
  /** The text, or a function that builds it from the request. */
  readonly body: string | ((answered: AnsweredRequest) => string);
  /** Additional headers, as alternating names and values. */
  readonly headers?: readonly string[];
  /** The headers that carry the request id. Default: `x-amzn-RequestId`. */
  readonly requestIdHeaders?: readonly string[];
  /** If set, it is sent instead of `body`. */
  readonly stream?: ReplyStream;
  /**
   * MUST be called once, when the reply is sent or dropped. Until then its memory counts against the caller.
   */
  readonly release?: () => void;
}

/** A body that is not text. MUST be closed, whether or not all of it was sent. */
export interface ReplyStream {
  /** The total size in bytes, if it is known. For HEAD, it is the size that GET would return. */
  readonly length: number | undefined;
  /** The memory that stays in use while the client does not read, unless the service counts it itself. */
  readonly heldBytes?: number;
  readonly chunks: readonly Buffer[] | AsyncIterable<readonly Buffer[]>;
  /** Called when a chunk has been sent, so that its memory can be reused. */
  readonly sent?: (chunk: Buffer) => void;
  close(): Promise<void>;
}

/** Lets a route answer with all pages of a listing. */
export interface Listing {
  readonly requestId: string;
  readonly input: Fields;
  /**
   * Authenticates, authorizes and runs the request again for the next page, without a new audit event. It
   * MUST be called only while the reply is being sent.
   */
  nextPage(input: Fields): Promise<unknown>;
}

/** What all routes have in common. A route connects an HTTP request to one operation. */
interface RouteTo {
  /** Overrides the protocol's authenticator. */
  readonly authenticator?: Authenticator;
  readonly bound: BoundOperation;
  /** The maximum size of the body, in bytes. */
  readonly bodyLimit: number;
  encode(output: unknown): Reply;
  /** Replaces `encode` if the reply may be a stream of pages. */
  readonly encodeListing?: (firstPage: unknown, listing: Listing) => Reply;
  /**
   * If the operation takes long, this start of the response is sent early, followed by white space until the
   * operation ends. The rest of the response follows, even if it is an error. Returns undefined while the
   * headers are unknown.
   */
  readonly opening?: () => (Reply & { readonly body: string }) | undefined;
}
/** A route whose body is read in full before the signature is verified. */
export interface BufferedRoute extends RouteTo {
  readonly streamed: false;
  decode(head: HttpHead, body: Buffer): Fields | Promise<Fields>;
  /** Returns the payload hash that was signed. Default: the SHA-256 of the body. */
  payloadHash?(head: HttpHead, body: Buffer): string;
}
/**
 * A route whose body is streamed. The signature covers the hash that `x-amz-content-sha256` declares, and the
 * body is verified as the operation reads it.
 */
export interface StreamedRoute extends RouteTo {
  readonly streamed: true;
  /**
   * Wraps the body for verification. Throws ServiceError if the headers describe an invalid or unsupported
   * body.
   */
  body(head: HttpHead, source: Pieces): RequestBody;
  decode(head: HttpHead, body: RequestBody): Fields | Promise<Fields>;
}
export type Route = BufferedRoute | StreamedRoute;

/** A route that cannot be resolved until the body is read, because the body names the operation. */
export interface NamedInBody {
  readonly streamed: false;
  /** The maximum size of the body, in bytes. */
  readonly bodyLimit: number;
  find(body: Buffer): BufferedRoute | ServiceError;
}

/**
 * Resolves a route once its body has been read. Returns a ServiceError if the body names no usable operation.
 */
export const routeTo = (route: BufferedRoute | NamedInBody, body: Buffer): BufferedRoute | ServiceError =>
  'find' in route ? route.find(body) : route;

export interface CorsHandler {
  /**
   * Answers a preflight request, or returns undefined if it belongs to another protocol. Rejects with
   * ServiceError if the cross-origin request is not allowed. Before it reads the database, it MUST await
   * `catchUp`, which loads the changes of other nodes.
   */
  preflight(head: HttpHead, catchUp: () => Promise<void> | undefined): Promise<Reply> | undefined;
  /** Resolves with the CORS response headers, as alternating names and values. */
  headers(head: HttpHead): Promise<readonly string[]>;
}

export interface Protocol {
  readonly authenticator: Authenticator;
  /**
   * Returns undefined if the request belongs to another protocol, and a ServiceError if its operation is
   * unknown.
   */
  route(head: HttpHead): Route | NamedInBody | ServiceError | undefined;
  errorReply(error: ServiceError): Reply;
  /** Absent if the protocol allows no cross-origin requests. */
  readonly crossOrigin?: CorsHandler;
}

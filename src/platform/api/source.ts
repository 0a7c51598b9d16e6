/**
 * Defines a call's source: the object from which the request pipeline reads the input, and with which it
 * encodes the output. This lets HTTP requests and internal calls share the same pipeline steps.
 */
import type { HttpHead } from '@lockholm/base/net/http-head';
import type { PipelineCall } from './call.ts';
import type { CallMemory } from './call-memory.ts';
import type { RequestBody } from './http/body-stream.ts';
import type { Listing, Protocol, Reply, Route } from './protocol.ts';
import type { Fields } from './services.ts';

/** A request whose body was read, or arrives as a stream under a declared hash. */
export interface Request {
  readonly head: HttpHead;
  readonly requestId: string;
  readonly protocol: Protocol;
  readonly route: Route;
  /** The hex SHA-256 of the body, or the declared value for a streamed body. */
  readonly payloadHash: string;
  readonly stream?: RequestBody;
  /** The size of a body that is in memory. */
  readonly bodyBytes?: number;
  /** Decodes the input. */
  read(): Fields | Promise<Fields>;
}

/** Supplies a call's input, and encodes its output as an `Answer`. */
export interface Source<Answer> {
  /** Called before the call is queued. Throws ServiceError to refuse it, for example for lack of memory. */
  admit?(): void;
  read(): Fields | Promise<Fields>;
  encode(output: unknown): Answer;
  /** Absent for an internal call. */
  readonly protocol?: Protocol;
}

/**
 * The source of a call from an HTTP client. Its body and its reply count against the tenant's share of
 * memory.
 */
export class ExternalSource implements Source<Reply> {
  readonly protocol: Protocol;
  /** MUST be called when the call has ended. */
  release: (() => void) | undefined;
  readonly #request: Request;
  readonly #call: PipelineCall;
  readonly #memory: CallMemory;
  readonly #nextPage: Listing['nextPage'];

  constructor(request: Request, call: PipelineCall, memory: CallMemory, nextPage: Listing['nextPage']) {
    this.protocol = request.protocol;
    this.#request = request;
    this.#call = call;
    this.#memory = memory;
    this.#nextPage = nextPage;
  }

  admit(): void {
    this.release = this.#memory.holdCall(this.#request.bodyBytes ?? 0);
  }

  read(): Fields | Promise<Fields> {
    return this.#request.read();
  }

  encode(output: unknown): Reply {
    const { route, requestId } = this.#request;
    const { input = {}, bound } = this.#call;
    const reply =
      route.encodeListing?.(output, { requestId, input, nextPage: this.#nextPage }) ?? route.encode(output);
    // Only a read-only call may be refused for lack of memory. A call that may have changed something must
    // get its response.
    return this.#memory.holdReply(reply, this.#request, bound.operation.readOnly);
  }
}

/** Frees the memory and the file that an answer may hold, when the answer is not sent. */
export function discard(answer: unknown): Promise<void> | undefined {
  const reply = answer as Reply | undefined;
  reply?.release?.();
  return reply?.stream?.close();
}

/**
 * Returns the reply with `check` applied before each batch of its body, because a client can make a download
 * last as long as it likes. A reply that is sent in one piece is returned unchanged.
 */
export function withStreamCheck(
  reply: Reply,
  call: PipelineCall,
  check?: (call: PipelineCall) => void,
): Reply {
  const { stream } = reply;
  if (stream === undefined || check === undefined || !(Symbol.asyncIterator in stream.chunks)) return reply;
  const chunks = checkEach(stream.chunks, () => check(call));
  return { ...reply, stream: { ...stream, chunks, close: () => stream.close() } };
}

async function* checkEach<T>(items: AsyncIterable<T>, check: () => void): AsyncGenerator<T> {
  for await (const item of items) {
    check();
    yield item;
  }
}

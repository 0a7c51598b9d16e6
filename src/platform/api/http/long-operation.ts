/** Sends heartbeats during a long operation, because many clients time out after a few seconds of silence. */
import type { ServerResponse } from 'node:http';
import { repeat } from '@lockholm/base/scheduling/repeat';
import type { Request } from '../pipeline.ts';
import type { Reply } from '../protocol.ts';
import { withCorsHeaders } from './cors.ts';
import type { ListenerLimits } from './listener-limits.ts';
import { answerBody, answerHeaders } from './response-headers.ts';

/**
 * One heartbeat. Clients' parsers skip white space. libcurl requires an average of one byte per second over
 * several seconds.
 */
const WHITESPACE = `${' '.repeat(15)}\n`;

/**
 * Sends the start of the response (the route's `opening`) and then white space, or `102 Processing` if
 * enabled, until `end` is called.
 */
export class LongOperation {
  readonly #request: Request;
  readonly #response: ServerResponse;
  readonly #stopHeartbeat: (() => void) | undefined;
  /** The start of the body, once it is sent. */
  #sent: string | undefined;
  #hasEnded = false;

  /** `isLast` returns whether the connection closes after the response. */
  constructor(
    request: Request,
    response: ServerResponse,
    { heartbeatMs, earlyAnswerMs }: ListenerLimits,
    isLast: () => boolean,
  ) {
    this.#request = request;
    this.#response = response;
    if (request.route.opening !== undefined)
      this.#stopHeartbeat = repeat(earlyAnswerMs, () => this.#sendHeartbeat(isLast));
    else if (heartbeatMs > 0) this.#stopHeartbeat = repeat(heartbeatMs, () => this.#sendProcessing());
  }

  /**
   * Stops the heartbeat. If the response has already started, completes it with the body of `reply`, whose
   * status and headers are lost. Otherwise returns false, and the caller must send the reply.
   */
  end(reply: Reply): boolean {
    this.#hasEnded = true;
    this.#stopHeartbeat?.();
    const opening = this.#sent;
    if (opening === undefined) return false;
    const { text } = answerBody(reply, this.#request);
    this.#response.end(text.startsWith(opening) ? text.slice(opening.length) : text);
    return true;
  }

  #sendProcessing(): void {
    if (!this.#response.headersSent) this.#response.writeProcessing();
  }

  #sendHeartbeat(isLast: () => boolean): void {
    if (this.#sent !== undefined) {
      this.#response.write(WHITESPACE);
      return;
    }
    const { protocol, head, requestId, route } = this.#request;
    const opening = route.opening?.();
    if (opening === undefined) return;
    const begin = (reply: Reply): void => {
      if (this.#hasEnded || this.#sent !== undefined || this.#response.destroyed) return;
      this.#sent = opening.body;
      this.#response.writeHead(reply.status, answerHeaders(reply, requestId, undefined, isLast()));
      this.#response.write(opening.body);
    };
    withCorsHeaders(protocol, head, begin)(opening);
  }
}

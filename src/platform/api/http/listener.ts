/**
 * Accepts HTTP connections, and passes their requests to the request pipeline. Any client can reach this code
 * without credentials, so it limits connections, body sizes and waiting times. Otherwise one client could use
 * up the server's sockets or memory.
 *
 * node:http parses every request. The first protocol that recognises the request routes it, and the
 * pipeline's reply is written back.
 */

import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import {
  createServer as createSocketServer,
  type ListenOptions,
  type Socket,
  type Server as SocketServer,
} from 'node:net';
import type { Duplex } from 'node:stream';
import type { TLSSocket } from 'node:tls';
import { ServiceError } from '@lockholm/base/errors';
import { HttpHead } from '@lockholm/base/net/http-head';
import { isSignedForS3 } from '../bucket-host.ts';
import { bodyTooLarge, tooManyBodies, toServiceError } from '../errors.ts';
import type { Request } from '../pipeline.ts';
import {
  type BufferedRoute,
  type NamedInBody,
  type Protocol,
  type Reply,
  type ReplyStream,
  type Route,
  routeTo,
  type StreamedRoute,
} from '../protocol.ts';
import { Admission } from './admission.ts';
import type { RequestBody } from './body-stream.ts';
import { announcedLength, bufferedRequest } from './buffered-request.ts';
import { answerPreflight, withCorsHeaders } from './cors.ts';
import {
  answerConnect,
  answerMalformed,
  answerPage,
  forbidden,
  healthReply,
  type PlainReply,
  unknownPath,
  withoutHost,
} from './http-replies.ts';
import {
  createHttpServer,
  detachConnectionHandler,
  type HttpServer,
  type ListenerCertificate,
  listening,
  tlsVersionOf,
} from './http-server.ts';
import { isAnswerWanted, type ListenerLimits, standardLimits } from './listener-limits.ts';
import type { ListenerOptions } from './listener-options.ts';
import { LongOperation } from './long-operation.ts';
import { PipeliningLimit } from './pipelining-limit.ts';
import { BodyMemory, discardRest, piecesOf, readBody } from './read-body.ts';
import { answerBody, answerHeaders } from './response-headers.ts';
import { releaseWhenSent, sendStream } from './send-stream.ts';

export type { ListenerLimits, ListenerOptions };

/** Imitates Node's error for a request timeout. */
const timedOut = Object.assign(new Error('the request took too long'), { code: 'ERR_HTTP_REQUEST_TIMEOUT' });
/** A request and its response. */
interface Exchange {
  readonly head: HttpHead;
  readonly requestId: string;
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  /** Whether the client waits for `100 Continue` before it sends its body. */
  readonly waits: boolean;
  /** Closes the connection if the request does not arrive in time. */
  readonly timer: NodeJS.Timeout;
}

/** Serves the given protocols and /healthz on one or more addresses, until `drain` is called. */
export class HttpListener {
  readonly #options: ListenerOptions;
  readonly #http: HttpServer;
  readonly #server: Server;
  readonly #memory: BodyMemory;
  readonly #limits: ListenerLimits;
  readonly #admission: Admission;
  readonly #pipelining = new PipeliningLimit();
  /** Servers that accept connections on additional addresses. */
  readonly #further: SocketServer[] = [];
  #draining = false;

  constructor(options: ListenerOptions) {
    this.#options = options;
    const limits = { ...standardLimits, ...options.limits };
    this.#limits = limits;
    this.#memory = new BodyMemory(limits.bodyMemory);
    this.#admission = new Admission(limits);
    this.#http = createHttpServer(limits, options.tls);
    this.#server = this.#http.server;
    // A client that half-closes the connection after its request still gets a response.
    Object.assign(this.#server, { httpAllowHalfOpen: true });
    // Remove the limit on the number of headers, because Node would silently drop headers beyond the limit.
    // Their total size is already bounded.
    this.#server.maxHeadersCount = 0;
    this.#admitAll();
    this.#server.on('request', (request, response) => this.#receive(request, response, false));
    this.#server.on('checkContinue', (request, response) => this.#receive(request, response, true));
    // Other expectations, including an empty one, are ignored (RFC 9110, section 10.1.1).
    this.#server.on('checkExpectation', (request, response) => this.#receive(request, response, false));
    this.#server.on('connect', (_, socket: Duplex) => {
      options.pipeline.refused.add('UnknownPath');
      answerConnect(socket);
    });
    this.#server.on('clientError', (error: NodeJS.ErrnoException, socket: Socket) => {
      // A client that has sent nothing would take an error for the response to its first request.
      if (socket.bytesRead === 0) return void socket.destroy();
      options.pipeline.refused.add('MalformedHttp');
      answerMalformed(error, socket);
    });
  }

  /**
   * Applies admission control to each new connection before anything is read from it, even a TLS handshake.
   */
  #admitAll(): void {
    const server = this.#server;
    const { opened } = this.#http;
    const open = detachConnectionHandler(server, opened);
    const begin = opened === 'connection' ? open : detachConnectionHandler(server, 'connection');
    server.on('connection', (socket: Socket) => {
      if (this.#admission.admit(socket)) begin(socket);
    });
    if (opened === 'secureConnection') {
      server.on(opened, (socket: TLSSocket) => {
        this.#admission.secure(socket);
        open(socket);
      });
    }
  }

  /** Replaces the certificate for new connections. */
  renewCertificate(certificate: ListenerCertificate): void {
    this.#http.renew(certificate);
  }

  /** Adds an address to listen on. Resolves with the bound port, or undefined for a Unix socket. */
  listen(where: ListenOptions): Promise<number | undefined> {
    if (!this.#server.listening) return listening(this.#server, where);
    const options = { allowHalfOpen: true, noDelay: true };
    const further = createSocketServer(options, (socket) => void this.#server.emit('connection', socket));
    this.#further.push(further);
    return listening(further, where);
  }

  /**
   * Stops accepting, closes idle connections and finishes requests in flight. After `graceMs`, closes the
   * rest.
   */
  async drain(graceMs: number): Promise<void> {
    this.#draining = true;
    const timer = setTimeout(() => this.#server.closeAllConnections(), graceMs);
    const closed = [this.#server, ...this.#further].map(
      (server) => new Promise<void>((resolve) => void server.close(() => resolve())),
    );
    this.#server.closeIdleConnections();
    await Promise.all(closed);
    clearTimeout(timer);
  }

  #receive(request: IncomingMessage, response: ServerResponse, waits: boolean): void {
    if (!this.#pipelining.enqueue(request.socket, response, () => this.#begin(request, response, waits)))
      this.#options.pipeline.refused.add('TooManyUnderWay');
  }

  #begin(request: IncomingMessage, response: ServerResponse, waits: boolean): void {
    const { method = '', url = '', rawHeaders, socket } = request;
    const head = new HttpHead(method, url, rawHeaders, socket.remoteAddress ?? '', tlsVersionOf(socket));
    const timer = setTimeout(() => answerMalformed(timedOut, socket), this.#limits.requestMs).unref();
    request.once('end', () => clearTimeout(timer));
    for (const [name, value] of this.#options.headers?.() ?? []) response.setHeader(name, value);
    const exchange = {
      head,
      requestId: this.#options.pipeline.newRequestId(),
      request,
      response,
      waits,
      timer,
    };
    const refusal = this.#options.screen?.(head);
    if (refusal !== undefined) this.#refuseScreened(exchange, refusal);
    else if (request.httpVersion === '1.1' && head.get('host') === undefined) {
      this.#options.pipeline.refused.add('MalformedHttp');
      this.#answer(exchange, withoutHost);
    } else if (head.path === '/healthz' && (method === 'GET' || method === 'HEAD') && !isSignedForS3(head))
      this.#answer(
        exchange,
        healthReply(this.#options.unready(), this.#options.degraded?.(), this.#options.unreadyKind?.()),
      );
    else this.#route(exchange);
  }

  /** Sends the error in the format of the request's protocol, if it has one, and without CORS headers. */
  #refuseScreened(exchange: Exchange, error: ServiceError): void {
    const { pipeline } = this.#options;
    const protocol = this.#find(exchange.head)?.protocol;
    if (protocol === undefined) pipeline.refused.add(error.code);
    this.#answer(
      exchange,
      protocol ? pipeline.refuse(protocol, error, exchange.requestId) : forbidden(error),
    );
  }

  #route(exchange: Exchange): void {
    const early =
      answerPage(this.#options, exchange.head) ??
      answerPreflight(this.#options.protocols, exchange.head, () => this.#options.pipeline.catchUp());
    if (early !== undefined) {
      void early.then((reply) => this.#answer(exchange, reply));
      return;
    }
    const found = this.#find(exchange.head);
    if (found === undefined) {
      this.#options.pipeline.refused.add('UnknownPath');
      this.#answer(exchange, unknownPath(exchange.head));
      return;
    }
    const { protocol, route } = found;
    if (route instanceof ServiceError) this.#refuse(exchange, protocol, route);
    else if (route.streamed) this.#serveStream(exchange, protocol, route);
    else this.#serveBody(exchange, protocol, route);
  }

  #find(head: HttpHead): { protocol: Protocol; route: Route | NamedInBody | ServiceError } | undefined {
    for (const protocol of this.#options.protocols) {
      const route = protocol.route(head);
      if (route !== undefined) return { protocol, route };
    }
    return undefined;
  }

  #serveBody(exchange: Exchange, protocol: Protocol, route: BufferedRoute | NamedInBody): void {
    if (!this.#acceptBody(exchange, protocol, route)) return;
    const size = { limit: route.bodyLimit, announced: announcedLength(exchange.head) };
    readBody(exchange.request, size, this.#memory, (body) => {
      if (typeof body === 'string') {
        this.#refuse(exchange, protocol, body === 'too-large' ? bodyTooLarge() : tooManyBodies());
        return;
      }
      const named = routeTo(route, body);
      if (named instanceof ServiceError) this.#refuse(exchange, protocol, named);
      else this.#serve(exchange, bufferedRequest(exchange, protocol, named, body));
    });
  }

  #serveStream(exchange: Exchange, protocol: Protocol, route: StreamedRoute): void {
    const { head, requestId } = exchange;
    const stream = this.#openBody(exchange, protocol, route);
    if (stream === undefined || !this.#acceptBody(exchange, protocol, route)) return;
    const payloadHash = head.get('x-amz-content-sha256') ?? '';
    const read = () => route.decode(head, stream);
    this.#serve(exchange, { head, requestId, protocol, route, payloadHash, stream, read });
  }

  /** Opens a streamed body. If that fails, sends the error response and returns undefined. */
  #openBody(exchange: Exchange, protocol: Protocol, route: StreamedRoute): RequestBody | undefined {
    try {
      const { request, response, waits, timer } = exchange;
      clearTimeout(timer);
      request.socket.setTimeout(this.#limits.requestMs);
      // Remove the idle timeout once the body has arrived, because the operation may take long. If the
      // response was already sent, leave the keep-alive timeout in place.
      request.once('end', () => {
        if (!response.headersSent) request.socket.setTimeout(0);
      });
      const pieces = piecesOf(request, () => {
        if (waits) response.writeContinue();
      });
      return route.body(exchange.head, pieces);
    } catch (error) {
      this.#refuse(exchange, protocol, toServiceError(error, route.bound.faults));
      return undefined;
    }
  }

  /** If the Content-Length exceeds the route's limit, sends the error response and returns false. */
  #acceptBody(exchange: Exchange, protocol: Protocol, route: Route | NamedInBody): boolean {
    if ((announcedLength(exchange.head) ?? 0) > route.bodyLimit) {
      this.#refuse(exchange, protocol, bodyTooLarge());
      return false;
    }
    // For a streamed body, `100 Continue` is sent after authentication, when the operation starts reading.
    if (exchange.waits && !route.streamed) exchange.response.writeContinue();
    return true;
  }

  #serve(exchange: Exchange, request: Request): void {
    const { response, head, requestId } = exchange;
    const operation = new LongOperation(request, response, this.#limits, () => this.#isLast(exchange));
    this.#dispatch(request, exchange.request.socket, (reply) => {
      if (operation.end(reply)) this.#logAnswer(head, requestId, reply.status);
      else this.#answer(exchange, reply);
    });
  }

  /**
   * Runs a request. If the reply cannot be written, sends an internal error so that the client does not hang.
   */
  #dispatch(request: Request, socket: Socket, write: (reply: Reply) => void): void {
    const { log, pipeline } = this.#options;
    const { head, protocol, requestId, route } = request;
    const authenticated = (account: string): void => this.#admission.authenticate(socket, account);
    const answer = (reply: Reply): void => {
      const counted = releaseWhenSent(reply, socket);
      try {
        write(counted);
      } catch (error) {
        void counted.stream?.close();
        log.error('an answer could not be written', { requestId, error });
        write(protocol.errorReply(toServiceError(error, route.bound.faults)));
      }
    };
    const isWanted = (waitedMs: number) => isAnswerWanted(socket, waitedMs, this.#limits);
    pipeline.serve({ request, authenticated, isWanted, answer: withCorsHeaders(protocol, head, answer) });
  }

  #refuse(exchange: Exchange, protocol: Protocol, error: ServiceError): void {
    const answer = withCorsHeaders(protocol, exchange.head, (reply) => this.#answer(exchange, reply));
    answer(this.#options.pipeline.refuse(protocol, error, exchange.requestId));
  }

  #answer(exchange: Exchange, reply: Reply | PlainReply): void {
    const { head, requestId, request, response } = exchange;
    if (!request.complete) discardRest(request, this.#limits);
    if (response.destroyed || response.headersSent) {
      void reply.stream?.close();
      return;
    }
    const { stream, status } = reply;
    if (stream !== undefined) this.#sendStream(exchange, reply, stream);
    else {
      const { text, length, encoding } = answerBody(reply, exchange);
      response.writeHead(status, answerHeaders(reply, requestId, length, this.#isLast(exchange)));
      response.end(text, encoding);
      // Time out a client that does not read its response. Afterwards, node:http applies the keep-alive
      // timeout.
      if (!response.writableFinished) response.socket?.setTimeout(this.#limits.requestMs);
    }
    this.#logAnswer(head, requestId, status);
  }

  #logAnswer({ method, path }: HttpHead, requestId: string, status: number): void {
    const { log } = this.#options;
    if (log.enabled('debug')) log.debug('answered', { requestId, method, path, status });
  }

  #sendStream(exchange: Exchange, reply: Reply, stream: ReplyStream): void {
    const { requestId, response } = exchange;
    response.writeHead(reply.status, answerHeaders(reply, requestId, stream.length, this.#isLast(exchange)));
    sendStream(response, stream, this.#limits.requestMs).catch((error: unknown) => {
      this.#options.log.error('a response was aborted', { requestId, error });
    });
  }

  /**
   * Whether to close the connection after this response. A client that awaited `100 Continue` may send either
   * its body or a new request next, which Node cannot distinguish. Unauthenticated clients get no keep-alive,
   * unless they are still sending a body: closing then could lose the response.
   */
  #isLast({ request, waits }: Exchange): boolean {
    return this.#draining || (request.complete ? !this.#admission.isKept(request.socket) : waits);
  }
}

/**
 * The engine's end of its connection with an API process. It reads requests, runs the handlers of this
 * engine's lane (`fast` for symmetric cryptography, `slow` for the rest), and sends the replies.
 */
import type { Socket } from 'node:net';
import { type Field, FrameError, type Reader, text, u8 } from '@lockholm/base/wire/codec';
import { FrameSocket } from '@lockholm/base/wire/frame-socket';
import { ERROR_CODE } from '@lockholm/base/wire/frames';
import { errorOrigin, type Log } from '@lockholm/base/wire/process-log';
import type { Domain } from './domain.ts';
import type { Handlers } from './handlers.ts';
import { type Lane, lanes } from './protocol/ipc.ts';
import { EngineError, engineErrorCodes, type MessageName, messages } from './protocol/messages.ts';

/** The limit of pending asynchronous requests. At the limit, reading pauses until one completes. */
const MAX_PENDING = 256;
/** The message that replaces the text of an unexpected error. */
const INTERNAL = 'the engine failed';

type Handle = (request: unknown) => unknown;
interface Route {
  readonly code: number;
  readonly request: Field<unknown>;
  readonly reply: Field<unknown>;
  /** Undefined if the message belongs to the other lane. */
  readonly handle: Handle | undefined;
}
export type Routes = readonly (Route | undefined)[];

/** Creates the routes, keyed by message code. */
export function routesOf(handlers: Partial<Handlers>): Routes {
  const routes: (Route | undefined)[] = [];
  for (const [name, message] of Object.entries(messages)) {
    const handle = handlers[name as MessageName] as Handle | undefined;
    routes[message.code] = { ...(message as unknown as Omit<Route, 'handle'>), handle };
  }
  return routes;
}

/**
 * Returns the handler of `hello`, which reports the engine's lane the version (`epoch`) of its internal keys,
 * and whether it is sealed, that is, still lacks those keys.
 */
export const helloHandler =
  (lane: Lane, domain: Domain): Handlers<'hello'>['hello'] =>
  () => ({
    lane: lanes.indexOf(lane),
    epoch: domain.epoch,
    sealed: domain.epoch === 0,
  });

/**
 * Serves one API process until the socket closes. The first request must be `hello`. Unexpected errors are
 * reported without their message, which could contain secrets.
 *
 * The fast lane answers the requests that arrive together in one batch. The slow lane sends each reply before
 * it begins the next request, because the API process charges accounts for the time between replies.
 */
export function serveApiProcess(socket: Socket, routes: Routes, log: Log, lane: Lane = 'fast'): void {
  let greeted = false;
  let pendingRequests = 0;

  const answer = (id: number, route: Route, reply: unknown): void => {
    try {
      link.send(id, route.code, (writer) => route.reply.write(writer, reply));
    } catch (error) {
      refuse(id, error instanceof RangeError ? new EngineError('refused', error.message) : error);
    }
    route.reply.erase?.(reply);
  };
  const refuse = (id: number, error: unknown): void => {
    const known = error instanceof EngineError && error.code !== 'unavailable' ? error : undefined;
    if (known === undefined) log('request-failed', errorOrigin(error));
    link.send(id, ERROR_CODE, (writer) => {
      u8.write(writer, engineErrorCodes.indexOf((known?.code ?? 'internal') as 'internal'));
      text.write(writer, known?.message ?? INTERNAL);
    });
  };
  const finish = (): void => {
    pendingRequests -= 1;
    if (pendingRequests === MAX_PENDING - 1) link.hold(false);
  };
  const wait = (id: number, route: Route, reply: Promise<unknown>): void => {
    pendingRequests += 1;
    if (pendingRequests === MAX_PENDING) link.hold(true);
    reply
      .then(
        (value) => answer(id, route, value),
        (error: unknown) => refuse(id, error),
      )
      .finally(finish);
  };
  const run = (id: number, route: Route, request: unknown): void => {
    try {
      if (route.handle === undefined)
        throw new EngineError('refused', 'this lane does not handle this message');
      const reply = route.handle(request);
      if (reply instanceof Promise) wait(id, route, reply);
      else answer(id, route, reply);
    } catch (error) {
      refuse(id, error);
    }
  };
  const flushAndRun: typeof run = (id, route, request) => {
    link.flush();
    run(id, route, request);
  };
  const frame = (id: number, code: number, body: Reader): void => {
    const route = routes[code];
    if (route === undefined) throw new FrameError('an unknown message');
    if (!greeted && code !== messages.hello.code) throw new FrameError('a message before hello');
    greeted = true;
    const request = route.request.read(body);
    body.end();
    if (lane === 'fast') run(id, route, request);
    else setImmediate(flushAndRun, id, route, request);
  };
  const link = new FrameSocket(
    socket,
    {
      frame,
      closed(reason) {
        if (reason instanceof FrameError) log('api-process-pair-closed', { reason: reason.message });
      },
    },
    { pauseWhenBlocked: true },
  );
}

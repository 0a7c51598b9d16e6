import type { ServiceError } from '@lockholm/base/errors';
import type { Log } from '@lockholm/base/log';
import type { HttpHead } from '@lockholm/base/net/http-head';
import type { Pipeline } from '../pipeline.ts';
import type { Protocol, Reply } from '../protocol.ts';
import type { ListenerCertificate } from './http-server.ts';
import type { ListenerLimits } from './listener-limits.ts';

/** The configuration of an HTTP listener (listener.ts). */
export interface ListenerOptions {
  readonly pipeline: Pipeline;
  /** In order of preference: the first protocol that recognises a request handles it. */
  readonly protocols: readonly Protocol[];
  readonly log: Log;
  /** Returns why the server is not ready, or undefined if it is. /healthz reports this. */
  readonly unready: () => string | undefined;
  /**
   * Returns the kind of the problem that `unready` describes. If this is set, /healthz reports the kind too.
   */
  readonly unreadyKind?: () => string | undefined;
  /** Returns a problem that does not stop the server from serving, or undefined. */
  readonly degraded?: () => string | undefined;
  /**
   * Returns the error with which to refuse a request, or undefined to serve it. It sees every request before
   * anything else does, including health checks, pages and preflights.
   */
  readonly screen?: ((head: HttpHead) => ServiceError | undefined) | undefined;
  readonly limits?: Partial<ListenerLimits>;
  /** If absent, the listener serves plain HTTP. */
  readonly tls?: ListenerCertificate | undefined;
  /**
   * Handles a GET or HEAD without an Authorization header, before any protocol. Returns undefined to leave
   * the request to the protocols.
   */
  readonly page?: (head: HttpHead) => Promise<Reply> | undefined;
  /** Returns the headers that are added to every response. */
  readonly headers?: () => readonly (readonly [name: string, value: string])[];
}

/**
 * The HTTP handler that makes AWS SDK clients use Lockholm's proxy and CA settings. Only CLI commands load
 * it, because servers load no SDK.
 */
import { NodeHttpHandler } from '@smithy/node-http-handler';
import { createAgent, type Route } from './outgoing.ts';

const CONNECTION_MS = 10_000;
/** The options of the SDK's own agents. */
const POOL = { keepAlive: true, maxSockets: 50 };

/**
 * Sends the SDK's requests with the proxies and CAs of a `Route`. A client calls several hosts, and NO_PROXY
 * may cover only some of them, so each origin gets an agent of its own. It uses HTTP/1.1, even for a client
 * that prefers HTTP/2.
 */
export class SdkHandler extends NodeHttpHandler {
  readonly #route: Route;
  readonly #requestMs: number;
  readonly #byOrigin = new Map<string, NodeHttpHandler>();

  /** A request fails with a TimeoutError if its response has not begun after `requestMs`. */
  constructor(route: Route, requestMs: number) {
    super();
    this.#route = route;
    this.#requestMs = requestMs;
  }

  override async handle(...[request, options]: Parameters<NodeHttpHandler['handle']>) {
    const { protocol, hostname, port } = request;
    const url = new URL(`${protocol}//${hostname}${port ? `:${port}` : ''}`);
    const handler = this.#byOrigin.getOrInsertComputed(url.origin, () => {
      const agent = createAgent(url, this.#route, POOL);
      return new NodeHttpHandler({
        connectionTimeout: CONNECTION_MS,
        requestTimeout: this.#requestMs,
        throwOnRequestTimeout: true,
        httpAgent: agent,
        httpsAgent: agent,
      });
    });
    return handler.handle(request, options);
  }

  override destroy(): void {
    for (const handler of this.#byOrigin.values()) handler.destroy();
  }
}

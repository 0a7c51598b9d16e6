/**
 * The HTTP handler that makes AWS SDK clients use Lockholm's proxy and CA settings. Only CLI commands load
 * it, because servers load no SDK.
 */
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import {
  type ApiKind,
  describeUnexpected,
  isFromService,
  isTransientStatus,
  UNEXPECTED_REPLY,
} from '@lockholm/base/aws/evidence';
import { createAgent, type Route } from '@lockholm/base/net/outgoing';
import { NodeHttpHandler } from '@smithy/node-http-handler';

const CONNECTION_MS = 10_000;
/** The options of the SDK's own agents. */
const POOL = { keepAlive: true, maxSockets: 50 };

/** A response that did not come from the service. */
class UnexpectedReply extends Error {
  override readonly name = UNEXPECTED_REPLY;
  /** Makes the SDK retry the request. */
  readonly $retryable = {};
}

/** Returns the kind of API that a signed request calls. The signature's scope names the service. */
function apiKindOf(headers: Readonly<Record<string, string>>): ApiKind {
  if (headers.authorization?.includes('/s3/aws4_request')) return 's3';
  const isQuery = headers['content-type'] === 'application/x-www-form-urlencoded';
  return isQuery || headers['x-amz-target'] !== undefined ? 'rpc' : 'rest';
}

/**
 * Sends the SDK's requests with the proxies and CAs of a `Route`. A client calls several hosts, and NO_PROXY
 * may cover only some of them, so each origin gets an agent of its own. It uses HTTP/1.1, even for a client
 * that prefers HTTP/2.
 *
 * The SDK reads a gateway's page with status 200 as an empty result. So the response to a signed request is
 * buffered, and rejected with UnexpectedReply unless it comes from the service (base/aws/evidence.ts). The
 * handler is therefore not suitable for downloading objects.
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
    const result = await handler.handle(request, options);
    const { response } = result;
    const { statusCode: status, headers } = response;
    // Unsigned requests fetch credentials, from endpoints that need not speak an AWS protocol.
    if (!request.headers.authorization?.startsWith('AWS4-') || isTransientStatus(status)) return result;
    const body = await buffer(response.body);
    if (!isFromService(apiKindOf(request.headers), { status, headers, body }))
      throw new UnexpectedReply(describeUnexpected(status));
    response.body = Readable.from([body], { objectMode: false });
    return result;
  }

  override destroy(): void {
    for (const handler of this.#byOrigin.values()) handler.destroy();
  }
}

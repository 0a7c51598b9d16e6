/** The extra endpoints of a `--dev` server: `POST /_lockholm/reset` and `GET /_localstack/health`. */
import type { Caller, Service } from '../../../base/aws/call.ts';
import { ServiceError } from '../../../base/errors.ts';
import type { Region } from '../../../base/ids.ts';
import type { HttpHead } from '../../../base/net/http-head.ts';
import type { Authenticator } from '../auth/authenticator.ts';
import { refuseCrossSiteRequest } from '../auth/dev/cross-site.ts';
import { statusOf } from './errors.ts';
import type { BufferedRoute, Protocol, Reply } from './protocol.ts';
import { bindOperation } from './services.ts';

const RESET = '/_lockholm/reset';
const BODY_LIMIT = 1024;
const CONTENT_TYPE = 'application/json';

export interface DevProtocolParts {
  /** MUST have the operation `Reset`. */
  readonly service: Service;
  /** The caller that the journal records for a reset. */
  readonly caller: Caller;
  readonly region: Region;
  /** See `DevParts.domain`. */
  readonly domain: string | null;
}

/** Accepts a reset without a signature, but refuses cross-site requests. */
export class DevProtocol implements Protocol {
  readonly authenticator: Authenticator;
  readonly #reset: BufferedRoute;

  constructor({ service, caller, region, domain }: DevProtocolParts) {
    this.authenticator = {
      authenticate(head) {
        refuseCrossSiteRequest(head, domain);
        return { caller, region };
      },
    };
    this.#reset = {
      streamed: false,
      bound: bindOperation(service, 'Reset'),
      bodyLimit: BODY_LIMIT,
      decode: () => ({}),
      encode: () => reply(200, { status: 'reset' }),
    };
  }

  route(head: HttpHead): BufferedRoute | ServiceError | undefined {
    if (head.path !== RESET) return undefined;
    return head.method === 'POST'
      ? this.#reset
      : new ServiceError('UnknownOperationException', `Use POST ${RESET}`);
  }

  errorReply(error: ServiceError): Reply {
    return reply(statusOf(error), { code: error.code, message: error.wireMessage });
  }
}

/**
 * Answers LocalStack's health check, on which existing Compose files wait. Returns undefined for other paths.
 * `unready` returns a reason if the server is not ready.
 */
export function answerLocalStackHealth(
  head: HttpHead,
  services: readonly string[],
  unready: () => string | undefined,
): Promise<Reply> | undefined {
  if (head.path !== '/_localstack/health') return undefined;
  const [status, state] = unready() === undefined ? [200, 'running'] : [503, 'starting'];
  return Promise.resolve(
    reply(status, { services: Object.fromEntries(services.map((name) => [name, state])) }),
  );
}

const reply = (status: number, body: object): Reply => ({
  status,
  contentType: CONTENT_TYPE,
  body: JSON.stringify(body),
});

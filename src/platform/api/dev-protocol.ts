/** Serves the endpoint that resets a `--dev` server, under Lockholm's own path and under LocalStack's. */
import type { Caller, Service } from '@lockholm/base/aws/call';
import { ServiceError } from '@lockholm/base/errors';
import type { Region } from '@lockholm/base/ids';
import type { HttpHead } from '@lockholm/base/net/http-head';
import type { Authenticator } from '../auth/authenticator.ts';
import { isSignedForS3 } from './bucket-host.ts';
import { statusOf } from './errors.ts';
import type { BufferedRoute, Protocol, Reply } from './protocol.ts';
import { bindOperation } from './services.ts';

const RESETS = ['/_lockholm/reset', '/_localstack/state/reset'];
const BODY_LIMIT = 1024;
const CONTENT_TYPE = 'application/json';

export interface DevProtocolParts {
  /** The service that handles the reset. It MUST have the operation `Reset`. */
  readonly service: Service;
  /** The caller that the audit log records for a reset. */
  readonly caller: Caller;
  readonly region: Region;
}

/** Accepts a reset without a signature. */
export class DevProtocol implements Protocol {
  readonly authenticator: Authenticator;
  readonly #reset: BufferedRoute;

  constructor({ service, caller, region }: DevProtocolParts) {
    this.authenticator = { authenticate: () => ({ caller, region }) };
    this.#reset = {
      streamed: false,
      bound: bindOperation(service, 'Reset'),
      bodyLimit: BODY_LIMIT,
      decode: () => ({}),
      encode: () => reply(200, { status: 'reset' }),
    };
  }

  route(head: HttpHead): BufferedRoute | ServiceError | undefined {
    const { method, path } = head;
    if (isSignedForS3(head)) return undefined;
    if (RESETS.includes(path)) return method === 'POST' ? this.#reset : unknown(`Use POST ${path}`);
    // Reject LocalStack's other endpoints here. No bucket can be named `_localstack`, so S3's error would
    // only confuse.
    return path.startsWith('/_localstack/') && head.get('authorization') === undefined
      ? unknown(
          'Lockholm lacks this endpoint of LocalStack. See docs/getting-started/testing.md#what-to-change',
        )
      : undefined;
  }

  errorReply(error: ServiceError): Reply {
    return reply(statusOf(error), { code: error.code, message: error.wireMessage });
  }
}

const unknown = (message: string) => new ServiceError('UnknownOperationException', message);

const reply = (status: number, body: object): Reply => ({
  status,
  contentType: CONTENT_TYPE,
  body: JSON.stringify(body),
});

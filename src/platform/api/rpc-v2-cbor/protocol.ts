/**
 * Implements the Smithy RPC v2 CBOR protocol, which newer SDKs use for the services whose models list it
 * first. A request is `POST /service/<service>/operation/<operation>` with the header `smithy-protocol`
 * (smithy.io, "Smithy RPC v2 CBOR protocol").
 */
import type { Service } from '@lockholm/base/aws/call';
import type { ServiceError } from '@lockholm/base/errors';
import type { HttpHead } from '@lockholm/base/net/http-head';
import type { Authenticator } from '../../auth/authenticator.ts';
import { messageMember } from '../aws-json.ts';
import { statusOf, unknownOperation } from '../errors.ts';
import { jsonBodyLimit } from '../json/body-limit.ts';
import type { BufferedRoute, Protocol, Reply } from '../protocol.ts';
import { type BoundOperation, bindOperations } from '../services.ts';
import { compileBody } from './decode.ts';
import { compileOutput, toCbor } from './encode.ts';

const HEADER = 'smithy-protocol';
const NAME = 'rpc-v2-cbor';
const CONTENT_TYPE = 'application/cbor';
const PATH = /^\/service\/([A-Za-z0-9_.]{1,128})\/operation\/([A-Za-z0-9_]{1,128})$/;

/** Routes requests by path. An unknown service or operation yields UnknownOperationException. */
export class RpcV2Cbor implements Protocol {
  readonly authenticator: Authenticator;
  readonly #routes = new Map<string, BufferedRoute>();

  /** `services` is keyed by the service name in the path, such as `BaldrApiService`. */
  constructor(authenticator: Authenticator, services: ReadonlyMap<string, Service>) {
    this.authenticator = authenticator;
    for (const [name, service] of services)
      for (const bound of bindOperations(service))
        this.#routes.set(`${name}.${bound.operation.name}`, cborRoute(bound));
  }

  route(head: HttpHead): BufferedRoute | ServiceError | undefined {
    if (head.method !== 'POST' || head.get(HEADER) !== NAME) return undefined;
    const [, service, operation] = PATH.exec(head.path) ?? [];
    const name = service === undefined ? '' : `${service}.${operation}`;
    return this.#routes.get(name) ?? unknownOperation(name);
  }

  errorReply(error: ServiceError): Reply {
    const body = { __type: error.code, [messageMember(error.code)]: error.wireMessage };
    return reply(statusOf(error), toCbor(body));
  }
}

function cborRoute(bound: BoundOperation): BufferedRoute {
  const { input, output } = bound.operation;
  const read = compileBody(input);
  const write = output === null ? undefined : compileOutput(output);
  return {
    bound,
    streamed: false,
    bodyLimit: jsonBodyLimit(input),
    decode: (_, body) => read(body),
    encode: (value) => reply(200, write?.(value) ?? toCbor({})),
  };
}

const reply = (status: number, body: Buffer): Reply => ({
  status,
  contentType: CONTENT_TYPE,
  headers: [HEADER, NAME],
  body: '',
  stream: { length: body.length, chunks: [body], close: async () => undefined },
});

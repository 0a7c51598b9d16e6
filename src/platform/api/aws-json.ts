/**
 * Implements the AWS JSON 1.1 protocol, which KMS uses. A request is `POST /` with the header
 * `X-Amz-Target: <prefix>.<operation>`. An operation without output responds with an empty body. An error has
 * `__type` and a message.
 */
import type { Service } from '@lockholm/base/aws/call';
import { DetailedError, type ServiceError } from '@lockholm/base/errors';
import type { HttpHead } from '@lockholm/base/net/http-head';
import type { Authenticator } from '../auth/authenticator.ts';
import { statusOf, unknownOperation } from './errors.ts';
import { jsonRoute } from './json/route.ts';
import type { Protocol, Reply, Route } from './protocol.ts';
import { bindOperations } from './services.ts';

const CONTENT_TYPES = 'application/x-amz-json-';
const CONTENT_TYPE = 'application/x-amz-json-1.1';
/**
 * AWS capitalises `Message` in these two errors, which its shared gateway generates. SDKs accept both
 * spellings.
 */
const capitalised: readonly string[] = ['AccessDeniedException', 'SerializationException'];
/** Returns the name of an error's message member. The CloudHSM v2 service model also capitalises it. */
export const messageMember = (code: string): 'Message' | 'message' =>
  capitalised.includes(code) || code.startsWith('CloudHsm') ? 'Message' : 'message';

/** Routes requests by X-Amz-Target. An unknown target yields UnknownOperationException. */
export class AwsJson implements Protocol {
  readonly authenticator: Authenticator;
  readonly #routes = new Map<string, Route>();

  /**
   * `services` is keyed by target prefix, such as `TrentService`. `maxValues` overrides `MAX_VALUES`.
   * `unsigned` has the operations that accept no signature, with their own authenticators.
   */
  constructor(
    authenticator: Authenticator,
    services: ReadonlyMap<string, Service>,
    maxValues?: number,
    unsigned?: ReadonlyMap<Service, ReadonlyMap<string, Authenticator>>,
  ) {
    this.authenticator = authenticator;
    for (const [prefix, service] of services) {
      for (const bound of bindOperations(service)) {
        const own = unsigned?.get(service)?.get(bound.operation.name);
        const route = { ...jsonRoute(bound, CONTENT_TYPE, maxValues), ...(own && { authenticator: own }) };
        // Accept the prefix with and without its namespace. botocore sends CloudTrail's prefix with its
        // namespace, and the SDKs that Smithy generates send it without.
        for (const form of [prefix, prefix.split('.').at(-1)])
          this.#routes.set(`${form}.${bound.operation.name}`, route);
      }
    }
  }

  route(head: HttpHead): Route | ServiceError | undefined {
    if (head.method !== 'POST' || !head.isForRoot) return undefined;
    const target = head.get('x-amz-target');
    // Without a target or a JSON content type, the request may belong to another protocol on the same path.
    if (target === undefined && !head.get('content-type')?.startsWith(CONTENT_TYPES)) return undefined;
    return this.#routes.get(target ?? '') ?? unknownOperation(target);
  }

  errorReply(error: ServiceError): Reply {
    const body = JSON.stringify({
      __type: error.code,
      [messageMember(error.code)]: error.wireMessage,
      Detail: error instanceof DetailedError ? error.detail : undefined,
    });
    return { status: statusOf(error), contentType: CONTENT_TYPE, body };
  }
}

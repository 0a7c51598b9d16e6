/**
 * Implements Smithy's restJson1 protocol. The HTTP method and path select the operation, and input members
 * are sent in the path, query, headers or body.
 */

import { hash } from 'node:crypto';
import type { Service } from '@lockholm/base/aws/call';
import type { StructureShape } from '@lockholm/base/aws/shape';
import { type ServiceError, validationError } from '@lockholm/base/errors';
import { assertDefined } from '@lockholm/base/ids';
import type { HttpHead } from '@lockholm/base/net/http-head';
import type { Authenticator } from '../auth/authenticator.ts';
import { statusOf, unknownOperation } from './errors.ts';
import { jsonBodyLimit } from './json/body-limit.ts';
import { compileDecoder, parseBody } from './json/decode.ts';
import { compileEncoder } from './json/encode.ts';
import type { BufferedRoute, Protocol, Reply } from './protocol.ts';
import { serviceInSignature } from './service-in-signature.ts';
import { type BoundOperation, bindOperations, type Fields } from './services.ts';

/**
 * A member of an input or output that is sent outside the JSON document, and its location. Its value is a
 * string or a whole number, except that a payload is a blob.
 */
type Located = readonly [
  member: string,
  location: 'uri' | 'querystring' | 'header' | 'payload',
  name: string,
];

interface HttpBinding {
  readonly method: string;
  readonly requestUri: string;
  readonly responseCode: number;
  /** If the signature may omit the body, the operation MUST check the body against a signed header. */
  readonly unsignedPayload: boolean;
  readonly input: readonly Located[];
  readonly output: readonly Located[];
}

export interface RestJsonOptions {
  /** The generated bindings, by operation. */
  readonly http: Readonly<Record<string, HttpBinding>>;
  /** The maximum size of a binary payload, in bytes. */
  readonly maxPayload: number;
  /** Returns the members of an error besides its message. */
  errorMembers(error: ServiceError): Fields;
}

const CONTENT_TYPE = 'application/json';
const UNSIGNED = 'UNSIGNED-PAYLOAD';

const statuses: ReadonlyMap<string, number> = new Map([
  ['ServiceQuotaExceededException', 402],
  ['AccessDeniedException', 403],
  ['ExpiredTokenException', 403],
  ['InvalidSignatureException', 403],
  ['UnrecognizedClientException', 403],
  ['ResourceNotFoundException', 404],
  ['ConflictException', 409],
]);

/**
 * Serves the requests that are signed for one service. Their paths alone could also be those of S3 objects.
 */
export function restJson(service: Service, authenticator: Authenticator, options: RestJsonOptions): Protocol {
  const routes = bindOperations(service).map((bound) => {
    const binding = assertDefined(options.http[bound.operation.name], 'HTTP binding');
    return { binding, route: routeOf(bound, binding, options.maxPayload) };
  });
  return {
    authenticator,
    route(head) {
      if (serviceInSignature(head) !== service.name) return undefined;
      return (
        routes.find(({ binding }) => matches(binding, head))?.route ??
        unknownOperation(`${head.method} ${head.path}`)
      );
    },
    errorReply: (error) => ({
      status: statuses.get(error.code) ?? statusOf(error),
      contentType: CONTENT_TYPE,
      headers: ['x-amzn-ErrorType', error.code],
      body: JSON.stringify({
        __type: error.code,
        Message: error.wireMessage,
        ...options.errorMembers(error),
      }),
    }),
  };
}

function matches({ method, requestUri }: HttpBinding, head: HttpHead): boolean {
  const pattern = requestUri.split('/');
  const given = head.path.split('/');
  return (
    method === head.method &&
    pattern.length === given.length &&
    pattern.every((segment, i) => segment.startsWith('{') || segment === given[i])
  );
}

const payloadOf = (all: readonly Located[]) => all.find(([, location]) => location === 'payload')?.[0];

/** Returns the part of a shape (a schema in AWS's model) that is sent in the JSON document. */
const documentOf = (shape: StructureShape, located: readonly Located[]): StructureShape => ({
  ...shape,
  members: Object.fromEntries(
    Object.entries(shape.members).filter(([name]) => !located.some(([member]) => member === name)),
  ),
});

function routeOf(bound: BoundOperation, binding: HttpBinding, maxPayload: number): BufferedRoute {
  const { input, output } = bound.operation;
  const document = documentOf(input, binding.input);
  const payload = payloadOf(binding.input);
  const read = compileDecoder(document);
  return {
    bound,
    streamed: false,
    bodyLimit: payload ? maxPayload : jsonBodyLimit(document),
    payloadHash: (head, body) =>
      binding.unsignedPayload && head.get('x-amz-content-sha256') === UNSIGNED
        ? UNSIGNED
        : hash('sha256', body, 'hex'),
    decode: (head, body) => ({
      ...(payload ? { [payload]: body } : body.length > 0 && read(parseBody(body))),
      ...readHead(head, binding, input),
    }),
    encode: encoderOf(binding, assertDefined(output ?? undefined, 'output shape')),
  };
}

function readHead(head: HttpHead, { input, requestUri }: HttpBinding, { members }: StructureShape): Fields {
  const query = new URLSearchParams(head.query);
  const find = {
    uri: (name: string) => [head.path.split('/')[requestUri.split('/').indexOf(`{${name}}`)]],
    querystring: (name: string) => query.getAll(name),
    header: (name: string) => head.all(name.toLowerCase()),
    payload: () => [],
  };
  const fields: Record<string, string | number> = {};
  for (const [member, location, name] of input) {
    const [text, repeated] = find[location](name);
    // Reject repeated parameters, because the signature does not cover the order of a parameter's values.
    if (repeated !== undefined) throw validationError(`${name} is given more than once.`);
    if (text === undefined) continue;
    if (members[member]?.type === 'string') fields[member] = text;
    else if (/^-?[0-9]{1,10}$/.test(text)) fields[member] = Number(text);
    else throw validationError(`${name} must be a whole number.`);
  }
  return fields;
}

function encoderOf({ output, responseCode: status }: HttpBinding, shape: StructureShape) {
  const write = compileEncoder(documentOf(shape, output));
  const payload = payloadOf(output);
  return (fields: Fields): Reply => {
    const headers = output.flatMap(([member, location, name]) =>
      location === 'header' && fields[member] !== undefined ? [name, String(fields[member])] : [],
    );
    if (payload === undefined) return { status, headers, contentType: CONTENT_TYPE, body: write(fields) };
    const bytes = fields[payload] as Buffer;
    const stream = {
      length: bytes.length,
      heldBytes: bytes.length,
      chunks: [bytes],
      close: async () => undefined,
    };
    return { status, headers, contentType: 'application/octet-stream', body: '', stream };
  };
}

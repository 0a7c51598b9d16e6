/**
 * The HTTP protocol of the XKS (external key store) proxy API, through which AWS KMS uses keys in Lockholm:
 * routing, signature verification and error responses (specification 1.0.3).
 */

import * as model from '@lockholm/base/aws/shapes/kms-xks-proxy';
import { ServiceError } from '@lockholm/base/errors';
import { parseAccountId, parseRegion } from '@lockholm/base/ids';
import type { HttpHead } from '@lockholm/base/net/http-head';
import { jsonRoute } from '@lockholm/platform/api/json/route';
import type { BufferedRoute, Protocol, Reply } from '@lockholm/platform/api/protocol';
import { bindOperation } from '@lockholm/platform/api/services';
import type { Authenticated, Authenticator } from '@lockholm/platform/auth/authenticator';
import { InvalidSignature } from '@lockholm/platform/auth/signature-errors';
import { SigV4Verifier } from '@lockholm/platform/auth/sigv4/verifier';
import { buildService } from '@lockholm/platform/service/build';
import { proxyCredentials } from '../credentials.ts';
import { proxyArn } from '../proxies.ts';
import type { Xks } from '../xks.ts';
import { getHealthStatus } from './health.ts';
import { decrypt, encrypt, getKeyMetadata } from './use.ts';

const CONTENT_TYPE = 'application/json';
const PATH =
  /^\/([0-9]{12})\/([a-z0-9-]{1,32})\/([\w-]{1,64})\/kms\/xks\/v1\/(?:health|keys\/([\w.-]{1,128})\/(metadata|encrypt|decrypt))$/;
/** The allowed clock skew. The specification allows less than AWS's own services do. */
const SKEW_MS = 5 * 60_000;
const MAX_MESSAGE = 511;

const AUTHENTICATION_FAILED = 'AuthenticationFailedException';
const NOT_POST = 'MethodNotAllowed';
const errors = {
  quota: 'InternalException',
  internal: 'InternalException',
  unavailable: 'DependencyTimeoutException',
  unsupported: (what: string) =>
    new ServiceError('UnsupportedOperationException', `${what} is not supported.`),
};

/**
 * The specification's name and status for each error. Any other error is a ValidationException or an
 * InternalException.
 */
const wireErrors: ReadonlyMap<string, readonly [status: number, name?: string]> = new Map([
  ['InvalidStateException', [400]],
  ['KMSInvalidStateException', [400, 'InvalidStateException']],
  ['KeyUnavailableException', [400, 'InvalidStateException']],
  ['InvalidCiphertextException', [400]],
  ['InvalidKeyUsageException', [400]],
  [AUTHENTICATION_FAILED, [401]],
  ['AccessDeniedException', [403]],
  ['KeyNotFoundException', [404]],
  ['InvalidUriPathException', [404]],
  [NOT_POST, [405, 'ValidationException']],
  ['ThrottlingException', [429]],
  [errors.unavailable, [503]],
]);

function errorReply({ code, fault, wireMessage }: ServiceError): Reply {
  const [status, errorName = code] =
    wireErrors.get(code) ?? (fault === 'client' ? [400, 'ValidationException'] : [500, errors.internal]);
  const errorMessage = wireMessage?.slice(0, MAX_MESSAGE).replaceAll(/[^ -~]/g, '?');
  return {
    status,
    errorCode: errorName,
    contentType: CONTENT_TYPE,
    headers: code === NOT_POST ? ['Allow', 'POST'] : [],
    body: JSON.stringify({ errorName, errorMessage }),
  };
}

function parsePath({ path, query }: HttpHead) {
  const [, inAccount = '', inRegion = '', name = '', externalKeyId, action = 'health'] =
    PATH.exec(path) ?? [];
  const account = parseAccountId(inAccount);
  const region = parseRegion(inRegion);
  return account && region && query === '' ? { account, region, name, externalKeyId, action } : undefined;
}

/**
 * Returns an authenticator that accepts only credentials of the proxy in the path. The Region in the
 * signature's scope is ignored, because it is an AWS Region and need not be the proxy's Region.
 */
function proxyAuthenticator({ rows, engine, clock, kms }: Xks): Authenticator {
  const sessionKeys = () => [];
  const verifier = new SigV4Verifier({ rows, engine, clock, sessionKeys, credentials: proxyCredentials });
  const failed = (message: string) => new ServiceError(AUTHENTICATION_FAILED, message);
  const unknown = () => failed('The request is not signed with a credential of this proxy.');
  return {
    async authenticate(head, service, payloadHash) {
      if (head.get('x-amz-security-token') !== undefined) throw unknown();
      let sender: Authenticated;
      try {
        sender = await verifier.authenticate(head, service, payloadHash);
      } catch (error) {
        if (!(error instanceof ServiceError) || error.code === 'ThrottlingException') throw error;
        const isSkewed = error instanceof InvalidSignature && error.reason === 'clock-skew';
        throw isSkewed ? failed(error.message) : unknown();
      }
      const proxy = parsePath(head);
      if (!proxy || sender.caller.arn !== proxyArn(proxy) || !kms.serves(proxy.region)) throw unknown();
      if (Math.abs(clock.now() - (sender.signature?.time ?? 0)) > SKEW_MS)
        throw failed('The time of the signature is more than 5 minutes from that of the server.');
      return { ...sender, region: proxy.region };
    },
  };
}

/** Returns the only protocol of the proxy's listener. It answers every path. */
export function xksProtocol(xks: Xks): Protocol {
  const calls = { health: getHealthStatus, metadata: getKeyMetadata, encrypt, decrypt };
  const definition = { actionPrefix: 'kms', model, errors, operations: Object.values(calls) };
  const service = buildService({ ...definition, name: model.metadata.endpointPrefix }, xks);
  const routes = new Map(
    Object.entries(calls).map(([action, { name }]) => {
      const route = jsonRoute(bindOperation(service, name), CONTENT_TYPE);
      const decode: BufferedRoute['decode'] = (head, body) => ({
        ...route.decode(head, body),
        externalKeyId: parsePath(head)?.externalKeyId,
      });
      return [action, { ...route, decode }];
    }),
  );
  return {
    authenticator: proxyAuthenticator(xks),
    route(head) {
      const route = routes.get(parsePath(head)?.action ?? '');
      if (route === undefined) return new ServiceError('InvalidUriPathException', 'No proxy has this path.');
      return head.method === 'POST' ? route : new ServiceError(NOT_POST, 'The method must be POST.');
    },
    errorReply,
  };
}

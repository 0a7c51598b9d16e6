/**
 * EC2's variant of the query protocol (Smithy, "AWS EC2 query protocol"). Members have names of their own on the wire,
 * lists are flat in requests, and responses and errors have other envelopes.
 */
import type { Service } from '../../../core/call.ts';
import { ServiceError } from '../../../core/errors.ts';
import type { Authenticator } from '../../auth/authenticator.ts';
import type { BufferedRoute, Protocol, Reply } from '../protocol.ts';
import { writeXml, type XmlElement } from '../rest-xml/xml.ts';
import { serviceInSignature } from '../service-in-signature.ts';
import { type BoundOperation, bindOperation } from '../services.ts';
import { compileForm } from './decode.ts';
import { structureEncoder, XML_TYPE } from './encode.ts';
import { describeError } from './error.ts';
import { actionOf, parseForm } from './form.ts';
import { formOf, missingAction } from './protocol.ts';

/** In bytes. EC2's model bounds few members, so it cannot supply a limit. */
const BODY_LIMIT = 256 * 1024;

/** The statuses and codes that differ from those of IAM (EC2 API reference, "Error codes"). */
const codes: ReadonlyMap<string, readonly [number, string]> = new Map([
  ['AccessDenied', [403, 'UnauthorizedOperation']],
  ['SignatureDoesNotMatch', [401, 'AuthFailure']],
  ['InvalidClientTokenId', [401, 'AuthFailure']],
  ['ExpiredToken', [400, 'RequestExpired']],
  ['Throttling', [503, 'RequestLimitExceeded']],
  ['ValidationError', [400, 'InvalidParameterValue']],
  ['MalformedInput', [400, 'InvalidParameterValue']],
  ['DryRunOperation', [412, 'DryRunOperation']],
  ['Unavailable', [503, 'Unavailable']],
]);

/** Serves the requests that are signed for `service`. Each operation is compiled on its first use. */
export function ec2Query(service: Service, authenticator: Authenticator, namespace: string): Protocol {
  const routes = new Map<string, BufferedRoute>();
  const find = (form: string): BufferedRoute | ServiceError => {
    const action = actionOf(form);
    if (action === undefined) return missingAction();
    if (!service.operations.has(action))
      return new ServiceError(
        'UnsupportedOperation',
        `Lockholm does not support ${action}. Its EC2 has only volumes and snapshots.`,
      );
    return routes.getOrInsertComputed(action, () => routeOf(bindOperation(service, action), namespace));
  };
  return {
    authenticator,
    errorReply,
    route: (head) =>
      head.isForRoot && serviceInSignature(head) === service.name
        ? { streamed: false, bodyLimit: BODY_LIMIT, find: (body) => find(formOf(head, body)) }
        : undefined,
  };
}

function routeOf(bound: BoundOperation, namespace: string): BufferedRoute {
  const { name, input, output } = bound.operation;
  const read = compileForm(input, 'ec2');
  const write = output === null ? () => ({ return: 'true' }) : structureEncoder(output, 'ec2');
  return {
    bound,
    streamed: false,
    bodyLimit: BODY_LIMIT,
    decode(head, body) {
      const fields = read(parseForm(formOf(head, body)));
      const missing = input.required.find((member) => fields[member] === undefined);
      if (missing === undefined) return fields;
      throw new ServiceError('MissingParameter', `The request must contain the parameter ${missing}`);
    },
    encode(value) {
      const members = write(value) as XmlElement;
      return {
        status: 200,
        contentType: XML_TYPE,
        body: ({ requestId }) => writeXml(`${name}Response`, { requestId, ...members }, namespace),
      };
    },
  };
}

function errorReply(error: ServiceError): Reply {
  const common = describeError(error);
  const [status, Code] = codes.get(common.code) ?? [common.status, common.code];
  const Errors = { Error: { Code, Message: common.message } };
  return {
    status,
    contentType: XML_TYPE,
    body: ({ requestId }) => writeXml('Response', { Errors, RequestID: requestId }),
  };
}

/**
 * Refuses requests for unsupported services and operations, in the error format that the service's clients
 * expect. The service is taken from the credential scope.
 */
import { ServiceError } from '@lockholm/base/errors';
import type { HttpHead } from '@lockholm/base/net/http-head';
import { XML_TYPE } from './aws-query/encode.ts';
import { errorReply } from './aws-query/error.ts';
import { OTHER_SERVICES } from './errors.ts';
import type { Reply } from './protocol.ts';
import { writeXml } from './rest-xml/xml.ts';
import { serviceInSignature } from './service-in-signature.ts';

const FORM = 'application/x-www-form-urlencoded';
const ACTION = /(?:^|&)Action=/;
/** The REST services that respond in XML. Other REST services respond in JSON. */
const restXml: ReadonlySet<string> = new Set(['cloudfront', 'route53']);

/** Returns an UnknownOperationException reply, or undefined if the request has no credential scope. */
export function refuseUnknownService(head: HttpHead): Reply | undefined {
  const service = serviceInSignature(head);
  if (service === undefined) return undefined;
  const code = 'UnknownOperationException';
  const message = `No such operation of the service ${service} is served here. ${OTHER_SERVICES}`;
  const isQuery = head.get('content-type')?.startsWith(FORM) || ACTION.test(head.query);
  if (isQuery && service === 'ec2') return ec2Error(code, message);
  if (isQuery || restXml.has(service)) return errorReply(new ServiceError(code, message), () => undefined);
  return {
    status: 400,
    contentType: 'application/json',
    headers: ['x-amzn-ErrorType', code],
    body: JSON.stringify({ __type: code, message }),
  };
}

const ec2Error = (Code: string, Message: string): Reply => ({
  status: 400,
  contentType: XML_TYPE,
  body: ({ requestId }) =>
    writeXml('Response', { Errors: { Error: { Code, Message } }, RequestID: requestId }),
});

/**
 * Implements EC2's variant of the query protocol (Smithy, "AWS EC2 query protocol"). Members have names of
 * their own on the wire, lists are flat in requests, and responses and errors have other envelopes.
 */

import type { Service } from '@lockholm/base/aws/call';
import { PAGE_BYTES } from '@lockholm/base/aws/paging';
import { ServiceError } from '@lockholm/base/errors';
import { assertDefined } from '@lockholm/base/ids';
import type { Authenticator } from '../../auth/authenticator.ts';
import type { BufferedRoute, Listing, Protocol, Reply } from '../protocol.ts';
import { DECLARATION, writeElement, writeXml, type XmlElement } from '../rest-xml/xml.ts';
import { serviceInSignature } from '../service-in-signature.ts';
import { type BoundOperation, bindOperation, type Fields } from '../services.ts';
import { compileForm } from './decode.ts';
import { structureEncoder, XML_TYPE } from './encode.ts';
import { describeError } from './error.ts';
import { actionOf, parseForm } from './form.ts';
import { formOf, missingAction } from './protocol.ts';

/**
 * The size limit of a request body, in bytes. It cannot be derived from EC2's model, which bounds few
 * members.
 */
const BODY_LIMIT = 256 * 1024;
/**
 * The number of result pages that a streamed listing keeps in memory while its client does not read: the
 * first, the current, and two buffered ones.
 */
const PAGES_HELD = 4;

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
  const encode = (value: unknown): Reply => {
    const members = write(value) as XmlElement;
    return {
      status: 200,
      contentType: XML_TYPE,
      body: ({ requestId }) => writeXml(`${name}Response`, { requestId, ...members }, namespace),
    };
  };
  const encodeListing = (first: unknown, listing: Listing): Reply => {
    if ((first as Fields).NextToken === undefined || listing.input.MaxResults !== undefined)
      return encode(first);
    const chunks = allPages(`${name}Response`, namespace, write as WritePage, first as Fields, listing);
    const stream = {
      length: undefined,
      heldBytes: PAGES_HELD * PAGE_BYTES,
      chunks,
      close: async () => undefined,
    };
    return { status: 200, contentType: XML_TYPE, body: '', stream };
  };
  return {
    ...(output?.members.NextToken && { encodeListing }),
    bound,
    streamed: false,
    bodyLimit: BODY_LIMIT,
    decode(head, body) {
      const fields = read(parseForm(formOf(head, body)));
      const missing = input.required.find((member) => fields[member] === undefined);
      if (missing === undefined) return fields;
      throw new ServiceError('MissingParameter', `The request must contain the parameter ${missing}`);
    },
    encode,
  };
}

type WritePage = (page: Fields) => Readonly<Record<string, XmlElement>>;

/**
 * Yields one XML document with the items of all pages. Without MaxResults, EC2 returns everything, and
 * clients do not look for a NextToken. Each page is loaded when the client has read the earlier ones. A page
 * must consist of a NextToken and one list.
 */
async function* allPages(root: string, namespace: string, write: WritePage, first: Fields, listing: Listing) {
  const { requestId, input, nextPage } = listing;
  // The start of the document, until it has been sent with the first page.
  let head: string | undefined =
    `${DECLARATION}<${root} xmlns="${namespace}">${writeElement('requestId', requestId)}`;
  for (
    let { NextToken, ...page } = first;
    ;
    { NextToken, ...page } = (await nextPage({ ...input, NextToken })) as Fields
  ) {
    const [list, { item = [] }] = assertDefined(Object.entries(write(page))[0], 'list');
    const end = NextToken === undefined ? `</${list}></${root}>` : '';
    yield [Buffer.from(`${head === undefined ? '' : `${head}<${list}>`}${writeElement('item', item)}${end}`)];
    if (NextToken === undefined) return;
    head = undefined;
  }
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

/**
 * The AWS query protocol, used by IAM and STS. A request is a form with `Action` and the input members, in
 * the body of POST / or, without a body, in the query. The response is XML, or JSON if the client accepts
 * only that.
 */
import type { Service } from '@lockholm/base/aws/call';
import { ServiceError } from '@lockholm/base/errors';
import type { HttpHead } from '@lockholm/base/net/http-head';
import type { Authenticated, Authenticator } from '../../auth/authenticator.ts';
import { bodyTooLarge } from '../errors.ts';
import { jsonBodyLimit } from '../json/body-limit.ts';
import type { BufferedRoute, NamedInBody, Protocol, Reply } from '../protocol.ts';
import { serviceInSignature } from '../service-in-signature.ts';
import { type BoundOperation, bindOperations } from '../services.ts';
import { compileForm } from './decode.ts';
import { compileJsonResult, compileResult, JSON_TYPE } from './encode.ts';
import { errorReply } from './error.ts';
import { actionOf, type FormNode, parseForm } from './form.ts';

const FORM = 'application/x-www-form-urlencoded';

export interface QueryService {
  readonly service: Service;
  /** The XML namespace of the service's answers. */
  readonly xmlNamespace: string;
  readonly apiVersion: string;
  /**
   * Authenticators for operations whose input identifies the caller, by operation name. Any signature is
   * ignored.
   */
  readonly unsigned?: ReadonlyMap<string, (form: FormNode) => Promise<Authenticated>>;
}

interface QueryRoute extends BufferedRoute {
  readonly encodeJson: BufferedRoute['encode'];
}

/** A service with its compiled routes. */
interface Served extends QueryService {
  readonly operations: ReadonlyMap<string, QueryRoute>;
  /** The largest body limit among the service's operations, in bytes. */
  readonly bodyLimit: number;
}

/** Routes requests by the service in their credential scope, and then by `Action`. */
export class AwsQuery implements Protocol {
  readonly authenticator: Authenticator;
  /** The services, keyed by their name in a signature's credential scope. */
  readonly #services: ReadonlyMap<string, Served>;

  constructor(authenticator: Authenticator, services: readonly QueryService[]) {
    this.authenticator = authenticator;
    this.#services = new Map(services.map((each) => [each.service.name, serve(each)]));
  }

  route(head: HttpHead): BufferedRoute | NamedInBody | ServiceError | undefined {
    if (!head.isForRoot) return undefined;
    const addressed = serviceInSignature(head);
    const hasForm = isForm(head) || hasActionInQuery(head);
    if (addressed === undefined) return hasForm ? this.#unsigned(head) : undefined;
    const served = this.#services.get(addressed);
    if (served === undefined) return undefined;
    if (head.method === 'GET') return find(served, head.query, head);
    if (!hasForm) return head.get('x-amz-target') === undefined ? missingAction() : undefined;
    const { bodyLimit } = served;
    return { streamed: false, bodyLimit, find: (body) => find(served, formOf(head, body), head) };
  }

  /** Routes an unsigned request. It can reach only the operations that need no signature. */
  #unsigned(head: HttpHead): NamedInBody {
    const services = [...this.#services.values()].filter(({ unsigned }) => unsigned !== undefined);
    const bodyLimit = Math.max(
      ...services.flatMap(({ operations, unsigned }) =>
        [...operations].filter(([name]) => unsigned?.has(name)).map(([, route]) => route.bodyLimit),
      ),
    );
    return {
      streamed: false,
      bodyLimit,
      find(body) {
        const form = formOf(head, body);
        const served = services.find(({ unsigned }) => unsigned?.has(actionOf(form) ?? ''));
        return served === undefined
          ? new ServiceError('MissingAuthenticationTokenException', 'Request is missing Authentication Token')
          : find(served, form, head);
      },
    };
  }

  errorReply(error: ServiceError): Reply {
    return errorReply(error, (head) => this.#services.get(serviceInSignature(head) ?? '')?.xmlNamespace);
  }
}

const isForm = (head: HttpHead): boolean =>
  head.method === 'POST' && (head.get('content-type')?.startsWith(FORM) ?? false);

const hasActionInQuery = ({ method, query }: HttpHead): boolean =>
  (method === 'GET' || method === 'POST') && actionOf(query) !== undefined;

/**
 * Returns the encoded parameters, from either the body or the query string. The query string never adds to a
 * body or overrides it, because relays such as Vault check the body before they forward a request.
 */
export const formOf = (head: HttpHead, body: Buffer): string =>
  head.method === 'GET' || body.length === 0 ? head.query : body.toString('latin1');

export const missingAction = (): ServiceError =>
  new ServiceError(
    'MissingAction',
    `The request names no Action. Send all parameters in the query, or all in a POST body of type ${FORM}.`,
  );

function serve(given: QueryService): Served {
  const bound = bindOperations(given.service);
  const operations = bound.map((each) => [each.operation.name, queryRoute(each, given)] as const);
  return {
    ...given,
    operations: new Map(operations),
    bodyLimit: Math.max(...operations.map(([, { bodyLimit }]) => bodyLimit)),
  };
}

function queryRoute(bound: BoundOperation, { xmlNamespace }: QueryService): QueryRoute {
  const { name, input, output } = bound.operation;
  const read = compileForm(input);
  return {
    bound,
    streamed: false,
    bodyLimit: jsonBodyLimit(input),
    decode: (head, body) => read(parseForm(formOf(head, body))),
    encode: compileResult(name, output, xmlNamespace),
    encodeJson: compileJsonResult(name, output),
  };
}

/** Returns the route for the form's `Action`, or the error to send. */
function find(
  { operations, apiVersion, unsigned }: Served,
  form: string,
  head: HttpHead,
): BufferedRoute | ServiceError {
  const action = actionOf(form);
  const found = action === undefined ? undefined : operations.get(action);
  const known = found && head.get('accept') === JSON_TYPE ? { ...found, encode: found.encodeJson } : found;
  const identify = unsigned?.get(action ?? '');
  // A forged signature must not give an unsigned operation the larger body limit of its service.
  if (known !== undefined && identify !== undefined && form.length > known.bodyLimit) return bodyTooLarge();
  if (known !== undefined && identify !== undefined)
    return { ...known, authenticator: { authenticate: async () => identify(parseForm(form, 'unsigned')) } };
  if (known !== undefined) return known;
  if (action === undefined) return missingAction();
  return new ServiceError('InvalidAction', `Could not find operation ${action} for version ${apiVersion}`);
}

/** Signs and sends requests. They all go to the console's own origin. */
import { AwsV4Signer } from 'aws4fetch';
import { ApiError, isSignInRefused, NoAnswerError, WrongRegionError } from './error.ts';
import { type Credentials, region as currentRegion, renewSession, session } from './session.ts';
import { parseXml } from './xml.ts';

export interface WireRequest {
  /** The service's name in request signatures. */
  readonly service: string;
  readonly method: string;
  /** The URL-encoded path, including the query string. */
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string | ArrayBuffer | undefined;
}

export interface CallOptions {
  /** Default: the Region that the user has chosen. */
  readonly region?: string | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Extra headers for the request. */
  readonly headers?: Readonly<Record<string, string>>;
  /** Credentials to use instead of the session's, during sign-in. `none` sends the request unsigned. */
  readonly credentials?: Credentials | 'none';
}

/**
 * Signs and sends a request. Rejects with ApiError if the server returns an error, and with NoAnswerError if
 * it returns nothing. If the session has expired, it waits for the user to sign in again, and then resends
 * the request.
 */
export async function send(request: WireRequest, options: CallOptions = {}): Promise<Response> {
  const fixed = { ...options, region: options.region ?? currentRegion.get() };
  if (options.credentials !== undefined) return sendAs(options.credentials, request, fixed);
  for (let current = session.get(); current !== undefined; current = await renewSession(current)) {
    try {
      return await sendAs(current.credentials, request, fixed);
    } catch (error) {
      if (!isSignInRefused(error)) throw error;
    }
  }
  throw new ApiError('SignedOut', 'The request was not carried out, because your sign-in has ended.', 401);
}

async function sendAs(
  credentials: Credentials | 'none',
  { service, method, path, headers, body }: WireRequest,
  { region, signal, headers: added }: CallOptions & { readonly region: string },
): Promise<Response> {
  const plain = {
    url: location.origin + path,
    method,
    headers: { ...headers, ...added },
    body: body ?? null,
  };
  const signed =
    credentials === 'none'
      ? plain
      : await new AwsV4Signer({
          ...plain,
          ...credentials,
          sessionToken: credentials.sessionToken ?? '',
          service,
          region,
          allHeaders: true,
        }).sign();
  const init = { ...plain, headers: signed.headers, signal: signal ?? null, cache: 'no-store' } as const;
  const response = await fetch(signed.url, init).catch(rethrowAsLost(signal));
  if (!response.ok) throw errorOf(response, await readText(response, signal));
  return response;
}

const rethrowAsLost =
  (signal: AbortSignal | undefined) =>
  (error: unknown): never => {
    signal?.throwIfAborted();
    throw new NoAnswerError(error);
  };

/** Reads the body of a response. Rejects with NoAnswerError if the connection breaks. */
export const readText = (response: Response, signal: AbortSignal | undefined): Promise<string> =>
  response.text().catch(rethrowAsLost(signal));

/** The statuses with which a proxy reports that it got no answer from the server. */
const GATEWAY_STATUSES = [502, 504];

/** Error codes by HTTP status, for responses to HEAD, which have no body. */
const codesByStatus: Readonly<Record<number, string>> = { 403: 'Forbidden', 404: 'NotFound' };

function errorOf(response: Response, body: string): Error {
  const { status } = response;
  if (GATEWAY_STATUSES.includes(status)) return new NoAnswerError();
  const { code, message = `The server answered with status ${status}.`, detail } = fieldsOf(body);
  const region = response.headers.get('x-amz-bucket-region');
  if (code === 'AuthorizationHeaderMalformed' && region !== null) return new WrongRegionError(region);
  return new ApiError(
    code ?? codesByStatus[status] ?? `HTTP ${status}`,
    detail ? `${message.replace(/\.$/, '')}: ${detail}` : message,
    status,
  );
}

/** Returns the fields of an error. S3 and KMS name the invalid part of a policy in `detail`. */
function fieldsOf(body: string): Partial<Record<'code' | 'message' | 'detail', string | undefined>> {
  if (body.startsWith('{')) {
    const fields = JSON.parse(body);
    return { code: fields.__type, message: fields.message ?? fields.Message, detail: fields.Detail };
  }
  if (!body.startsWith('<')) return {};
  const root = parseXml(body);
  const [code, message, detail] = ['Code', 'Message', 'Detail'].map(
    (name) => root.querySelector(name)?.textContent,
  );
  return { code, message, detail };
}

/** Cross-origin resource sharing (CORS) for buckets. */
import type { HttpHead } from '@lockholm/base/net/http-head';
import type { ServerNames } from '@lockholm/platform/api/bucket-host';
import type { CorsHandler, Reply } from '@lockholm/platform/api/protocol';
import { RestXmlError } from '@lockholm/platform/api/rest-xml/error';
import { requestIdHeaders } from '@lockholm/platform/api/rest-xml/error-reply';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { badRequest } from '../errors.ts';
import { type CorsRequest, corsHeaders, findRule } from '../model/buckets/cors.ts';
import { getBucket } from '../model/rows.ts';
import { isS3Path, parseRequestTarget, type RequestTarget } from '../operations/shared/request.ts';

const METHOD = 'access-control-request-method';
const HEADERS = 'access-control-request-headers';
const NOT_ALLOWED =
  "This CORS request is not allowed. This is usually because the evalution of Origin, request method / Access-Control-Request-Method or Access-Control-Request-Headers are not whitelisted by the resource's CORS spec.";

/** Answers preflight requests and supplies response headers according to the bucket's CORS configuration. */
export class BucketCors implements CorsHandler {
  readonly #rows: Rows;
  readonly #names: ServerNames;

  constructor(rows: Rows, names: ServerNames) {
    this.#rows = rows;
    this.#names = names;
  }

  /** S3 API reference, "OPTIONS object". It needs no signature, because browsers send none. */
  preflight(head: HttpHead, catchUp: () => Promise<void> | undefined): Promise<Reply> | undefined {
    const named = parseRequestTarget(head, this.#names);
    if (!isS3Path(head.path) || named.bucket === '') return undefined;
    return Promise.resolve(catchUp()).then(() => this.#preflight(head, named));
  }

  async headers(head: HttpHead): Promise<readonly string[]> {
    const { bucket } = parseRequestTarget(head, this.#names);
    const cors = bucket === '' ? undefined : (await getBucket(this.#rows, bucket))?.value.cors;
    const { origin, method } = corsRequest(head);
    const request = { origin, method, headers: [] };
    const rule = cors && findRule(cors, request);
    return rule === undefined ? [] : corsHeaders(rule, request);
  }

  async #preflight(head: HttpHead, named: RequestTarget): Promise<Reply> {
    const { origin, method, headers } = corsRequest(head);
    if (origin === '') throw badRequest('Insufficient information. Origin request header needed.');
    if (!['GET', 'PUT', 'HEAD', 'POST', 'DELETE', 'OPTIONS'].includes(method))
      throw badRequest(`Invalid Access-Control-Request-Method: ${method}`);
    const bucket = await getBucket(this.#rows, named.bucket);
    if (bucket === undefined) throw forbidden('Bucket not found', method, 'BUCKET');
    const { cors } = bucket.value;
    if (cors === undefined) throw forbidden('CORS is not enabled for this bucket.', method, 'BUCKET');
    const rule = findRule(cors, { origin, method, headers });
    if (rule === undefined)
      throw forbidden(NOT_ALLOWED, method, named.encodedKey === '' ? 'BUCKET' : 'OBJECT');
    return {
      status: 200,
      body: '',
      requestIdHeaders,
      headers: corsHeaders(rule, { origin, method, headers }),
    };
  }
}

const corsRequest = (head: HttpHead): CorsRequest => ({
  origin: head.get('origin') ?? '',
  method: head.get(METHOD) || head.method,
  headers: (head.get(HEADERS) ?? '')
    .split(',')
    .map((name) => name.trim().toLowerCase())
    .filter((name) => name !== ''),
});

const forbidden = (message: string, method: string, ResourceType: 'BUCKET' | 'OBJECT'): RestXmlError =>
  new RestXmlError(403, 'AccessForbidden', `CORSResponse: ${message}`, {
    elements: { Method: method, ResourceType },
  });

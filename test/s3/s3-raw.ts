/** S3 requests as they are on the wire, signed by aws4 with the credentials of a server. */
import assert from 'node:assert/strict';
import { Agent, request as httpRequest, type IncomingHttpHeaders } from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import aws4 from 'aws4';
import { standardLimits } from '../../src/platform/api/http/listener-limits.ts';
import { type Credentials, type Reachable, readCredentials } from '../system/clients/environment.ts';

export interface S3Reply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly bytes: Buffer;
  /** The body without the white space that a slow copy or completion sends after the XML declaration. */
  readonly text: string;
  /** The code of an error. */
  readonly code: string | undefined;
}
export interface S3Options {
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Buffer | string;
  readonly region?: string;
  readonly service?: string;
  readonly credentials?: Credentials;
  /** Headers that the signature leaves out. */
  readonly unsigned?: readonly string[];
  /** Runs once the server asks for the body, which is sent afterwards. */
  readonly beforeBody?: () => Promise<unknown>;
  /** Changes what was signed. */
  readonly alter?: (request: {
    path: string;
    headers: Record<string, string>;
    body: Buffer | string;
  }) => void;
}

/** The path of an object, as S3 wants it signed. */
export const pathTo = (bucket: string, key: string): string =>
  `/${bucket}/${encodeURIComponent(key)
    .replaceAll('%2F', '/')
    .replaceAll(/[!'()*]/g, (c) => `%${c.charCodeAt(0).toString(16).toUpperCase()}`)}`;

export type S3Call = (method: string, path: string, options?: S3Options) => Promise<S3Reply>;

/** Without a credentials file, each call needs `credentials`. `ca` is for HTTPS, in PEM. */
export type Callee = Pick<Reachable, 'endpoint'> & Partial<Reachable> & { readonly ca?: string | undefined };

/** `from`: the client's address, if it matters. */
export function s3Caller(server: Callee, from = '127.0.0.1'): S3Call {
  const { hostname, port, host, protocol } = new URL(server.endpoint);
  const pool = { keepAlive: true, maxSockets: 16, localAddress: from };
  const agent = protocol === 'https:' ? new HttpsAgent({ ...pool, ca: server.ca }) : new Agent(pool);
  return (method, path, options = {}) => {
    const body = options.body ?? '';
    const signed = aws4.sign(
      {
        service: options.service ?? 's3',
        region: options.region ?? 'us-east-1',
        method,
        host,
        path,
        headers: {
          ...(body.length > 0 && { 'Content-Length': String(Buffer.byteLength(body)) }),
          ...options.headers,
        },
        body: body as string,
        extraHeadersToIgnore: Object.fromEntries((options.unsigned ?? []).map((name) => [name, true])),
      },
      options.credentials ?? readCredentials(server.credentialsFile ?? ''),
    );
    const request = { path, headers: { ...(signed.headers as Record<string, string>) }, body };
    options.alter?.(request);
    return send(
      { protocol, hostname, port, agent, method, path: request.path, headers: request.headers },
      request.body,
      options.beforeBody,
    );
  };
}

/** A request that was signed elsewhere, or not at all. */
export const send = (
  options: object,
  body: Buffer | string,
  beforeBody?: S3Options['beforeBody'],
): Promise<S3Reply> =>
  new Promise((resolve, reject) => {
    const request = httpRequest(options, (response) => {
      const chunks: Buffer[] = [];
      response.on('data', (chunk: Buffer) => chunks.push(chunk));
      response.on('error', reject);
      response.on('end', () => {
        const bytes = Buffer.concat(chunks);
        const text = bytes.toString().replace(/^(<\?xml [^>]*>\n)(?: {15}\n)+/, '$1');
        const code = /<Code>(.*?)<\/Code>/.exec(text)?.[1];
        resolve({ status: response.statusCode ?? 0, headers: response.headers, bytes, text, code });
      });
    });
    request.on('error', reject);
    if (beforeBody === undefined) {
      request.end(body);
      return;
    }
    request.setHeader('Expect', '100-continue');
    request.flushHeaders();
    request.once('continue', () => beforeBody().then(() => request.end(body), reject));
  });

/** Resolves with the body of a refusal. */
export async function expectRefusal(
  s3: S3Call,
  [status, code]: readonly [number, string],
  method: string,
  path: string,
  options?: S3Options,
): Promise<string> {
  const began = performance.now();
  const reply = await s3(method, path, options);
  // A copy or completion that takes long has sent the status 200 before it fails.
  const isLate = reply.status === 200 && performance.now() - began >= standardLimits.earlyAnswerMs;
  assert.deepEqual([isLate ? status : reply.status, reply.code], [status, code], reply.text);
  return reply.text;
}

export async function expectPut(
  s3: S3Call,
  path: string,
  body: Buffer | string,
  headers: Readonly<Record<string, string>> = {},
): Promise<S3Reply> {
  const reply = await s3('PUT', path, { body, headers });
  assert.equal(reply.status, 200, `${path} ${reply.status} ${reply.text}`);
  return reply;
}

type Without<F> = F extends (s3: S3Call, ...request: infer Request) => infer Answer
  ? (...request: Request) => Answer
  : never;
export type Refused = Without<typeof expectRefusal>;
export type Put = Without<typeof expectPut>;

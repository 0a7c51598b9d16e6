/** Signed requests to KMS and S3, either sent directly or serialized as HTTP/1.1 for the load generator. */
import { type Agent, request as httpRequest, type IncomingMessage } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { Sha256 } from '@aws-crypto/sha256-js';
import { SignatureV4 } from '@smithy/signature-v4';

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

export interface Target {
  readonly port: number;
  readonly credentials: Credentials;
  /** If it is set, requests use TLS and trust this authority, in PEM. */
  readonly ca?: string;
  /** Reuses connections; by default each request has its own. */
  readonly agent?: Agent;
}

export interface Message {
  readonly service: 'kms' | 's3' | 'iam' | 'sts' | 'ec2' | 'lockholm' | 'cloudhsm' | 'kms-xks-proxy';
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array;
}

export type Input = Readonly<Record<string, unknown>>;

const HOST = '127.0.0.1';

export const kmsMessage = (operation: string, input: Input): Message => ({
  service: 'kms',
  method: 'POST',
  path: '/',
  headers: { 'content-type': 'application/x-amz-json-1.1', 'x-amz-target': `TrentService.${operation}` },
  body: JSON.stringify(input),
});

/**
 * Builds an S3 request with an unsigned payload, so that the server need not hash the body for the signature.
 */
export const s3Message = (method: string, path: string, headers: Message['headers'] = {}): Message => ({
  service: 's3',
  method,
  path,
  headers: { 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD', ...headers },
});

/** Returns the headers of the signed request. */
export const sign = async (
  { port, credentials }: Target,
  message: Message,
): Promise<Record<string, string>> => {
  const { service, method, path, body } = message;
  const signer = new SignatureV4({
    service,
    region: 'us-east-1',
    credentials,
    sha256: Sha256,
    uriEscapePath: service !== 's3',
  });
  const [pathname = '', query] = path.split('?');
  const { headers } = await signer.sign({
    method,
    protocol: 'http:',
    hostname: HOST,
    port,
    path: pathname,
    query: Object.fromEntries(new URLSearchParams(query)),
    headers: { host: `${HOST}:${port}`, ...message.headers },
    body,
  });
  return headers;
};

/** Signs and serializes the request line and the headers. `framing` is added after signing. */
export const wireHead = async (
  target: Target,
  message: Message,
  framing: Message['headers'],
): Promise<Buffer> => {
  const fields = { ...(await sign(target, message)), 'user-agent': 'lockholm-bench', ...framing };
  const lines = Object.entries(fields).map(([name, value]) => `${name}: ${value}\r\n`);
  return Buffer.from(`${message.method} ${message.path} HTTP/1.1\r\n${lines.join('')}\r\n`);
};

/**
 * Signs and serializes a request. Its Content-Length includes `bodyBytes` more bytes, which the caller must
 * send.
 */
export const wireRequest = async (target: Target, message: Message, bodyBytes = 0): Promise<Buffer> => {
  const body = Buffer.from(message.body ?? '');
  const head = await wireHead(target, message, { 'content-length': String(body.length + bodyBytes) });
  return Buffer.concat([head, body]);
};

/** Returns a signed KMS call as HTTP/1.1 bytes. */
export const kmsRequest = (target: Target, operation: string, input: Input): Promise<Buffer> =>
  wireRequest(target, kmsMessage(operation, input));

/** Sends an unmeasured request whose body is `times` copies of `piece`. Rejects unless the status is 200. */
export const send = async (
  target: Target,
  message: Message,
  piece: Buffer = Buffer.from(message.body ?? ''),
  times = 1,
): Promise<IncomingMessage> => {
  const headers = { ...(await sign(target, message)), 'content-length': piece.length * times };
  const { method, path } = message;
  const { port, ca, agent = false } = target;
  const options = { host: HOST, port, method, path, headers, agent };
  const request = ca === undefined ? httpRequest(options) : httpsRequest({ ...options, ca });
  const answered = new Promise<IncomingMessage>((resolve, reject) => {
    request.on('response', resolve).on('error', reject);
  });
  for (let sent = 0; sent < times; sent += 1) {
    if (!request.write(piece)) await Promise.race([drained(request), answered]);
  }
  request.end();
  const answer = await answered;
  if (answer.statusCode === 200) return answer;
  throw new Error(`${method} ${path} answered ${answer.statusCode}: ${(await textOf(answer)).slice(0, 300)}`);
};

const drained = (request: ReturnType<typeof httpRequest>) =>
  new Promise<void>((resolve) => {
    request.once('drain', resolve);
  });

export const textOf = async (answer: IncomingMessage): Promise<string> => (await answer.toArray()).join('');

/** Makes an unmeasured KMS call and returns its parsed output. */
export const call = async (target: Target, operation: string, input: Input): Promise<Input> => {
  const text = await textOf(await send(target, kmsMessage(operation, input)));
  return text === '' ? {} : JSON.parse(text);
};

/** Returns a field of a response as a string, or throws if it has another type. */
export const textIn = (value: unknown): string => {
  if (typeof value === 'string') return value;
  throw new Error(`expected a text in the answer, not ${JSON.stringify(value)}`);
};

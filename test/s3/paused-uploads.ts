/** Uploads of every kind that send a part of their body and then pause, and their cost in memory. */
import { createHmac } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { type ClientRequest, request as httpRequest } from 'node:http';
import { request as httpsRequest } from 'node:https';
import aws4 from 'aws4';
import { assertDefined } from '../../src/base/ids.ts';
import { waitFor } from '../support/polling.ts';
import { partsOf } from '../system/chaos/processes.ts';
import { type Credentials, readCredentials } from '../system/clients/environment.ts';
import { type Callee, type S3Reply, s3Caller, send } from './s3-raw.ts';

const KIB = 1024;
const MIB = 1024 * KIB;
/** The size that a large upload announces. */
const LARGE = 8 * MIB;
/** This is just below the size from which a worker thread encrypts a body. */
const MEDIUM = MIB - KIB;
const BOUNDARY = 'paused';

type Server = Callee & { readonly credentialsFile: string; readonly pid: number };

/** The start of an upload: its request, and the framing that precedes the content. */
interface Opening {
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly framing?: string;
}

/** Returns the start of an upload of each kind into the bucket. */
export async function uploadKinds(server: Server, bucket: string) {
  const credentials = readCredentials(server.credentialsFile);
  const scope = { service: 's3', region: 'us-east-1', host: new URL(server.endpoint).host, method: 'PUT' };
  const path = `/${bucket}/paused`;
  const signed = (query: string, headers: Readonly<Record<string, string>> = {}): Opening => {
    const all = { 'X-Amz-Content-Sha256': 'UNSIGNED-PAYLOAD', 'Content-Length': String(LARGE), ...headers };
    const request = aws4.sign({ ...scope, path: path + query, headers: all }, credentials);
    return { method: 'PUT', path: path + query, headers: request.headers as Opening['headers'] };
  };
  const { text } = await s3Caller(server)('POST', `${path}?uploads`);
  const uploadId = assertDefined(/<UploadId>(.*?)</.exec(text)?.[1], 'upload id');
  const url = aws4.sign({ ...scope, path, signQuery: true }, credentials).path ?? '';
  const chunkedHeaders = {
    'X-Amz-Content-Sha256': 'STREAMING-UNSIGNED-PAYLOAD-TRAILER',
    'X-Amz-Decoded-Content-Length': String(LARGE),
    'X-Amz-Trailer': 'x-amz-checksum-crc32',
    'Content-Length': String(LARGE + KIB),
  };
  return {
    presigned: { method: 'PUT', path: url, headers: { 'Content-Length': String(LARGE) } },
    medium: signed('', { 'Content-Length': String(MEDIUM) }),
    part: signed(`?partNumber=1&uploadId=${encodeURIComponent(uploadId)}`),
    chunked: { ...signed('', chunkedHeaders), framing: `${LARGE.toString(16)}\r\n` },
    twoLayers: signed('', { 'X-Amz-Server-Side-Encryption': 'aws:kms:dsse' }),
    form: formOpening(bucket, credentials),
  } satisfies Record<string, Opening>;
}

function formOpening(bucket: string, { accessKeyId, secretAccessKey }: Credentials): Opening {
  const hmac = (key: string | Buffer, text: string) => createHmac('sha256', key).update(text).digest();
  const time = new Date().toISOString().replaceAll(/[-:]|\.\d+/g, '');
  const scope = [time.slice(0, 8), 'us-east-1', 's3', 'aws4_request'];
  const fields = {
    key: 'paused',
    'x-amz-algorithm': 'AWS4-HMAC-SHA256',
    'x-amz-credential': [accessKeyId, ...scope].join('/'),
    'x-amz-date': time,
  };
  const conditions = Object.entries({ ...fields, bucket }).map(([name, value]) => ({ [name]: value }));
  const policy = btoa(JSON.stringify({ expiration: new Date(Date.now() + 3_600_000), conditions }));
  const signature = hmac(scope.reduce(hmac, Buffer.from(`AWS4${secretAccessKey}`)), policy).toString('hex');
  const head = (name: string) => `--${BOUNDARY}\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n`;
  const parts = Object.entries({ ...fields, policy, 'x-amz-signature': signature }).map(
    ([name, value]) => `${head(name)}${value}\r\n`,
  );
  return {
    method: 'POST',
    path: `/${bucket}`,
    headers: { 'Content-Type': `multipart/form-data; boundary=${BOUNDARY}`, 'Content-Length': String(LARGE) },
    framing: parts.join('') + head('file'),
  };
}

/** Uploads a whole file by a form, under the key `paused`. */
export function postForm(server: Server, bucket: string, file: Buffer): Promise<S3Reply> {
  const { framing = '', ...request } = formOpening(bucket, readCredentials(server.credentialsFile));
  const body = Buffer.concat([Buffer.from(framing), file, Buffer.from(`\r\n--${BOUNDARY}--\r\n`)]);
  const headers = { ...request.headers, 'Content-Length': String(body.length) };
  const { hostname, port } = new URL(server.endpoint);
  return send({ ...request, hostname, port, headers }, body);
}

/** Open uploads, which stay incomplete until they are disposed of. */
export class PausedUploads implements Disposable {
  readonly #server: Server;
  readonly #process: string;
  readonly #uploads: { readonly opening: Opening; readonly request: ClientRequest }[] = [];
  /** The status of each upload that the server has answered, or the code of its error. */
  readonly ended: unknown[] = [];

  constructor(server: Server) {
    this.#server = server;
    this.#process = `/proc/${partsOf(server.pid).get('api-process')}`;
  }

  /** Starts an upload, but sends none of its content yet. */
  async connect(opening: Opening): Promise<void> {
    const { endpoint, ca } = this.#server;
    const { method, path, headers } = opening;
    const open = ca === undefined ? httpRequest : httpsRequest;
    const request = open(endpoint, { method, path, headers, ca, agent: false });
    request.on('response', ({ statusCode }) => this.ended.push(statusCode));
    request.on('error', ({ code }: NodeJS.ErrnoException) => this.ended.push(code));
    this.#uploads.push({ opening, request });
    await new Promise((done) => request.write(opening.framing ?? '', done));
  }

  /**
   * Sends up to `bytes` of content on all connections at once, and waits until the server has read them.
   * Returns by how many MiB the peak memory of the API process exceeds its memory before.
   */
  async send(bytes: number): Promise<number> {
    // This resets the peak to the current value (proc(5), "clear_refs").
    writeFileSync(`${this.#process}/clear_refs`, '5');
    const before = this.#read('status', 'VmRSS');
    let expected = this.#read('io', 'rchar');
    const content = Buffer.alloc(bytes, 1);
    for (const { opening, request } of this.#uploads) {
      const piece = content.subarray(0, Number(opening.headers['Content-Length']) - KIB);
      expected += piece.length;
      request.write(piece);
    }
    // On a slow machine, the first uploads would reach the server's idle timeout before it has read the last.
    const keepAlive = setInterval(() => {
      for (const { request } of this.#uploads) request.write(content.subarray(0, 1));
    }, 10_000);
    try {
      await waitFor(
        'the server to read the uploads',
        () => this.#read('io', 'rchar') >= expected || this.ended.length > 0,
      );
    } finally {
      clearInterval(keepAlive);
    }
    return (this.#read('status', 'VmHWM') - before) / KIB;
  }

  #read(file: string, field: string): number {
    const lines = readFileSync(`${this.#process}/${file}`, 'utf8').split('\n');
    return Number.parseInt(lines.find((line) => line.startsWith(field))?.slice(field.length + 1) ?? '', 10);
  }

  [Symbol.dispose](): void {
    for (const { request } of this.#uploads) request.destroy();
  }
}

/**
 * Sends signed requests to an external S3 store. That store may fail, stall or be hostile, and must not be
 * able to block a call for ever or exhaust the server's memory.
 *
 * An attempt therefore fails if the store makes too little progress, and every buffered reply has a size
 * limit. Network errors and transient statuses are retried with backoff, within `RetryLimits`. Any other
 * refusal becomes a BucketError at once, with advice for the operator.
 */

import { createHash } from 'node:crypto';
import type { Agent, ClientRequest, IncomingMessage } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import aws4 from 'aws4';
import { authoritiesFile, TrustMaterial } from '../../../base/files/trust/material.ts';
import { asConnectionError } from '../../../base/net/connection-error.ts';
import { createAgent, startRequest } from '../../../base/net/outgoing.ts';
import { Backoff } from '../../../base/processes/backoff.ts';
import { release } from '../../../base/release-buffer.ts';
import { printable } from '../../../base/text/printable.ts';
import type { AwsCredentials } from './aws-files.ts';
import { BucketError } from './errors.ts';
import { type BucketProfile, loadProfile } from './profile.ts';
import { parseXmlError, type S3Query, s3Path } from './s3-wire.ts';
import { type BucketSettings, isStoreRegion, parseBucketUrl } from './settings.ts';

interface BucketAccess {
  readonly credentials: AwsCredentials;
  readonly region: string;
  readonly ca: string | undefined;
}

export interface RetryLimits {
  /** An attempt fails if the store makes no progress for this long. */
  readonly stallMs: number;
  /** The number of attempts in a row that may fail. */
  readonly attempts: number;
  /** No further attempt starts once this much time has passed since the first failure. */
  readonly giveUpMs: number;
}

export const defaultLimits: RetryLimits = { stallMs: 10_000, attempts: 8, giveUpMs: 25_000 };

/**
 * The minimum that counts as progress, so that a store cannot keep a request open by sending single bytes.
 */
const PROGRESS_BYTES = 64 * 1024;
const MAX_ERROR_BYTES = 64 * 1024;
/** Credentials are read again after this time, so that they can be replaced without a restart. */
const ACCESS_MS = 10_000;
/** The Region to try first. Most stores either accept it or report their own Region in the error. */
const FIRST_REGION = 'us-east-1';
const TRANSIENT_STATUS = [408, 429, 500, 502, 503, 504];
const TRANSIENT_CODES = [
  'RequestTimeout',
  'ConditionalRequestConflict',
  'OperationAborted',
  'IncompleteBody',
];

/** A request body and its SHA-256, which is signed so that the store rejects changed bytes. */
export class Payload {
  readonly chunks: Uint8Array[] = [];
  size = 0;
  readonly #hash = createHash('sha256');

  add(chunk: Uint8Array): this {
    this.chunks.push(chunk);
    this.size += chunk.length;
    this.#hash.update(chunk);
    return this;
  }

  get sha256(): string {
    return this.#hash.copy().digest('hex');
  }

  /** The body's MD5 in base64. It is computed on each access. */
  get md5(): string {
    return this.chunks.reduce((hash, chunk) => hash.update(chunk), createHash('md5')).digest('base64');
  }
}

export interface BucketRequest {
  readonly method: 'GET' | 'HEAD' | 'PUT' | 'POST' | 'DELETE';
  /** The object key, relative to the prefix. It is absent for a request to the bucket itself. */
  readonly key?: string;
  readonly query?: S3Query;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Payload;
  /** The error statuses (300 and above) that the caller handles itself. */
  readonly accept?: readonly number[];
  readonly signal?: AbortSignal | undefined;
}

/** Signs, sends and retries the HTTP requests for one bucket, over a pool of keep-alive connections. */
export class Transport {
  /**
   * Whether each PUT has a Content-MD5 header. A bucket with default retention requires a checksum (S3 API
   * reference, "PutObject"), and MD5 is the only one that every store accepts, including for parts. MD5 costs
   * CPU time, so it is sent only after a PUT has failed with status 400. The signed SHA-256 protects the body
   * in either case.
   */
  #sendsMd5 = false;
  /**
   * Whether a response has contained a version id. If so, the bucket keeps deleted objects as old versions.
   */
  hasSeenVersion = false;
  readonly url: string;
  readonly prefix: string;
  readonly #bucket: string;
  readonly #settings: BucketSettings;
  readonly #limits: RetryLimits;
  readonly #progress: (() => void) | undefined;
  readonly #endpoint: URL;
  readonly #agent: Agent;
  readonly #closed = new AbortController();
  #profile: { readonly until: number; readonly value: Promise<BucketProfile> } | undefined;
  /** The Region that the store last reported when it rejected a request for another Region. */
  #namedRegion: string | undefined;
  #ca: TrustMaterial<string> | undefined;

  constructor(settings: BucketSettings, limits: RetryLimits, progress?: () => void) {
    this.#progress = progress;
    ({ bucket: this.#bucket, prefix: this.prefix, url: this.url } = parseBucketUrl(settings.url));
    this.#settings = settings;
    this.#limits = limits;
    this.#endpoint = new URL(settings.endpoint);
    // The bucket receives only ciphertext, so it is safe to trust all of the system's CAs.
    const route = { proxies: settings.proxies, trust: 'system' } as const;
    this.#agent = createAgent(this.#endpoint, route, { keepAlive: true });
  }

  /** Returns the URL of an object, for messages. */
  nameOf(key?: string): string {
    return key === undefined ? this.url : `${this.url}/${printable(key)}`;
  }

  /**
   * Sends a request with retries, and returns the result of `read`. An error in `read` also causes a retry.
   */
  async call<T>(request: BucketRequest, read: (reply: IncomingMessage) => T | Promise<T>): Promise<T> {
    const retry = this.retrier(request);
    for (;;) {
      let reply: IncomingMessage | undefined;
      try {
        reply = await this.send(request);
        const result = await read(reply);
        // Reading to the end frees the connection for the next request.
        if (!reply.destroyed) await this.buffer(reply, MAX_ERROR_BYTES);
        return result;
      } catch (error) {
        reply?.destroy();
        await retry(error);
      }
    }
  }

  /**
   * Returns a function to call after each failed attempt. The function waits for the backoff, or rejects if
   * the retry limits are reached. A BucketError is never retried.
   */
  retrier({ method, key, signal }: BucketRequest): (error: unknown) => Promise<void> {
    const backoff = new Backoff({ firstMs: 50, capMs: 2_000, stableMs: Infinity });
    let failures = 0;
    let deadline = Infinity;
    return async (error) => {
      signal?.throwIfAborted();
      if (error instanceof BucketError) throw error;
      deadline = Math.min(deadline, performance.now() + this.#limits.giveUpMs);
      if (
        ++failures >= this.#limits.attempts ||
        performance.now() > deadline ||
        this.#closed.signal.aborted
      ) {
        const message = `${method} ${this.nameOf(key)} at ${this.#endpoint.origin} failed: ${reasonOf(error)}`;
        throw new BucketError('unavailable', message, error);
      }
      await sleep(backoff.next(0));
    };
  }

  /**
   * Makes one attempt. If the store reports another Region, the request is repeated once for that Region. The
   * caller MUST read or destroy the response.
   */
  async send(
    request: BucketRequest,
    followsRegion = this.#settings.region === null,
  ): Promise<IncomingMessage> {
    const lacksMd5 = request.method === 'PUT' && !this.#sendsMd5;
    const access = await this.#loadAccess();
    const reply = await this.#exchange(request, access);
    const status = reply.statusCode ?? 0;
    this.hasSeenVersion ||= (reply.headers['x-amz-version-id'] ?? 'null') !== 'null';
    if (status < 300 || (status !== 404 && request.accept?.includes(status))) return reply;
    const { code, message, region } = await this.#readError(reply);
    if (status === 400 && followsRegion) {
      const named =
        region ?? (request.method === 'HEAD' ? await this.#askRegion(request, access) : undefined);
      if (named !== undefined && named !== access.region) {
        this.#namedRegion = named;
        return this.send(request, false);
      }
    }
    if (request.accept?.includes(status) && code !== 'NoSuchBucket') return reply;
    const answer = printable(`${status} ${code} ${message}`.trim().slice(0, 300));
    if (TRANSIENT_STATUS.includes(status) || TRANSIENT_CODES.includes(code)) throw new Error(answer);
    if (status === 400 && lacksMd5) {
      this.#sendsMd5 = true;
      return this.send(request, followsRegion);
    }
    throw new BucketError(
      'refused',
      `${this.#endpoint.origin} refused ${request.method} ${this.nameOf(request.key)} (${answer}). ${adviceFor(status, code)}`.trim(),
    );
  }

  /**
   * Yields a response body. Only time spent waiting for the store counts as a stall, so the caller may be
   * slow.
   */
  async *chunks(reply: IncomingMessage): AsyncGenerator<Buffer> {
    const iterator: AsyncIterator<Buffer> = reply[Symbol.asyncIterator]();
    let waited = 0;
    let received = 0;
    try {
      for (;;) {
        const began = performance.now();
        const timer = setTimeout(() => reply.destroy(stalled()), Math.max(1, this.#limits.stallMs - waited));
        const next = await iterator.next().finally(() => clearTimeout(timer));
        if (next.done) return;
        waited += performance.now() - began;
        received += next.value.length;
        if (received >= PROGRESS_BYTES) {
          [waited, received] = [0, 0];
          this.#progress?.();
        }
        if (waited > this.#limits.stallMs) throw stalled();
        yield next.value;
      }
    } finally {
      reply.destroy();
    }
  }

  /** Returns a reply's body. Rejects if it is longer than `maxBytes`. */
  async buffer(reply: IncomingMessage, maxBytes: number): Promise<Buffer> {
    const chunks: Buffer[] = [];
    let size = 0;
    for await (const chunk of this.chunks(reply)) {
      size += chunk.length;
      if (size > maxBytes) throw new Error('the reply is too large');
      chunks.push(chunk);
    }
    return Buffer.concat(chunks);
  }

  close(): void {
    this.#closed.abort();
    this.#agent.destroy();
    this.#ca?.close();
  }

  /** Reads an error response. The correct Region may be in a header or in the XML document. */
  async #readError(reply: IncomingMessage) {
    const {
      code = '',
      message = '',
      region,
    } = parseXmlError(await this.buffer(reply, MAX_ERROR_BYTES)) ?? {};
    return { code, message, region: [reply.headers['x-amz-bucket-region'], region].find(isStoreRegion) };
  }

  /**
   * Finds the bucket's Region by provoking an error with a listing, because a failed HEAD has no error
   * document.
   */
  async #askRegion({ signal }: BucketRequest, access: BucketAccess): Promise<string | undefined> {
    const query = { 'list-type': '2', prefix: this.prefix, 'max-keys': '1' };
    return (await this.#readError(await this.#exchange({ method: 'GET', query, signal }, access))).region;
  }

  async #loadAccess(): Promise<BucketAccess> {
    const { ca, url } = this.#settings;
    if (this.#profile === undefined || this.#profile.until < performance.now())
      this.#profile = { until: performance.now() + ACCESS_MS, value: loadProfile(this.#settings) };
    if (ca !== null && !this.#closed.signal.aborted)
      this.#ca ??= new TrustMaterial(authoritiesFile(`The CA for ${url} in`, ca));
    const profile = await this.#profile.value;
    if (this.#ca && this.#ca.validity === undefined)
      throw new BucketError('refused', `${this.#ca.rejection}.`);
    const region = this.#settings.region ?? this.#namedRegion ?? profile.region ?? FIRST_REGION;
    return { credentials: profile.credentials, region, ca: this.#ca?.current };
  }

  #exchange(request: BucketRequest, { credentials, region, ca }: BucketAccess): Promise<IncomingMessage> {
    this.#closed.signal.throwIfAborted();
    const { method, key, query, body = new Payload(), signal } = request;
    signal?.throwIfAborted();
    const { path, headers } = aws4.sign(
      {
        service: 's3',
        region,
        method,
        host: this.#endpoint.host,
        path: s3Path(this.#bucket, key === undefined ? undefined : this.prefix + key, query),
        headers: {
          ...request.headers,
          ...((method === 'PUT' || method === 'POST') && { 'Content-Length': body.size }),
          ...(method === 'PUT' && this.#sendsMd5 && { 'Content-MD5': body.md5 }),
          'X-Amz-Content-Sha256': body.sha256,
        },
      },
      credentials,
    );
    const { stallMs } = this.#limits;
    return new Promise((resolve, reject) => {
      const options = { method, path, headers, ca, signal, timeout: stallMs };
      const call = startRequest(this.#endpoint, this.#agent, options);
      const stop = () => call.destroy(stalled());
      // Allow one stall period for each 64 KiB of the body, plus two periods for the connection and the
      // reply.
      const deadline = setTimeout(stop, stallMs * (2 + body.size / PROGRESS_BYTES));
      call.on('timeout', stop).on('error', reject);
      call.on('close', () => {
        clearTimeout(deadline);
        reject(new Error('the connection closed'));
      });
      call.on('response', (reply) => {
        clearTimeout(deadline);
        call.off('timeout', stop);
        // Close the connection if the request is unfinished. A store that answers before it has the body may
        // never read the rest.
        reply.on('close', () => call.writableFinished || call.destroy());
        releaseParsedChunks(reply);
        resolve(reply);
      });
      if (this.#progress !== undefined && body.size > PROGRESS_BYTES)
        return void writeInSteps(call, body, this.#progress);
      for (const chunk of body.chunks) call.write(chunk);
      call.end();
    });
  }
}

/**
 * Writes the body one chunk at a time and reports progress. Chunks written together would all complete at
 * once.
 */
async function writeInSteps(call: ClientRequest, body: Payload, progress: () => void): Promise<void> {
  for (const chunk of body.chunks) {
    if (await new Promise((resolve) => call.write(chunk, resolve))) return;
    if (chunk.length >= PROGRESS_BYTES) progress();
  }
  call.end();
}

/**
 * Frees each chunk from the socket after Node's HTTP parser has copied the body out of it. Otherwise a
 * download leaves up to 64 MiB of such chunks to the garbage collector.
 *
 * The listener must run after the parser's. So it is removed before the connection is used for the next
 * request, whose parser adds a new listener.
 */
function releaseParsedChunks(reply: IncomingMessage): void {
  const { socket } = reply;
  socket.on('data', release);
  reply.prependOnceListener('end', () => socket.off('data', release));
}

const stalled = (): Error => new Error('the store stalled');

/** Describes a failed attempt. */
function reasonOf(error: unknown): string {
  const { code, message } = asConnectionError(error);
  return code === 'EUNTRUSTED'
    ? 'its certificate is not from a trusted authority; add its CA to the system trust store, or name it with --objects-ca or --backup-ca'
    : printable(message);
}

function adviceFor(status: number, code: string): string {
  if (status === 400 && code === '')
    return 'Check that the endpoint is an S3 store, and whether it needs https://.';
  if (status === 407) return 'Check the user name and password in the URL of the proxy.';
  if (code === 'NoSuchBucket') return 'Create the bucket first.';
  if (code === 'RequestTimeTooSkewed') return 'Check the clocks of both machines.';
  if (status === 401 || status === 403) return 'Check the credentials and their permissions.';
  return status < 400 || code === 'AuthorizationHeaderMalformed'
    ? 'Check the endpoint and the Region, which you can set as `region` in the credentials file.'
    : '';
}

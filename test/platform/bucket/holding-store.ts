/** A stand-in for a distant S3 store. It holds its answers, so that tests count requests and not time. */
import { EventEmitter, once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { NO_PROXIES } from '../../../src/base/net/proxy.ts';
import type { BucketSettings } from '../../../src/platform/bucket/settings.ts';
import { isChecksumProbe } from '../../support/faulty-proxy.ts';

Object.assign(process.env, { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' });

export const errorDocument = (code: string): string => `<Error><Code>${code}</Code></Error>`;

export interface HeldRequest {
  /** The first byte that a GET asks for. */
  readonly start: number;
  /** The number of bytes that a PUT has sent, or that a GET asks for. */
  readonly size: number;
  readonly reply: ServerResponse;
  /** Answers correctly. With `limit`, a GET stalls after that many bytes. */
  answer(limit?: number): void;
}

export class HoldingStore {
  readonly objects = new Map<string, Buffer>();
  /** All requests since `hold`. */
  readonly requests: HeldRequest[] = [];
  readonly #open = new Set<ServerResponse>();
  readonly #changes = new EventEmitter();
  readonly #server = createServer((request, reply) => void this.#receive(request, reply));
  #isHolding = false;

  async start(): Promise<BucketSettings> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    const endpoint = `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
    return {
      url: 's3://bucket/p',
      endpoint,
      proxies: NO_PROXIES,
      ca: null,
      credentials: null,
    };
  }

  stop(): void {
    this.#server.close().closeAllConnections();
  }

  hold(): void {
    this.#isHolding = true;
    this.requests.length = 0;
  }

  /** Answers the held requests, and all later ones at once. */
  release(): void {
    this.#isHolding = false;
    for (const { reply, answer } of this.requests) if (!reply.headersSent && !reply.destroyed) answer();
  }

  /** Waits until `count` requests have arrived, and returns them in the order of their offsets. */
  async received(count: number): Promise<HeldRequest[]> {
    while (this.requests.length < count) await this.#nextChange();
    return this.requests.toSorted((a, b) => a.start - b.start);
  }

  /** Waits until each request has been answered in full, or has lost its connection. */
  async idle(): Promise<void> {
    while (this.#open.size > 0) await this.#nextChange();
  }

  /** The timeout only ends a test that has failed. */
  #nextChange(): Promise<unknown> {
    return once(this.#changes, 'change', { signal: AbortSignal.timeout(120_000) });
  }

  async #receive(request: IncomingMessage, reply: ServerResponse): Promise<void> {
    if (isChecksumProbe(request)) return void reply.writeHead(403).end(errorDocument('AccessDenied'));
    const { method, url = '', headers } = request;
    this.#open.add(reply);
    reply.on('close', () => {
      this.#open.delete(reply);
      this.#changes.emit('change');
    });
    const body = await buffer(request);
    const [start = 0, last = 0] = (headers.range?.match(/\d+/g) ?? []).map(Number);
    const answer = (limit?: number): void => {
      if (method === 'PUT') this.objects.set(url, body);
      const object = this.objects.get(url);
      reply.setHeader('x-amz-request-id', '1');
      if (object === undefined) return void reply.writeHead(404).end(errorDocument('NoSuchKey'));
      if (method === 'PUT') return void reply.writeHead(200, { ETag: 'a' }).end();
      const bytes = object.subarray(start, last + 1);
      const range = `bytes ${start}-${start + bytes.length - 1}/${object.length}`;
      reply.writeHead(206, { ETag: 'a', 'Content-Length': bytes.length, 'Content-Range': range });
      if (limit === undefined) reply.end(bytes);
      else reply.write(bytes.subarray(0, limit));
    };
    this.requests.push({ start, size: method === 'PUT' ? body.length : last + 1 - start, reply, answer });
    if (!this.#isHolding) answer();
    this.#changes.emit('change');
  }
}

/**
 * The worker thread that hashes and encrypts large upload bodies for body-threads.ts. It reads plaintext from
 * shared memory, and either writes the ciphertext to a file or returns it to the main thread.
 */
import { parentPort } from 'node:worker_threads';
import { assertDefined } from '@lockholm/base/ids';
import { SEALED_CHUNK_SIZE } from '../envelope/layout.ts';
import type { Sink } from '../envelope/sealed-bytes.ts';
import type { BodyReply, BodyRequest, NewBody } from './body-threads.ts';
import { type BodyWriter, createBodyWriter } from './body-writer.ts';
import { LargeFileSink } from './large-file-sink.ts';

/** The state of one body that this thread is writing. */
interface Body {
  readonly memory: Buffer;
  readonly writer: BodyWriter;
  /** For a body without a path, the encrypted bytes that go into the next reply. */
  readonly reply: ReplySink;
  /**
   * The body's latest step. Each step waits for it, so after a failure every later request except `abort`
   * fails too.
   */
  last: Promise<unknown>;
}

const port = assertDefined(parentPort ?? undefined, 'parentPort');
const bodies = new Map<number, Body>();

port.on('message', ([call, request]: readonly [number, BodyRequest]) => {
  perform(request).then(
    (values) =>
      port.postMessage(
        { call, ...values } satisfies BodyReply,
        values.sealed?.map(({ buffer }) => buffer) ?? [],
      ),
    ({ message, code }: NodeJS.ErrnoException) =>
      port.postMessage({ call, failure: { message, code } } satisfies BodyReply),
  );
});

async function perform(request: BodyRequest): Promise<Omit<BodyReply, 'call'>> {
  if (request.create !== undefined) bodies.set(request.id, createBody(request.create));
  // The sink on the other thread can fail after this thread has finished the body.
  if (request.do === 'abort' && !bodies.has(request.id)) return {};
  const body = assertDefined(bodies.get(request.id), 'body');
  if (request.do === 'abort') return abort(request.id, body);
  const step = body.last.then(() => performNext(request, body));
  body.last = step;
  return step;
}

function createBody({ options, path, memory }: NewBody): Body {
  const reply = new ReplySink();
  const writer = createBodyWriter(options, path === undefined ? reply : new LargeFileSink(path));
  return { memory: Buffer.from(memory), writer, reply, last: Promise.resolve() };
}

async function performNext(
  request: Exclude<BodyRequest, { do: 'abort' }>,
  body: Body,
): Promise<Omit<BodyReply, 'call'>> {
  const { writer, reply } = body;
  switch (request.do) {
    case 'write':
    case 'digests':
      await writer.write(body.memory.subarray(request.start, request.start + request.size));
      return {
        sealed: reply.take(),
        ...(request.do === 'digests' && { digests: await writer.digests() }),
      };
    case 'finish':
      await writer.finish(request.sealedManifest);
      bodies.delete(request.id);
      return { sealed: reply.take(), gmac: writer.gmac() };
  }
}

async function abort(id: number, { last, writer }: Body): Promise<Omit<BodyReply, 'call'>> {
  bodies.delete(id);
  await last.catch(() => undefined);
  await writer.abort();
  return {};
}

/** The size of a reply's buffer, which fits the ciphertext of one slot of shared memory. */
const REPLY_BYTES = 8 * SEALED_CHUNK_SIZE;

/** Collects encrypted bytes in buffers that can be transferred to the main thread. */
class ReplySink implements Sink {
  readonly isBuffered = true;
  /** The first `size` bytes of each buffer are filled. */
  readonly #buffers: { readonly bytes: Buffer<ArrayBuffer>; size: number }[] = [];

  async write(...parts: Uint8Array[]): Promise<void> {
    for (const part of parts) {
      let last = this.#buffers.at(-1);
      if (last === undefined || last.size + part.length > last.bytes.length) {
        last = { bytes: Buffer.allocUnsafeSlow(Math.max(REPLY_BYTES, part.length)), size: 0 };
        this.#buffers.push(last);
      }
      last.bytes.set(part, last.size);
      last.size += part.length;
    }
  }

  /** Returns the bytes that were written since the last call. */
  take(): Uint8Array<ArrayBuffer>[] {
    return this.#buffers.splice(0).map(({ bytes, size }) => bytes.subarray(0, size));
  }

  // The main thread finishes or aborts the sink that stores the bytes.
  readonly finish = async () => undefined;
  readonly abort = async () => undefined;
}

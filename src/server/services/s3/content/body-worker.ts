/**
 * The worker thread that hashes and encrypts large upload bodies for body-threads.ts. It reads plaintext from
 * shared memory, and either writes the ciphertext to a file or returns it to the main thread.
 */
import { parentPort } from 'node:worker_threads';
import { assertDefined } from '../../../../base/ids.ts';
import type { Sink } from '../envelope/sealed-bytes.ts';
import type { BodyReply, BodyRequest, NewBody } from './body-threads.ts';
import { type BodyWriter, createBodyWriter } from './body-writer.ts';
import { FileSink } from './file-bytes.ts';

/** The state of one body that this thread is writing. */
interface Body {
  readonly memory: Buffer;
  readonly writer: BodyWriter;
  /** For a body without a path, the encrypted bytes that go into the next reply. */
  readonly sealed: ArrayBuffer[];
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
    (values) => port.postMessage({ call, ...values } satisfies BodyReply, values.sealed ?? []),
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
  const sealed: ArrayBuffer[] = [];
  const writer = createBodyWriter(options, path === undefined ? collectInto(sealed) : new FileSink(path));
  return { memory: Buffer.from(memory), writer, sealed, last: Promise.resolve() };
}

async function performNext(
  request: Exclude<BodyRequest, { do: 'abort' }>,
  body: Body,
): Promise<Omit<BodyReply, 'call'>> {
  const { writer, sealed } = body;
  switch (request.do) {
    case 'write':
    case 'digests':
      await writer.write(body.memory.subarray(request.start, request.start + request.size));
      return {
        sealed: sealed.splice(0),
        ...(request.do === 'digests' && { digests: await writer.digests() }),
      };
    case 'finish':
      await writer.finish(request.sealedManifest);
      bodies.delete(request.id);
      return { sealed: sealed.splice(0), gmac: writer.gmac() };
  }
}

async function abort(id: number, { last, writer }: Body): Promise<Omit<BodyReply, 'call'>> {
  bodies.delete(id);
  await last.catch(() => undefined);
  await writer.abort();
  return {};
}

const collectInto = (sealed: ArrayBuffer[]): Sink => ({
  async write(...parts) {
    // `Buffer.concat` may return a view of Node's pool, which cannot be transferred.
    const joined = Buffer.allocUnsafeSlow(parts.reduce((sum, { length }) => sum + length, 0));
    let at = 0;
    for (const part of parts) {
      joined.set(part, at);
      at += part.length;
    }
    sealed.push(joined.buffer);
  },
  finish: async () => undefined,
  abort: async () => undefined,
});

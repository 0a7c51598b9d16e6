/** The thread that writes bodies for `BodyThreads`. */
import { parentPort } from 'node:worker_threads';
import { assertDefined } from '../../../core/ids.ts';
import type { BodyReply, BodyRequest } from './body-threads.ts';
import { type BodyWriter, createBodyWriter } from './body-writer.ts';

interface Body {
  readonly memory: Buffer;
  readonly writer: BodyWriter;
  /** Rejects after a failure, so that every later request but `abort` fails too. */
  last: Promise<unknown>;
}

const port = assertDefined(parentPort ?? undefined, 'parentPort');
const bodies = new Map<number, Body>();

port.on('message', (request: BodyRequest) => {
  const { id } = request;
  perform(request).then(
    (values) => port.postMessage({ id, ...values } satisfies BodyReply),
    ({ message, code }: NodeJS.ErrnoException) =>
      port.postMessage({ id, failure: { message, code } } satisfies BodyReply),
  );
});

async function perform(request: BodyRequest): Promise<Omit<BodyReply, 'id'>> {
  if (request.do === 'create') {
    const writer = createBodyWriter(request.options);
    bodies.set(request.id, { memory: Buffer.from(request.memory), writer, last: Promise.resolve() });
    return {};
  }
  const body = assertDefined(bodies.get(request.id), 'body');
  if (request.do === 'abort') return abort(request.id, body);
  const step = body.last.then(() => performNext(request, body));
  body.last = step;
  return step;
}

async function performNext(
  request: Exclude<BodyRequest, { do: 'create' | 'abort' }>,
  body: Body,
): Promise<Omit<BodyReply, 'id'>> {
  const { writer } = body;
  switch (request.do) {
    case 'write':
      await writer.write(body.memory.subarray(request.start, request.start + request.size));
      return {};
    case 'digests':
      return { digests: await writer.digests() };
    case 'finish':
      await writer.finish(request.sealedManifest);
      bodies.delete(request.id);
      return {};
  }
}

async function abort(id: number, { last, writer }: Body): Promise<Omit<BodyReply, 'id'>> {
  bodies.delete(id);
  await last.catch(() => undefined);
  await writer.abort();
  return {};
}

/** A request body that is pushed to its reader as it arrives. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { PassThrough } from 'node:stream';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { asParty, currentParty } from '../../../src/base/scheduling/party.ts';
import { BodyStream, createHashVerifier, forEachPiece } from '../../../src/platform/api/http/body-stream.ts';
import { piecesOf } from '../../../src/platform/api/http/read-body.ts';

const failure = new Error('failed');

/** Returns a request whose client has signed the body `abc`. */
function openBody() {
  const request = new PassThrough({ objectMode: true }).on('error', () => undefined);
  const pieces = piecesOf(request as unknown as IncomingMessage, () => undefined);
  const body = new BodyStream(pieces, () => createHashVerifier(hash('sha256', 'abc'), 3));
  async function send(text: string): Promise<void> {
    await turn();
    for (const letter of text) request.write(Buffer.from(letter));
    await turn();
  }
  return { request, body, send };
}

test('pieces are taken one at a time, on behalf of the caller', async () => {
  const { request, body, send } = openBody();
  const steps: string[] = [];
  const take = async (piece: Buffer) => {
    steps.push(`${piece} ${currentParty()}`);
    await turn();
    steps.push('taken');
  };
  const reading = asParty('tenant', () => forEachPiece(body, take));
  await send('abc');
  request.end();
  await reading;
  assert.deepEqual(steps, ['a tenant', 'taken', 'b tenant', 'taken', 'c tenant', 'taken']);
  assert.equal(body.verified, true);
});

test('a body that differs from its signature is not verified', async () => {
  const { request, body } = openBody();
  request.end(Buffer.from('abd'));
  await assert.rejects(
    forEachPiece(body, () => undefined),
    { code: 'XAmzContentSHA256Mismatch' },
  );
  assert.equal(body.verified, false);
});

test('a reader that fails gets no further piece, and the connection stays open for the response', async (t) => {
  for (const fail of [() => Promise.reject(failure), () => assert.fail(failure)]) {
    const { request, body, send } = openBody();
    const take = t.mock.fn(fail);
    await Promise.all([assert.rejects(forEachPiece(body, take), failure), send('abc')]);
    assert.deepEqual([take.mock.callCount(), request.destroyed, body.verified], [1, false, false]);
  }
});

test('a client that aborts is reported only after the pending write', async () => {
  const { request, body, send } = openBody();
  const write = Promise.withResolvers<void>();
  const outcome = forEachPiece(body, () => write.promise).catch((error: unknown) => error);
  await send('ab');
  request.destroy(failure);
  assert.equal(await Promise.race([outcome, turn('pending')]), 'pending');
  write.resolve();
  assert.equal(await outcome, failure);
});

test('a client that has aborted before the body is read is reported', async () => {
  const { request, body } = openBody();
  request.destroy(failure);
  await turn();
  await assert.rejects(
    forEachPiece(body, () => undefined),
    failure,
  );
});

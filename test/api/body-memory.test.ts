import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { connect, type Socket } from 'node:net';
import { after, before, test } from 'node:test';
import { BodyMemory, readBody } from '../../src/platform/api/http/read-body.ts';
import { startServer, type TestServer } from './server.ts';

const ROOM = 10_000;
let server: TestServer;
const sockets: Socket[] = [];
before(async () => {
  server = await startServer({ bodyMemory: ROOM, discardedBytes: 1_000_000 });
});
after(async () => {
  for (const socket of sockets) socket.destroy();
  await server.close();
});

const HEAD = 'POST / HTTP/1.1\r\nHost: a\r\nX-Amz-Target: Notes.GetNote\r\nContent-Length: 8000\r\n\r\n';

/** A request of which 6,000 bytes have come. */
async function begin(): Promise<Socket> {
  const socket = connect(server.port, '127.0.0.1').setEncoding('latin1');
  socket.on('error', () => undefined);
  sockets.push(socket);
  await once(socket, 'connect');
  socket.write(HEAD + 'x'.repeat(6000));
  return socket;
}
const answerOf = async (socket: Socket): Promise<string> => String((await once(socket, 'data'))[0]);

test('incoming bodies share a memory budget, which is released when clients disconnect', async () => {
  const first = await begin();
  // Nothing tells a client that its bytes were taken in, so the next one is tried until it is refused.
  let refused = '';
  while (refused === '') refused = await tryOne();
  assert.match(refused, /^HTTP\/1\.1 400 .*ThrottlingException/s);
  first.destroy();
  await once(first, 'close');
  // The server may notice that a moment later.
  let taken = 'ThrottlingException';
  while (taken.includes('ThrottlingException')) taken = await sendWhole();
  assert.match(taken, /MissingAuthenticationTokenException/);
});

test('a refused body is discarded up to a limit, and then the connection is closed', async () => {
  const socket = connect(server.port, '127.0.0.1').setEncoding('latin1');
  sockets.push(socket);
  await once(socket, 'connect');
  socket.write(HEAD.replace('8000', '1000000000'));
  assert.match(await answerOf(socket), /^HTTP\/1\.1 4/);
  let sent = 0;
  const chunk = 'x'.repeat(50_000);
  const closed = once(socket, 'error').catch(() => undefined);
  socket.on('error', () => undefined);
  while (!socket.destroyed && sent < 100_000_000) {
    sent += chunk.length;
    await new Promise((resolve) => socket.write(chunk, resolve));
  }
  await closed;
  assert.ok(sent < 100_000_000, `${sent} bytes were taken`);
});

test('a body in one-byte chunks stays within its memory charge of twice its length', () => {
  const length = 100_000;
  for (const announced of [undefined, length]) {
    const memory = new BodyMemory(2 * length - 1);
    const request = new EventEmitter();
    let body: unknown;
    readBody(request as IncomingMessage, { limit: 10 * length, announced }, memory, (read) => {
      body = read;
    });
    for (let i = 0; i < length; i++) request.emit('data', Buffer.of(i % 251));
    assert.equal(memory.take(length), false, 'the body is counted');
    request.emit('end');
    assert.ok(memory.take(2 * length - 1), 'the body is counted no more');
    assert.ok(body instanceof Buffer);
    assert.deepEqual([body.length, body[500], body.buffer.byteLength <= 2 * length], [length, 249, true]);
  }
});

async function sendWhole(): Promise<string> {
  const socket = await begin();
  socket.write('x'.repeat(2000));
  return answerOf(socket);
}

/** Returns the immediate answer to a second request. Empty if it was accepted; then it is closed. */
async function tryOne(): Promise<string> {
  const second = await begin();
  const told = await Promise.race([
    answerOf(second),
    new Promise<string>((resolve) => setTimeout(resolve, 300, '')),
  ]);
  second.destroy();
  await once(second, 'close');
  return told;
}

import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { connect, type Socket } from 'node:net';
import { after, before, test } from 'node:test';
import { BodyMemory, readBody } from '../../../src/platform/api/http/read-body.ts';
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

test('incoming bodies share a memory budget, and a stalled one keeps no other out', async () => {
  const stalled = [await begin(), await begin()];
  const answers = stalled.map(answerOf);
  // Once one is refused, the other has the memory.
  await Promise.race(answers);
  const third = await begin();
  for (const answer of answers) assert.match(await answer, /^HTTP\/1\.1 400 .*ThrottlingException/s);
  third.write('x'.repeat(2000));
  assert.match(await answerOf(third), /MissingAuthenticationTokenException/);
});

test('the body that has not grown for the longest time is evicted, and a disconnect frees memory', () => {
  const memory = new BodyMemory(ROOM);
  const ended: string[] = [];
  function receive(name: string, bytes: number): EventEmitter {
    const request = new EventEmitter();
    readBody(request as IncomingMessage, { limit: 2 * ROOM, announced: undefined }, memory, (body) =>
      ended.push(`${name}: ${body}`),
    );
    request.emit('data', Buffer.alloc(bytes));
    return request;
  }
  const growing = receive('growing', 2000);
  const trickling = receive('trickling', 1);
  growing.emit('data', Buffer.alloc(2000));
  trickling.emit('data', Buffer.alloc(1));
  receive('disconnected', 6000).emit('close');
  receive('new', 6000);
  receive('huge', ROOM + 1);
  assert.deepEqual(ended, ['trickling: no-memory', 'huge: no-memory']);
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

test('a body in one-byte chunks stays within its memory charge of twice its length', (t) => {
  const length = 100_000;
  for (const announced of [undefined, length]) {
    const memory = new BodyMemory(2 * length - 1);
    const evictOther = t.mock.fn();
    memory.take(evictOther, length);
    const request = new EventEmitter();
    let body: unknown;
    readBody(request as IncomingMessage, { limit: 10 * length, announced }, memory, (read) => {
      body = read;
    });
    for (let i = 0; i < length; i++) request.emit('data', Buffer.of(i % 251));
    assert.equal(evictOther.mock.callCount(), 1, 'the body is counted');
    request.emit('end');
    memory.take(evictOther, 2 * length - 1);
    assert.ok(body instanceof Buffer, 'the body is counted no more, so it is not evicted');
    assert.deepEqual([body.length, body[500], body.buffer.byteLength <= 2 * length], [length, 249, true]);
  }
});

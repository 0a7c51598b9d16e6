/** Clients that never authenticate do all that they can, while one that does keeps getting its answers. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { after, before, test } from 'node:test';
import { waitFor } from '../../support/polling.ts';
import { signedHeaders } from '../auth/signing.ts';
import { accessKeyId, secret } from '../auth/world.ts';
import { startServer, type TestServer } from './server.ts';

const CONNECTIONS = 100;
const ROUNDS = 40;

let server: TestServer;
const hostile = new Set<Socket>();
before(async () => {
  server = await startServer({ connections: CONNECTIONS, sharedAddresses: ['127.0.0.1'] });
});
after(async () => {
  for (const socket of hostile) socket.destroy();
  await server.close();
});

async function open(): Promise<Socket> {
  const socket = connect(server.port, '127.0.0.1').setEncoding('latin1');
  socket.on('error', () => undefined);
  await once(socket, 'connect');
  return socket;
}

async function attack(text: string): Promise<void> {
  const socket = await open();
  hostile.add(socket);
  socket.once('close', () => hostile.delete(socket)).resume();
  socket.write(text);
}

const BODY = '{"Name":"a"}';
function signedCall(): string {
  const headers = signedHeaders(
    { accessKeyId, secretAccessKey: secret },
    {
      time: server.world.clock.ms,
      service: 'notes',
      body: BODY,
      headers: { 'X-Amz-Target': 'Notes.GetNote' },
    },
  );
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  return `POST / HTTP/1.1\r\n${lines.join('')}\r\n${BODY}`;
}

const head = 'POST / HTTP/1.1\r\nHost: a\r\nX-Amz-Target: Notes.GetNote\r\n';
const repeated =
  `${head}X-Amz-Date: 20261124T120000Z\r\nA: ${'x'.repeat(7000)}\r\nContent-Length: 0\r\n` +
  `Authorization: AWS4-HMAC-SHA256 Credential=${accessKeyId}/20261124/eu-central-1/notes/aws4_request, ` +
  `SignedHeaders=host${';a'.repeat(3500)}, Signature=${'0'.repeat(64)}\r\n\r\n`;
const attacks = [
  '',
  'POST / HT',
  head,
  `${head}Content-Length: 5\r\n\r\n{`,
  `${head}Transfer-Encoding: chunked\r\n\r\n${'1\r\nx\r\n'.repeat(10_000)}`,
  `${head}Expect: 100-continue\r\nContent-Length: 1000\r\n\r\n`,
  repeated,
  'GET /healthz HTTP/1.1\r\nHost: a\r\n\r\n',
];

test('a client that signs its calls is answered on its old connection and on new ones', async () => {
  const kept = await open();
  let answers = 0;
  const ask = async (socket: Socket): Promise<void> => {
    socket.write(signedCall());
    assert.match(String((await once(socket, 'data'))[0]), /^HTTP\/1\.1 400 .*NotFoundException/s);
    answers += 1;
  };
  await ask(kept);
  for (let round = 0; round < ROUNDS; round++) {
    await Promise.all(attacks.map(attack));
    await ask(kept);
    const fresh = await open();
    await ask(fresh);
    fresh.destroy();
  }
  assert.equal(answers, 1 + 2 * ROUNDS);
  // Half of the places are the most that the 320 connections can have.
  await waitFor('half of the connections to be closed', () => hostile.size <= CONNECTIONS / 2, {
    pauseMs: 1,
  });
  kept.destroy();
});

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { test } from 'node:test';
import { MIB } from '../../../src/base/lru-cache.ts';
import { asParty } from '../../../src/base/scheduling/party.ts';
import { CallMemory } from '../../../src/platform/api/call-memory.ts';
import { waitFor } from '../../support/polling.ts';
import { signedHeaders } from '../auth/signing.ts';
import { accessKeyId, secret } from '../auth/world.ts';
import { startServer } from './server.ts';

test('unread answers throttle further large ones of their account, until their clients leave or read', async (t) => {
  const server = await startServer();
  const sockets: Socket[] = [];
  t.after(() => {
    for (const socket of sockets) socket.destroy();
    return server.close();
  });
  /** Asks for 70 MiB, which is far more than the system buffers, and stops reading after the first bytes. */
  async function askAndStall(): Promise<Socket> {
    const body = JSON.stringify({ Name: String(70 * MIB) });
    const headers = signedHeaders(
      { accessKeyId, secretAccessKey: secret },
      { time: server.world.clock.ms, service: 'notes', body, headers: { 'X-Amz-Target': 'Notes.Fill' } },
    );
    const lines = Object.entries(headers).map((pair) => pair.join(': '));
    const socket = connect(server.port, '127.0.0.1');
    sockets.push(socket);
    socket.write(`POST / HTTP/1.1\r\n${lines.join('\r\n')}\r\n\r\n${body}`);
    await once(socket, 'readable');
    assert.match(String(socket.read(12)), /200/);
    return socket;
  }
  const large = { Name: String(MIB) };
  for (const free of [(socket: Socket) => socket.destroy(), (socket: Socket) => socket.resume()]) {
    if (sockets.length === 0) await askAndStall();
    const second = await askAndStall();
    assert.match((await server.call('Fill', large)).body, /ThrottlingException.*has not read/);
    assert.match((await server.call('PutNote', { Name: 'a', Text: 'x'.repeat(70_000) })).body, /Throttling/);
    assert.equal((await server.call('Fill', { Name: '100' })).status, 200);
    assert.equal((await server.operate('Fill', large)).status, 200);
    free(second);
    await waitFor('the memory to be freed', async () => (await server.call('Fill', large)).status === 200);
  }
});

test('a party cannot pile up calls without end, and other parties are not refused for it', () => {
  const memory = new CallMemory();
  const hold = (party: string) => asParty(party, () => memory.holdCall(0));
  const releases: (() => void)[] = [];
  assert.throws(() => {
    while (releases.length < 20_000) releases.push(hold('a'));
  }, /too many requests in progress/);
  hold('b');
  for (const release of releases) release();
  hold('a');
});

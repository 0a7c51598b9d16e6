import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { connect } from 'node:tls';
import { Counters } from '../../../src/platform/api/counters.ts';
import { HttpListener, type ListenerOptions } from '../../../src/platform/api/http/listener.ts';
import { openTestAuthority } from '../../support/test-authority.ts';

/** More than the kernel buffers, so that the response is still being written when the next request arrives. */
const LARGE = 'x'.repeat(32 * 1024 * 1024);

test('a request of several TLS records is served while a large response is being sent', async (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'lockholm-backpressure-'));
  const refused = new Counters();
  const listener = new HttpListener({
    pipeline: { refused, newRequestId: () => 'id' },
    tls: (await openTestAuthority(folder.path)).issue([]),
    log: { enabled: () => false },
    page: async ({ path }: { path: string }) => ({ status: 200, body: path === '/large' ? LARGE : 'small' }),
  } as unknown as ListenerOptions);
  const port = (await listener.listen({ host: '127.0.0.1', port: 0 })) ?? 0;
  const socket = connect({ host: '127.0.0.1', port, rejectUnauthorized: false });
  t.after(() => {
    socket.destroy();
    return listener.drain(0);
  });
  socket.write('GET /large HTTP/1.1\r\nHost: a\r\n\r\n');
  await once(socket, 'readable');

  // The body does not fit into the record of the headers, and all records arrive at once.
  const body = 'y'.repeat(20_000);
  socket.write(`GET /small HTTP/1.1\r\nHost: a\r\nContent-Length: ${body.length}\r\n\r\n${body}`);
  socket.write('GET /small HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n');
  const received = Buffer.concat(await socket.toArray()).toString();
  assert.equal(refused.get('MalformedHttp'), 0);
  assert.deepEqual(received.match(/HTTP\/1\.1 \d+/g), Array(3).fill('HTTP/1.1 200'));
});

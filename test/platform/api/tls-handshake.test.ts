import { once } from 'node:events';
import { mkdtempDisposableSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { Counters } from '../../../src/platform/api/counters.ts';
import { HttpListener, type ListenerOptions } from '../../../src/platform/api/http/listener.ts';
import { openTestAuthority } from '../../support/test-authority.ts';

test('a client that never completes its TLS handshake is disconnected', { timeout: 30_000 }, async (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'lockholm-handshake-'));
  const tls = (await openTestAuthority(folder.path)).issue([]);
  const options = { pipeline: { refused: new Counters() }, tls, limits: { headersMs: 100 } };
  const listener = new HttpListener(options as ListenerOptions);
  const socket = connect((await listener.listen({ host: '127.0.0.1', port: 0 })) ?? 0, '127.0.0.1');
  t.after(() => {
    socket.destroy();
    return listener.drain(0);
  });
  await once(socket.resume(), 'close');
});

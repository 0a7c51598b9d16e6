/**
 * Pairs of connected sockets, to be passed to child processes over IPC. They are connected through a Unix
 * socket in a private folder, which is removed afterwards.
 */
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createConnection, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { findTemporaryFolder } from '../files/temporary-folder.ts';

const SOCKET = 'pair';

/** Resolves with two connected sockets. Both are paused, so that no early data is lost. */
export async function makePair(): Promise<readonly [Socket, Socket]> {
  // mkdtemp creates the folder with mode 0700.
  const folder = mkdtempSync(join(findTemporaryFolder(`lockholm-XXXXXX/${SOCKET}`), 'lockholm-'));
  const server = createServer({ pauseOnConnect: true });
  try {
    const path = join(folder, SOCKET);
    server.listen(path);
    await once(server, 'listening');
    const near = createConnection(path);
    near.pause();
    const [[far]] = await Promise.all([once(server, 'connection'), once(near, 'connect')]);
    // node:child_process adds listeners to the server of each socket it sends. Detach the server to avoid
    // that leak.
    return [near, Object.assign(far as Socket, { server: null })];
  } finally {
    server.close();
    rmSync(folder, { recursive: true, force: true });
  }
}

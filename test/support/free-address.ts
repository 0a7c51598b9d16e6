/**
 * Ports for programs that cannot choose their own. They are below the range that the system assigns, because
 * any server of another test could get such a port before the program listens, or while it restarts.
 */
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type Server } from 'node:net';

const BLOCK = 10;

async function tryListen(port: number): Promise<Server | undefined> {
  const server = createServer((socket) => socket.destroy());
  return once(server.unref().listen(port, '127.0.0.1'), 'listening').then(
    () => server,
    () => undefined,
  );
}

async function isFree(port: number): Promise<boolean> {
  const server = await tryListen(port);
  if (server) await once(server.close(), 'close');
  return server !== undefined;
}

/** Returns the first of nine free ports. Those 10,000 above are free too, since SeaweedFS uses them. */
export async function reservePorts(): Promise<number> {
  for (;;) {
    const first = 12_000 + BLOCK * randomInt(10_000 / BLOCK);
    // This process keeps the tenth port until it ends, so that no other test gets the block.
    const lock = await tryListen(first + BLOCK - 1);
    const ports = Array.from({ length: BLOCK - 1 }, (_, i) => [first + i, first + i + 10_000]).flat();
    if (lock && (await Promise.all(ports.map(isFree))).every(Boolean)) return first;
    lock?.close();
  }
}

export const freeAddress = async (): Promise<string> => `127.0.0.1:${await reservePorts()}`;

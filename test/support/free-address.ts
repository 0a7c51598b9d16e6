import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';

/** Returns a loopback address whose port was free just now. */
export async function freeAddress(): Promise<string> {
  const probe = createServer().listen(0, '127.0.0.1');
  await once(probe, 'listening');
  const { port } = probe.address() as AddressInfo;
  await once(probe.close(), 'close');
  return `127.0.0.1:${port}`;
}

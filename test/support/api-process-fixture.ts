/**
 * A minimal API process for tests of the supervisor: `api-process-fixture.ts <folder> <mode>`. It writes its
 * port to a file, and answers GET with 16 random bytes of the fast engine and the domain's epoch of the slow
 * one.
 */
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { exitWithParent } from '../../src/base/wire/parent.ts';
import { EngineClient } from '../../src/keys/engine/protocol/client.ts';
import { FATAL_EXIT } from '../../src/keys/engine/protocol/ipc.ts';
import { listenToSupervisor } from '../../src/server/api-process/supervisor-channel.ts';

const [, , folder = '', mode] = process.argv;
exitWithParent();
if (mode === 'fatal') process.exit(FATAL_EXIT);
const note = (name: string, text: string): void => writeFileSync(join(folder, name), text);

const supervisor = listenToSupervisor({
  engine: (lane, socket) => client.attach(lane, socket),
  seal: () => undefined,
  silent: (lane, silent) => note(`silent-${lane}`, String(silent)),
  hsmHost: () => undefined,
  volumeHost: () => undefined,
  obstacle: () => undefined,
  reloaded: () => undefined,
  drain() {
    note('drain', '');
    if (mode === 'stubborn') return;
    server.close(() => process.exit(0));
  },
});
const client: EngineClient = new EngineClient({ onPairLost: (lane) => supervisor.pairLost(lane) });
const server = createServer(async (request, response) => {
  if (request.url === '/slow-answer') {
    note('accepted', 'true');
    await new Promise((resolve) => setTimeout(resolve, 300));
  }
  const [{ value }] = await Promise.all([
    client.call('random', { length: 16 }),
    client.call('createDomain', { dev: false }).catch(() => undefined),
  ]);
  response.setHeader('connection', 'close').end(Buffer.from(value).toString('hex'));
});
server.listen(0, '127.0.0.1', () => note('port', String((server.address() as AddressInfo).port)));

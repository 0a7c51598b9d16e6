/**
 * The entry point of the HSM host. The sandbox of an HSM forbids opening files and accepting connections, so
 * this process does both and passes on the descriptors and sockets. It holds no key. Its argument is the data
 * folder, and the environment variable SETTINGS has its other options as JSON.
 */
import type { Socket } from 'node:net';
import { exitWithParent } from '@lockholm/base/wire/parent';
import { createLog, errorOrigin } from '@lockholm/base/wire/process-log';
import { FATAL_EXIT } from '../engine/protocol/ipc.ts';
import { Host, type HostOptions } from './host.ts';
import type { FromHsmHost, ToHsmHost } from './ipc.ts';

exitWithParent();
const log = createLog('hsm-host');
const [, , data = ''] = process.argv;
const { SETTINGS = '{}' } = process.env;
const host = open();

process.on('message', (message: ToHsmHost, handle: unknown) => {
  // Undefined if the other end was closed before the socket was passed on.
  const socket = handle as Socket | undefined;
  switch (message.type) {
    // A new connection from an API process.
    case 'api-process':
      if (socket !== undefined) host.attach(socket);
      return;
    case 'peer':
      if (socket !== undefined) host.acceptPeer(message.hsmId, message.from, socket);
      return;
    case 'secret':
      // The socket contains a secret that only the HSM may read. Pass the socket on synchronously, before the
      // event loop can read from it in this process.
      if (socket !== undefined) host.hsm(message.hsmId)?.start(socket);
      socket?.destroy();
      return;
    case 'no-secret':
      host.hsm(message.hsmId)?.startFailed(message.message);
      return;
    case 'ping':
      send({ type: 'pong' });
      return;
    case 'stop':
      void host.stop().finally(() => process.exit(0));
  }
});
send({ type: 'ready' });

function open(): Host {
  try {
    return new Host({
      data,
      ...(JSON.parse(SETTINGS) as Pick<HostOptions, 'home' | 'machine' | 'devices'>),
      log,
      // The secret depends on the HSM's `family`: a cluster and the clusters restored from its backups.
      requestSecret: (hsmId, family) => send({ type: 'secret-requested', hsmId, family }),
    });
  } catch (error) {
    log('host-refused', errorOrigin(error));
    process.exit(FATAL_EXIT);
  }
}

function send(message: FromHsmHost): void {
  // Sending fails when the parent has ended; this process then ends too (exitWithParent).
  process.send?.(message, undefined, undefined, () => undefined);
}

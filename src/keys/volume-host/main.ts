/**
 * The entry point of the volume host, the process that owns the files of EBS volumes and serves them over
 * NBD. Its arguments are the data folder, the host and port for NBD clients, and the exit code of the
 * previous process.
 */
import type { Socket } from 'node:net';
import { messageOf } from '@lockholm/base/errors';
import { exitWithParent } from '@lockholm/base/wire/parent';
import { createLog } from '@lockholm/base/wire/process-log';
import { openVolumeHost } from './host.ts';
import type { FromVolumeProcess, ToVolumeProcess } from './host-process.ts';

exitWithParent();
const log = createLog('volume-host');
const [, , data = '', host = '', port, lastExit] = process.argv;
const opening = openVolumeHost({
  data,
  listen: { host, port: Number(port) },
  log,
  onFatal: exit,
  followsFailure: lastExit === '1',
}).catch(exit);

process.on('message', async (message: ToVolumeProcess, socket: unknown) => {
  if (message === 'ping') send('pong');
  // The socket is undefined if its other end was closed before it was passed on.
  else if (socket !== undefined) (await opening).serve(socket as Socket);
});
await opening;
send('ready');

function exit(error: unknown): never {
  log('volume-files-failed', { reason: messageOf(error) });
  process.exit(1);
}

function send(message: FromVolumeProcess): void {
  // Errors are ignored: sending fails when the parent has ended; this process then ends too (exitWithParent).
  process.send?.(message, undefined, undefined, () => undefined);
}

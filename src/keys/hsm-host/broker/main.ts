/**
 * The entry point of the broker: the only process that loads the vendor's PKCS #11 module for a cluster's
 * hardware HSM. The only secrets that it receives are the PIN and the data of calls. The broker exits once no
 * HSM is connected, so that a locked cluster leaves no PIN and no session behind.
 */
import type { Socket } from 'node:net';
import { exitWithParent } from '@lockholm/base/wire/parent';
import { createLog, errorOrigin } from '@lockholm/base/wire/process-log';
import { HsmLink } from '../../hsm/broker.ts';
import { Broker } from './broker.ts';
import type { ToBroker } from './process.ts';

exitWithParent();
const log = createLog('broker');
let broker: Broker | undefined;
let connections = 0;

process.on('message', (message: ToBroker, socket: unknown) => {
  if (message.type === 'ping') process.send?.('pong', undefined, undefined, () => undefined);
  else if (socket !== undefined) {
    broker ??= new Broker(message.settings);
    serve(socket as Socket, broker);
  }
});

function serve(socket: Socket, served: Broker): void {
  connections += 1;
  const closed = (): void => {
    connections -= 1;
    if (connections > 0) return;
    served.close();
    process.exit(0);
  };
  const failed = (error: unknown): void => log('broker-request-failed', errorOrigin(error));
  new HsmLink(
    socket,
    {},
    { routes: served.routes(), pauseWhenBlocked: true, reuseBuffer: true, failed, closed },
  );
}

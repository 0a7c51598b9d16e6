/**
 * Serves the operator's Unix socket on a key host, HSM host or volume host. Only the host's user and root can
 * open it.
 */

import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { isoTime } from '@lockholm/base/aws/operator-shapes';
import { messageOf } from '@lockholm/base/errors';
import type { NodeConnection } from '@lockholm/keys/hosts/server-listener';
import { placeOperatorSocket } from '@lockholm/operator/socket';
import { httpServer, type Reply } from '../startup/probes.ts';

/** The state of a host. */
export interface MachineState {
  /** The address at which the host listens for servers. */
  readonly Address: string;
  /** `Since` is in ISO 8601. */
  readonly Connections: readonly { readonly From: string; readonly Since: string }[];
}

/** The answer to `DescribeMachine`. `ProcessId` is the id of the host's main process. */
export type DescribedMachine = MachineState & { readonly ProcessId: number };

/** Returns the state of a host that has these connections. */
export const machineState = (address: string, connections: readonly NodeConnection[]): MachineState => ({
  Address: address,
  Connections: connections.map(({ from, since }) => ({ From: from, Since: isoTime(since) })),
});

/** Returns the reply to a call that the machine refuses. */
export const refusal = (message: string): Reply => [400, { code: 'MachineException', message }];

const NOT_A_SERVER =
  'This is not a server, and `lockholm doctor` shows its state. Run this command on the server.';

/**
 * Serves the socket, and resolves with a function that closes the socket. `answerOthers` gets every call but
 * `DescribeMachine`.
 */
export async function serveMachineSocket(
  data: string,
  describe: () => MachineState,
  answerOthers = async (_: IncomingMessage): Promise<Reply> => refusal(NOT_A_SERVER),
): Promise<() => Promise<void>> {
  const server = httpServer((request) =>
    request.url === '/DescribeMachine'
      ? [200, { ...describe(), ProcessId: process.pid } satisfies DescribedMachine]
      : answerOthers(request).catch((error: unknown) => refusal(messageOf(error))),
  );
  const remove = await placeOperatorSocket(data, (path) => once(server.listen({ path }), 'listening'));
  return () => {
    server.close().closeAllConnections();
    return remove();
  };
}

/**
 * Calls `stop` at SIGTERM and SIGINT, and if the channel to a parent closes because `lockholm init` was
 * killed.
 */
export function onStopRequest(stop: () => void): void {
  process.on('SIGTERM', stop).on('SIGINT', stop).once('disconnect', stop);
  process.channel?.unref();
}

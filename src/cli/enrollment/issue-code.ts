/** The host's side of an enrollment: issues the one-time code that a server redeems (redeem-code.ts). */

import { hostname } from 'node:os';
import { actAsOwner } from '@lockholm/base/files/folder-owner';
import { addressText } from '@lockholm/base/net/address';
import { createCode } from '@lockholm/keys/hosts/enrollment';
import type { KindName } from '@lockholm/platform/machines/names';
import { listenAddress } from '@lockholm/settings/parsers';
import type { ListenAddress, Settings } from '@lockholm/settings/settings';
import { describeMachine } from '../client/key-host-client.ts';
import { quoteForShell } from '../terminal/output.ts';

/**
 * Returns the host name by which other machines probably reach this machine, given the address that it
 * listens on.
 */
export const reachedHost = ({ host }: ListenAddress): string =>
  ['0.0.0.0', '::'].includes(host) ? hostname() : host;

export const runningAddress = async (data: string): Promise<ListenAddress> =>
  listenAddress((await describeMachine(data)).Address);

/**
 * Stores a new code in the machine's data folder, and returns it as `KIND@HOST:PORT/SECRET`. The code works
 * once, within an hour. If the configured port is 0, the machine must be running.
 */
export async function issueCode({ data, listen }: Settings, kind: KindName, host: string): Promise<string> {
  const port = listen.port || (await runningAddress(data)).port;
  using _owner = actAsOwner(data);
  return `${kind}@${addressText({ host, port })}/${await createCode(data)}`;
}

/** The arguments of the command that enrolls a host on an existing server. */
export const ADD_MACHINE = 'machine add -';

/**
 * Returns a shell command that pipes a code to `lockholm`. `echo` is a shell builtin, so the code does not
 * appear in the process list.
 */
export const commandWithCode = (code: string, words: string): string =>
  `echo ${quoteForShell(code)} | lockholm ${words}`;

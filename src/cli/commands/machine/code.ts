/** `lockholm machine code`: issues a one-time code with which a server enrolls this host. */

import { hostname } from 'node:os';
import type { Command } from 'commander';
import { refuseDevelopmentFolder } from '../../../base/files/data-folder.ts';
import { actAsOwner } from '../../../base/files/folder-owner.ts';
import { addressText } from '../../../base/text/hsm-commands.ts';
import { createCode } from '../../../keys/hosts/enrollment.ts';
import { machineKinds } from '../../../server/platform/machines/kinds.ts';
import { type KindName, kindNames } from '../../../server/platform/machines/names.ts';
import { findFolderUser } from '../../../server/processes/supervisor/claim-folder.ts';
import { listenAddress } from '../../../server/settings/parsers.ts';
import type { ListenAddress, Settings } from '../../../server/settings/settings.ts';
import { describeMachine } from '../../client/key-host-client.ts';
import { addServerOptions, type Flags, givenFlags } from '../../program/program.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { print, printJson, quoteForShell } from '../../terminal/output.ts';

/**
 * Returns the host name by which other machines probably reach this machine, given the address that it
 * listens on.
 */
export const reachedHost = ({ host }: ListenAddress): string =>
  ['0.0.0.0', '::'].includes(host) ? hostname() : host;

const runningAddress = async (data: string): Promise<ListenAddress> =>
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

export function registerCode(machine: Command, settingsFor: (flags: Flags) => Settings): void {
  const command = machine
    .command('code')
    .summary('Print the command that enrolls this host on a server')
    .description(
      'Print the command that enrolls this host on a server. Run this command on the host. The code works once, within an hour.',
    )
    .option('--address <host>', 'the name or IP address by which servers reach this machine');
  addServerOptions(command).action(async ({ address, json }, self) => {
    const settings = settingsFor(givenFlags(self));
    refuseDevelopmentFolder(settings.data);
    const kind = requireKindWithCodes(settings);
    // Prefer the running host's address, because a host that was started with flags may not listen on the
    // configured address.
    const listen = await runningAddress(settings.data).catch((error: unknown) => {
      if (settings.as === 'server') throw error;
      return settings.listen;
    });
    const Code = await issueCode(
      { ...settings, listen },
      kind,
      address ?? settings.servers.address ?? reachedHost(listen),
    );
    if (json) printJson({ Code });
    else print(`Run this on one server, within an hour:\n  ${commandWithCode(Code, ADD_MACHINE)}`);
  });
}

/** The arguments of the command that enrolls a host on an existing server. */
export const ADD_MACHINE = 'machine add -';

/**
 * Returns a shell command that pipes a code to `lockholm`. `echo` is a shell builtin, so the code does not
 * appear in the process list.
 */
export const commandWithCode = (code: string, words: string): string =>
  `echo ${quoteForShell(code)} | lockholm ${words}`;

/**
 * Returns the kind of this host. Throws Failure unless that kind is enrolled with a code. The kind is read
 * from the data folder, because a host that was started with flags has no setting `as`.
 */
function requireKindWithCodes({ as, data }: Settings): KindName {
  // The kind of host that has used the data folder.
  const user = findFolderUser(data);
  const kind = kindNames.find((name) => machineKinds[name].link === user && [name, 'server'].includes(as));
  if (kind === undefined)
    throw new Failure(
      `No machine of a server has run on ${data}. Run this on the machine that is to be enrolled, after its first start.`,
      EXIT_USAGE,
    );
  const { enrollment, title } = machineKinds[kind];
  if (enrollment === 'code') return kind;
  throw new Failure(`A ${title} needs no code: it adds itself with its profile at each start.`, EXIT_USAGE);
}

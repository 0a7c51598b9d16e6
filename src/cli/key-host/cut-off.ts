/** `lockholm key cut-off`: docs/operate/key-host.md#cut-the-server-off. */
import { existsSync } from 'node:fs';
import type { Command } from 'commander';
import { messageOf } from '../../base/errors.ts';
import { lockDataFolder } from '../../base/files/data-lock.ts';
import { actAsOwner } from '../../base/files/folder-owner.ts';
import { replaceKeyHostKey } from '../../server/key-host/cut-off.ts';
import type { CutOff } from '../../server/key-host/operator.ts';
import type { Settings } from '../../server/settings/settings.ts';
import { EXIT_FAILURE, EXIT_USAGE, Failure } from '../failure.ts';
import { OperatorFailure } from '../operator-client.ts';
import { print, printJson, quoteForShell } from '../output.ts';
import { addServerOptions, type Flags, givenFlags } from '../program.ts';
import { callKeyHost } from './client.ts';
import { LIMIT_OF_KEY_HOST } from './machine.ts';

export function registerCutOff(key: Command, settingsFor: (flags: Flags) => Settings): void {
  const command = key
    .command('cut-off')
    .description('on a key host: end the use of all keys by its servers, and replace their pre-shared key');
  addServerOptions(command).action(async ({ json }, self) => {
    const result = await cutOff(settingsFor(givenFlags(self)));
    (json ? printJson : showCutOff)(result);
  });
}

/** A running key host replaces the file itself, because its flags may name another than these settings do. */
async function cutOff(settings: Settings): Promise<CutOff> {
  if (settings.keyHost !== null)
    throw new Failure(`This is a server. Run this on its key host, ${settings.keyHost.host}.`, EXIT_USAGE);
  return callKeyHost(settings.data, 'CutOff').catch((error: unknown) => {
    if (error instanceof OperatorFailure || !existsSync(settings.keyHostKey)) throw error;
    return cutOffWhileStopped(settings, error);
  });
}

/** The lock proves that no key host has the old key in memory, and keeps one from starting with it. */
async function cutOffWhileStopped({ data, keyHostKey }: Settings, unanswered: unknown): Promise<CutOff> {
  using _owner = actAsOwner(data);
  const unlock = await lockDataFolder(data, 'lock').catch((cause: unknown) => {
    throw new Failure(
      `The servers may NOT be cut off. Stop the key host, and repeat this command. ${messageOf(unanswered)}`,
      EXIT_FAILURE,
      cause,
    );
  });
  await replaceKeyHostKey(keyHostKey).finally(unlock);
  return { KeyFile: keyHostKey, Connections: [] };
}

function showCutOff({ KeyFile, Connections }: CutOff): void {
  for (const { From, Since } of Connections) print(`Disconnected ${From}, which had connected at ${Since}.`);
  print(
    `The pre-shared key is replaced, so no server can use a key now.\n${LIMIT_OF_KEY_HOST}\n\n` +
      'After an intrusion, first reinstall the server: docs/operate/key-host.md#cut-the-server-off\n' +
      'To resume, copy the new key over the file of the server’s setting key-host-key:\n' +
      `  scp ${quoteForShell(KeyFile)} SERVER:FILE`,
  );
}

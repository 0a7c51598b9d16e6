/**
 * Runs a key host: a separate machine that has the seal and performs key operations for a server. See
 * docs/deployment/key-host.md.
 */
import type { Command } from 'commander';
import type { ServedKeys } from '../../../server/key-host/serve.ts';
import { type Flags, givenFlags } from '../../program/program.ts';
import { print } from '../../terminal/output.ts';
import { addSettingFlags, howToEnroll, type ServeFlag } from '../serve.ts';

/**
 * The server functions that this command needs, which main.ts supplies. Errors of `start` are shown to the
 * user.
 */
export interface KeyHostParts {
  readonly flags: readonly ServeFlag[];
  start(flags: Flags): Promise<ServedKeys>;
}

/** The settings that the command takes as flags. */
const KEYS = ['data', 'listen', 'key-host-allow', 'key-host-key', 'seal', 'seal-command', 'seal-pkcs11'];

/** Runs a key host until it is stopped. */
export async function runKeyHost({ start }: KeyHostParts, flags: Flags): Promise<void> {
  const { version, address, data, allowed, stopped } = await start(flags);
  print(
    `Lockholm ${version} keeps keys at ${address} (data: ${data}), for servers at ${allowed.join(', ')}.\n\n` +
      `${howToEnroll(data)}\nWith its data, an enrolled server can use every key, but cannot extract it.`,
  );
  await stopped;
}

/** Registers `key host`, which the systemd units of version 0.4.0 still run. */
export function registerKeyHost(key: Command, parts: KeyHostParts): void {
  const command = key
    .command('host', { hidden: true })
    .description('The former name of serve --as key-host')
    .option(
      '--config <file>',
      'the YAML configuration file, whose keys are the names of these options (LOCKHOLM_CONFIG; default: ./lockholm.yaml)',
    );
  addSettingFlags(
    command,
    parts.flags.filter(({ key }) => KEYS.includes(key)),
  );
  command.action((_, self) => runKeyHost(parts, givenFlags(self)));
}

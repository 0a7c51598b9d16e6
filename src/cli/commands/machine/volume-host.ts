/**
 * Runs a volume host: a separate machine that stores a server's EBS volumes. See docs/deployment/hosts.md.
 */
import type { Command } from 'commander';
import type { ServedVolumes } from '../../../server/supervisor/serve-volumes.ts';
import { type Flags, givenFlags } from '../../program/program.ts';
import { Failure } from '../../terminal/failure.ts';
import { print } from '../../terminal/output.ts';
import { addSettingFlags, howToEnroll, type ServeFlag } from '../serve.ts';

/**
 * The server functions that this command needs, which main.ts supplies. Errors of `start` are shown to the
 * user.
 */
export interface VolumeHostParts {
  readonly flags: readonly ServeFlag[];
  start(flags: Flags): Promise<ServedVolumes>;
}

/** The settings that the command takes as flags. */
const KEYS = ['data', 'listen', 'volume-listen'];

/** Runs a volume host until it is stopped. */
export async function runVolumeHost({ start }: VolumeHostParts, flags: Flags): Promise<void> {
  const { version, address, data, stopped } = await start(flags);
  print(
    `Lockholm ${version} keeps volumes at ${address} (data: ${data}).\n\n` +
      `${howToEnroll(data)}\nAn enrolled server has access to the volumes, and to their keys in transit.`,
  );
  const problem = await stopped;
  if (problem !== undefined) throw new Failure(problem);
}

/** Registers `volume host`, which the systemd units of version 0.4.0 still run. */
export function registerVolumeHost(volume: Command, parts: VolumeHostParts): void {
  const command = volume
    .command('host', { hidden: true })
    .description('The former name of serve --as volume-host');
  addSettingFlags(
    command,
    parts.flags.filter(({ key }) => KEYS.includes(key)),
  );
  command.action((_, self) => runVolumeHost(parts, givenFlags(self)));
}

import type { Command } from 'commander';
import { Failure } from './failure.ts';
import { print } from './output.ts';
import { type Flags, givenFlags } from './program.ts';
import { addSettingFlags, type ServeFlag, type Stopped } from './serve.ts';

export interface ServedHsms {
  readonly version: string;
  /** Where it listens. */
  readonly address: string;
  /** Absolute paths. */
  readonly data: string;
  readonly keyFile: string;
  readonly sealBesideData: boolean;
  /** Resolves when all processes have stopped. */
  readonly stopped: Promise<Stopped>;
}

/** The caller supplies `start`, which starts the HSM host. Its errors are shown to the user. */
export interface HsmHostParts {
  readonly flags: readonly ServeFlag[];
  start(flags: Flags): Promise<ServedHsms>;
}

/** Another machine cannot connect to a wildcard address, so that is replaced by a placeholder. */
export const reachedAddress = (address: string): string =>
  address.replace(/^(?:0\.0\.0\.0|\[::\]):/, 'ADDRESS-OF-THIS-MACHINE:');

const KEYS = ['data', 'seal', 'listen', 'devices'];

export function registerHsmHost(program: Command, { flags, start }: HsmHostParts): void {
  const command = program
    .command('host')
    .description(
      'run the HSMs of a server that is on another machine, so that its operator does not control them',
    );
  addSettingFlags(
    command,
    flags.filter(({ key }) => KEYS.includes(key)),
  );
  command.action(async (_, self: Command) => {
    const { version, address, data, keyFile, sealBesideData, stopped } = await start(givenFlags(self));
    print(
      `Lockholm ${version} keeps HSMs at ${address} (data: ${data}).\n\n` +
        `To use them, a server needs a copy of ${keyFile}, and:\n` +
        `  lockholm serve --hsm-host ${reachedAddress(address)} --hsm-host-key COPY\n` +
        'Anyone with that file can create and remove HSMs here, but cannot open them.' +
        (sealBesideData
          ? '\n\nThe seal is stored beside the HSMs, and unlocks those in unattended mode. Keep it elsewhere with --seal.'
          : ''),
    );
    const { exitCode, refusal } = await stopped;
    if (refusal !== undefined) throw new Failure(refusal);
    process.exitCode = exitCode;
  });
}

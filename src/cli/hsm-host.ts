import type { Command } from 'commander';
import { Failure } from './failure.ts';
import { type AddOptions, planMachine, type RunningHost } from './hsm/machine/add.ts';
import { print } from './output.ts';
import { type Flags, givenFlags } from './program.ts';
import { addSettingFlags, reachedAddress, type ServeFlag } from './serve.ts';

export interface ServedHsms extends RunningHost {
  readonly version: string;
  /** Absolute paths. */
  readonly data: string;
  readonly keyFile: string;
  readonly sealBesideData: boolean;
}

/** The caller supplies `start`, which starts the HSM host. Its errors are shown to the user. */
export interface HsmHostParts {
  readonly flags: readonly ServeFlag[];
  start(flags: Flags): Promise<ServedHsms>;
}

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
  command
    .option(
      '--profile <name>',
      'add this machine to the account of this profile; --listen then defaults to its address, port 2220',
    )
    .option('--provider <name>', 'with --profile: who rents this machine out, or nobody if it is your own')
    .option('--provider-law <laws>', 'the law of that company, such as US')
    .option('--address <host>', 'with --profile: where the server reaches this machine, if not at --listen')
    .option(
      '--zones <zones>',
      'with --profile: the zones whose HSMs it gets, separated by commas (default: all)',
    );
  command.action(async (options: AddOptions, self: Command) => {
    const plan = await planMachine(options);
    const served = await start({ ...plan?.defaults, ...givenFlags(self) });
    const { version, address, data, keyFile, sealBesideData, stopped } = served;
    const use =
      (await plan?.add(served)) ??
      'To add this machine to your account, start it with --profile.\n' +
        `For all accounts, a server needs a copy of ${keyFile}, and:\n` +
        `  lockholm serve --hsm-host ${reachedAddress(address)} --hsm-host-key COPY\n` +
        'Anyone with that file can create and remove HSMs here, but cannot open them.';
    print(
      `Lockholm ${version} keeps HSMs at ${address} (data: ${data}).\n\n${use}` +
        "\n\nThe server's backup does not have these keys. Copy the folder hsm-backups in the data folder to another machine regularly." +
        (sealBesideData
          ? '\n\nThe seal is stored beside the HSMs, and unlocks those in unattended mode. Keep it elsewhere with --seal.'
          : ''),
    );
    const { exitCode, refusal } = await stopped;
    if (refusal !== undefined) throw new Failure(refusal);
    process.exitCode = exitCode;
  });
}

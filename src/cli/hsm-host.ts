import { optionGroup } from './options.ts';
import { type Command, Option } from 'commander';
import { OWN_HARDWARE } from '../custody/laws.ts';
import type { BackupTarget } from '../keys/hsm-host/backup-target.ts';
import type { HostFolder, ServedHsms } from '../server/supervisor/served-hsms.ts';
import { EXIT_USAGE, Failure } from './failure.ts';
import { type AddOptions, planMachine } from './hsm/machine/add.ts';
import { type BackupOptions, backupTargetText, chooseBackupTarget } from './hsm/machine/backup-target.ts';
import type { MachineRestoreOptions } from './hsm/machine/restore.ts';
import { print } from './output.ts';
import { parsePath } from './path-argument.ts';
import { type Flags, givenFlags } from './program.ts';
import { addSettingFlags, reachedAddress, type ServeFlag } from './serve.ts';

/** The caller supplies `start`, which starts the HSM host. Its errors are shown to the user. */
export interface HsmHostParts {
  readonly flags: readonly ServeFlag[];
  /** Reads the data folder that the flags name, and changes nothing. */
  inspect(flags: Flags): Promise<HostFolder>;
  start(flags: Flags, backupTarget: BackupTarget): Promise<ServedHsms>;
}

type Options = AddOptions & BackupOptions & Partial<MachineRestoreOptions>;

const KEYS = ['data', 'seal', 'listen', 'devices'];

export function registerHsmHost(program: Command, { flags, inspect, start }: HsmHostParts): void {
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
    .option(
      '--provider <name>',
      `with --profile: who rents this machine out, or ${OWN_HARDWARE} if it is your own`,
    )
    .option('--provider-law <laws>', 'the law of that company, such as US')
    .option('--address <host>', 'with --profile: where the server reaches this machine, if not at --listen')
    .option(
      '--zones <zones>',
      'with --profile: the zones whose HSMs it gets, separated by commas (default: all)',
    );
  addRecoveryOptions(command).action(async (options, self) => {
    const plan = await planMachine(options);
    const given = { ...plan?.defaults, ...givenFlags(self) };
    const folder = await inspect(given);
    const replacement = await planReplacement(options, folder);
    const target = await chooseBackupTarget(options, folder, replacement?.recoveryKeyFile);
    const served = await start(given, target);
    const { version, address, data, keyFile, sealBesideData, stopped } = served;
    const use =
      (await plan?.add(served, replacement)) ??
      'To add this machine to your account, start it with --profile.\n' +
        `For all accounts, a server needs a copy of ${keyFile}, and:\n` +
        `  lockholm serve --hsm-host ${reachedAddress(address)} --hsm-host-key COPY\n` +
        'Anyone with that file can create and remove HSMs here, but cannot open them.';
    print(
      `Lockholm ${version} keeps HSMs at ${address} (data: ${data}).\n\n${use}` +
        `\n\n${backupTargetText(target)}` +
        (sealBesideData
          ? '\n\nThe seal is stored beside the HSMs, and unlocks those in unattended mode. Keep it elsewhere with --seal.'
          : ''),
    );
    const { exitCode, refusal } = await stopped;
    if (refusal !== undefined) throw new Failure(refusal);
    process.exitCode = exitCode;
  });
}

const addRecoveryOptions = optionGroup((command) =>
  command
    .addOption(
      new Option(
        '--recovery-key <file>',
        'send backups to the server, encrypted to this key; it is created if missing (default for a new machine with --profile: ~/lockholm-secrets/recovery-key.txt)',
      )
        .argParser(parsePath)
        .conflicts(['backupFolder', 'backupToServer']),
    )
    .addOption(
      new Option('--backup-folder <folder>', 'send no backups to the server, and write them to this folder')
        .argParser(parsePath)
        .conflicts('backupToServer'),
    )
    .option('--backup-to-server', 'on a machine of the operator: send backups without a recovery key')
    .option(
      '--restore <secrets>',
      'with --profile: replace a lost machine, given the folder of your secrets',
      parsePath,
    )
    .option(
      '--from <folder>',
      'with --restore: use the backups in this folder instead of the server’s',
      parsePath,
    )
    .option('--yes', 'with --restore: do not ask'));

async function planReplacement(options: Options, folder: HostFolder) {
  const { restore, from, profile } = options;
  if (restore === undefined && from === undefined) return undefined;
  if (restore === undefined || profile === undefined)
    throw new Failure('--from needs --restore, and that needs --profile.', EXIT_USAGE);
  const { planMachineRestore } = await import('./hsm/machine/restore.ts');
  return planMachineRestore({ ...options, restore }, folder);
}

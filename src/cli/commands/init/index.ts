/**
 * Defines the options of `lockholm init`, and selects what it does: set up a new server, add a
 * high-availability node, add SSO, set up a key, HSM or volume host, or restore a lost or compromised
 * machine.
 *
 * `Answers` are the values of the command's flags and prompts. A *recovery folder* holds what a restore needs
 * besides the backup, such as the seal and the configuration file.
 */

import { join, resolve, sep } from 'node:path';
import { refuseUnknownSeal } from '@lockholm/keys/seal/unknown-version';
import { type KindName, kindNames } from '@lockholm/platform/machines/names';
import type { CommandUnknownOpts } from 'commander';
import { type Command, Option } from 'commander';
import type { FindShares } from '../../client/seal-shares.ts';
import { LAUNCHER } from '../../installation/layout.ts';
import { kindOfFile } from '../../installation/this-machine.ts';
import { OFF_SITE_BACKUP } from '../../off-site-backup/code.ts';
import { givenFlags } from '../../program/program.ts';
import { suggestHiddenOptions } from '../../program/suggestions.ts';
import { readAnswers } from '../../setup/answers.ts';
import { givenCodes } from '../../setup/enrollments.ts';
import { setUpMachine } from '../../setup/host/set-up.ts';
import { type Answers, questions, unaskedSettings } from '../../setup/questions.ts';
import { findSettingsCopy, SEAL_COPY } from '../../setup/recovery-folder.ts';
import { addNode } from '../../setup/server/add-node.ts';
import { createServer } from '../../setup/server/create.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { FOR_PROVIDERS } from '../../terminal/help-layout.ts';
import { groupOptions, shortenHelp } from '../../terminal/init-help-groups.ts';
import type { OptionsOf } from '../../terminal/options.ts';
import { parsePath } from '../../terminal/path-argument.ts';
import { refusal } from '../../terminal/refusal.ts';
import { addShareOption, givenShares } from '../backup/bucket.ts';
import { parseInstant } from '../backup/restore.ts';
import { lifeCycles } from './host-kinds.ts';
import { addMachineOptions, type MachineOptions } from './host-options.ts';

function defineCommand(program: Command) {
  const withOwn = program
    .command('init')
    .description(
      'Set up a production server, or a key, HSM or volume host. With --restore, replace a lost one. The command prompts for its answers unless you give --jurisdiction and --provider. It never overwrites existing files.',
    )
    .option(
      '--answers <file>',
      'read the answers from this YAML file, whose keys are the names of these options',
    )
    .option(
      '--another-node',
      'set up an additional node, from copies of the first node’s configuration file and seal',
    )
    .addOption(
      new Option(
        '--as <kind>',
        'set up a machine of this kind instead of a server; key-host, hsm-host and volume-host are previews; see docs/deployment/hosts.md and docs/operations/off-site-backups.md',
      ).choices([...kindNames, OFF_SITE_BACKUP]),
    )
    .option(
      '--machine <codes>',
      'enroll the hosts that printed these codes, separated by commas; - reads the codes from standard input, which is safer',
    )
    .option('--key-file <file>', 'with a single --machine code: where to store the pre-shared key', parsePath)
    .option('--at <time>', 'with --restore: use the last recovery point at or before this time', parseInstant)
    .option(
      '--new-backup [repository]',
      'with --restore: leave the old repository unchanged, and create a new one (default: beside the old one)',
      parsePath,
    )
    .option(
      '--stolen',
      'with --restore and --from: replace the secrets of a compromised server: docs/operations/incident-response.md',
    )
    .addHelpText(
      'after',
      '\nExit code 3, with --restore: the data is restored, but the output names something that is missing or left to do.' +
        '\nYou can also give any other setting of lockholm serve. See docs/deployment/production-setup.md.',
    )
    .allowExcessArguments();
  const command = addMachineOptions(addShareOption(withOwn));
  for (const { key, takes, text, isForProviders } of questions) {
    const option = new Option(`--${key} ${takes}`, text);
    command.addOption(isForProviders ? option.helpGroup(FOR_PROVIDERS) : option);
  }
  for (const { key, takes } of unaskedSettings) command.addOption(new Option(`--${key} ${takes}`).hideHelp());
  groupOptions(command.options);
  shortenHelp(command);
  suggestHiddenOptions(command);
  return command;
}

type Options = OptionsOf<typeof defineCommand>;

/**
 * Registers `lockholm init`: docs/deployment/production-setup.md, and
 * docs/internals/design.md#setup-commands.
 */
export function registerInit(program: Command): void {
  defineCommand(program).action(runMode);
}

/** Runs the mode of `init` that the options select. */
async function runMode(options: Options, command: CommandUnknownOpts): Promise<void> {
  const { restore } = options;
  refuseArguments(command.args);
  refuseNpxCache();
  // A recovery folder has no version of its own.
  if (restore !== undefined) refuseUnknownSeal(join(restore, SEAL_COPY));
  const flags = givenFlags(command);
  if (options.as === OFF_SITE_BACKUP)
    return (await import('../../off-site-backup/init.ts')).initBackupMachine(flags);
  const answers = readAnswers(
    Object.fromEntries(command.options.map((each) => [each.name(), flags[each.attributeName()]])),
  );
  const hostKind = options.as ?? (restore ? kindOfRecoveryFolder(restore) : undefined);
  if (options.stolen && (hostKind !== undefined || restore === undefined || options.from === undefined))
    throw refusal(
      '--stolen needs --restore with a server’s recovery folder, and --from with the backup to restore.',
    );
  if (options.newBackup && (hostKind !== undefined || restore === undefined || options.from !== undefined))
    throw refusal('--new-backup needs --restore with a server’s recovery folder. With --from, use --backup.');
  refuseOtherOptions(options, hostKind);
  if (hostKind !== undefined) return initHost(hostKind, answers, options);
  if (restore !== undefined) return replaceServer(restore, answers, options, givenShares(command));
  return initServer(answers, options);
}

/** Sets up a key, HSM or volume host, or replaces a lost one. */
async function initHost(kind: KindName, answers: Answers, options: Options): Promise<void> {
  const { dryRun = false, anotherNode, restore, at, share, machine, keyFile } = options;
  if ([anotherNode, at, share, machine, keyFile].some((value) => value !== undefined))
    throw refusal('--another-node, --at, --share, --machine and --key-file are only for a server.');
  return setUpMachine(kind, answers, {
    restore,
    isDryRun: dryRun,
    prepare: (plan, isSetUp) => lifeCycles[kind].prepare(plan, options, isSetUp),
  });
}

/** Replaces a lost or compromised server from its recovery folder. */
async function replaceServer(
  recovery: string,
  answers: Answers,
  options: Options,
  findShares: FindShares,
): Promise<void> {
  const { dryRun = false, at, newBackup, share = [], machine, keyFile } = options;
  const codes = await givenCodes(machine, keyFile);
  const common = { isDryRun: dryRun, at, newBackup, codes, findShares, shareFiles: share };
  const copy = options.from && resolve(options.from);
  // These imports are lazy because they load all services, which the other modes do not need.
  if (options.stolen && copy) {
    const { restoreStolenServer } = await import('../../restore/stolen/restore.ts');
    return restoreStolenServer(recovery, answers, { ...common, copy, isConfirmed: options.yes === true });
  }
  const { restoreServer } = await import('../../restore/lost-server.ts');
  return restoreServer(recovery, answers, { ...common, copy });
}

/** Sets up a new server, or another node of a high-availability cluster. */
async function initServer(answers: Answers, options: Options): Promise<void> {
  const { dryRun = false, anotherNode, at, share, machine, keyFile } = options;
  const codes = await givenCodes(machine, keyFile);
  if (at !== undefined || share !== undefined)
    throw new Failure('--at and --share need --restore.', EXIT_USAGE);
  await (anotherNode ? addNode : createServer)(answers, codes, dryRun);
}

/** Returns the kind of host that a recovery folder belongs to, or undefined if it belongs to a server. */
function kindOfRecoveryFolder(folder: string): KindName | undefined {
  const copy = findSettingsCopy(folder);
  return kindOfFile(copy && join(folder, copy));
}

/** Throws Failure if an option was given that applies only to another kind of machine. */
function refuseOtherOptions(options: MachineOptions, kind: KindName | undefined): void {
  for (const other of kindNames)
    for (const name of lifeCycles[other].options) {
      // A server's restore also takes `--from` and `--yes`.
      if (['from', 'yes'].includes(name) && kind === undefined && options.restore !== undefined) continue;
      if (options[name] === undefined || (kind && lifeCycles[kind].options.includes(name))) continue;
      throw refusal(
        `--${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)} needs --as ${other}.`,
      );
    }
  if (options.existingSeal !== undefined && options.restore !== undefined)
    throw refusal('--restore takes the seal from the recovery folder, and not from --existing-seal.');
}

/** The service runs this installation, and would fail to start once npm has cleaned or replaced its cache. */
function refuseNpxCache(): void {
  if (LAUNCHER.split(sep).includes('_npx'))
    throw refusal(
      'This program runs from the cache of npx, which npm may delete. Install Lockholm, and run init from that installation: docs/getting-started/installation.md',
    );
}

function refuseArguments([first]: readonly string[]): void {
  if (first !== undefined)
    throw new Failure(`${first} belongs to no flag. Separate the items of a list with commas.`, EXIT_USAGE);
}

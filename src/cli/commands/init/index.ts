/**
 * Defines the options of `lockholm init`, and selects what it does: set up a new server, add a
 * high-availability node, add SSO, set up a key, HSM or volume host, or restore a lost or compromised
 * machine. The work is done in this directory, whose README has an overview.
 *
 * `Answers` are the values of the command's flags and prompts. A *recovery folder* holds what a restore needs
 * besides the backup, such as the seal and the configuration file.
 */

import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { type Command, Option } from 'commander';
import { type KindName, kindNames } from '../../../server/platform/machines/names.ts';
import { hostsIn } from '../../../server/settings/machine-entries.ts';
import { type Layout, layoutFor } from '../../installation/layout.ts';
import { kindOfFile } from '../../installation/this-machine.ts';
import { OFF_SITE_BACKUP } from '../../off-site-backup/code.ts';
import { givenFlags } from '../../program/program.ts';
import { suggestHiddenOptions } from '../../program/suggestions.ts';
import { completeAnswers, readAnswers } from '../../setup/answers.ts';
import { refuseDevelopmentData, refuseDevelopmentRecoveryFolder } from '../../setup/development-data.ts';
import { refusal } from '../../setup/host/plan.ts';
import { planServer, type Site } from '../../setup/plan.ts';
import {
  checkKeyHost,
  checkPlan,
  checkSite,
  requireFreePorts,
  requireSameAnswers,
  writtenSettings,
} from '../../setup/preflight.ts';
import { hideProxyCredentials, proxyAnswers, withEnvironmentProxies } from '../../setup/proxy.ts';
import { type Answers, questions, unaskedSettings } from '../../setup/questions.ts';
import { findSettingsCopy } from '../../setup/recovery-folder.ts';
import { sealOrKey } from '../../setup/service.ts';
import { showAdministrators, showLoginLine } from '../../setup/sign-in.ts';
import { nodeSteps, runSteps, type Step, serverSteps } from '../../setup/steps.ts';
import {
  showCostOfSeal,
  showGrowthOfLog,
  showNextSteps,
  showSharedDisks,
  showWhatToKeep,
  startCommand,
} from '../../setup/summary.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { FOR_PROVIDERS } from '../../terminal/help-layout.ts';
import { groupOptions } from '../../terminal/init-help-groups.ts';
import { print, quoteForShell } from '../../terminal/output.ts';
import { parsePath } from '../../terminal/path-argument.ts';
import { terminal } from '../../terminal/prompt.ts';
import { addShareOption, givenShares } from '../backup/bucket.ts';
import { parseInstant } from '../backup/restore.ts';
import { addSignIn, addsSignIn } from '../../setup/server/add-sign-in.ts';
import {
  adoptKeys,
  type Codes,
  enrollmentSteps,
  enrollsKeyHost,
  givenCodes,
  type HostEnrollment,
  planEnrollments,
} from '../../setup/enrollments.ts';
import { checkIssuer } from '../../setup/server/issuer-check.ts';
import { lifeCycles } from '../../setup/host/kinds.ts';
import { addMachineOptions, type MachineOptions } from './host-kinds.ts';
import { setUpMachine } from '../../setup/host/set-up.ts';

/**
 * Registers `lockholm init`: docs/deployment/production-setup.md, and
 * docs/internals/decisions/task-commands.md#setting-up-a-server.
 */
export function registerInit(program: Command): void {
  const withOwn = program
    .command('init')
    .summary('Set up or restore a production server or host')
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
        'set up a machine of this kind instead of a server; see docs/deployment/hosts.md and docs/operations/off-site-backups.md',
      ).choices([...kindNames, OFF_SITE_BACKUP]),
    )
    .option(
      '--machine <codes>',
      'enroll the hosts that printed these codes, separated by commas; - reads the codes from standard input, which is safer',
    )
    .option('--key-file <file>', 'with a single --machine code: where to store the pre-shared key', parsePath)
    .option('--at <time>', 'with --restore: use the last recovery point at or before this time', parseInstant)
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
  suggestHiddenOptions(command);
  command.action(async (options) => {
    const { dryRun = false, anotherNode, restore, at, share, machine, keyFile } = options;
    refuseArguments(command.args);
    if (restore !== undefined) refuseDevelopmentRecoveryFolder(restore);
    const flags = givenFlags(command);
    if (options.as === OFF_SITE_BACKUP)
      return (await import('../../off-site-backup/init.ts')).initBackupMachine(flags);
    const given = readAnswers(
      Object.fromEntries(command.options.map((each) => [each.name(), flags[each.attributeName()]])),
    );
    const kind = options.as ?? (restore && kindOfRecoveryFolder(restore));
    if (options.stolen && (kind || restore === undefined || options.from === undefined))
      throw refusal(
        '--stolen needs --restore with a server’s recovery folder, and --from with the backup to restore.',
      );
    refuseOtherOptions(options, kind || undefined);
    if (kind) {
      if ([anotherNode, at, share, machine, keyFile].some((value) => value !== undefined))
        throw refusal('--another-node, --at, --share, --machine and --key-file are only for a server.');
      return setUpMachine(kind, given, options);
    }
    const codes = await givenCodes(machine, keyFile);
    if (restore !== undefined) {
      const shares = { findShares: givenShares(command), shareFiles: share ?? [] };
      const common = { isDryRun: dryRun, at, codes, ...shares };
      const copy = options.from && resolve(options.from);
      // These imports are lazy because they load all services, which the other modes do not need.
      if (options.stolen && copy) {
        const { restoreStolenServer } = await import('../../restore/stolen/restore.ts');
        return restoreStolenServer(restore, given, { ...common, copy, isConfirmed: options.yes === true });
      }
      const { restoreServer } = await import('../../restore/lost-server.ts');
      return restoreServer(restore, given, { ...common, copy });
    }
    if (at !== undefined || share !== undefined)
      throw new Failure('--at and --share need --restore.', EXIT_USAGE);
    await (anotherNode ? addNode : createServer)(given, codes, dryRun);
  });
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

function refuseArguments([first]: readonly string[]): void {
  if (first !== undefined)
    throw new Failure(`${first} belongs to no flag. Separate the items of a list with commas.`, EXIT_USAGE);
}

/**
 * Returns the steps that enroll the hosts. The last step checks a newly enrolled key host, which cannot be
 * reached until its one-time code has been exchanged for the pre-shared key.
 */
function keySteps(site: Site, enrollments: readonly HostEnrollment[]): readonly Step[] {
  const finish = async (): Promise<void> => {
    await adoptKeys(site, enrollments);
    if (enrollsKeyHost(enrollments)) await checkKeyHost(site);
  };
  const hosts = hostsIn(site.settings).map(({ address }) => address);
  return hosts.length === 0 ? [] : [...enrollmentSteps(enrollments), ['machines', hosts.join(', '), finish]];
}

async function createServer(flags: Answers, codes: Codes, isDryRun: boolean): Promise<void> {
  const layout = layoutFor(flags.folder);
  const { settings, unit } = layout;
  const { entries, enrollments } = planEnrollments(codes, layout);
  if (entries.length > 0 && 'machines' in flags) throw refusal('Give --machine or --machines, but not both.');
  const given = entries.length === 0 ? flags : { ...flags, machines: JSON.stringify(entries) };
  const kind = kindOfFile(settings);
  if (kind !== undefined)
    throw refusal(`${settings} is for --as ${kind}. Set up its server on another machine.`);
  if (existsSync(settings)) await refuseDevelopmentData(writtenSettings(layout));
  if (await addsSignIn(layout, given)) return addSignIn(layout, given, isDryRun);
  if (existsSync(settings) && existsSync(unit)) {
    if (Object.keys(given).some((key) => key !== 'folder'))
      requireSameAnswers(planServer(withDetected(await completeAnswers(given, terminal), layout)));
    return print(
      `The server of ${settings} is set up, and nothing was changed. To check it: lockholm doctor`,
    );
  }
  const answers = await completeAnswers(given, terminal);
  if (terminal.input.isTTY) {
    const words = Object.entries(hideProxyCredentials(answers)).map(([key, answer = '']) =>
      key === 'machines' && enrollments.length > 0 ? '--machine -' : `--${key} ${quoteForShell(answer)}`,
    );
    if (codes.keyFile !== undefined) words.push(`--key-file ${quoteForShell(codes.keyFile)}`);
    const pipe = enrollments.length > 0 ? 'echo CODES | ' : '';
    print(`\nTo repeat this without questions:\n  ${pipe}lockholm init ${words.join(' ')}\n`);
  }
  const detected = withDetected(answers, layout);
  const draft = planServer(detected);
  if (existsSync(settings)) requireSameAnswers(draft);
  await checkPlan(draft, isDryRun);
  const ca = await checkIssuer(draft.settings, terminal);
  const final = ca === undefined ? detected : { ...detected, 'sign-in-ca': ca };
  const plan = planServer(final);
  if (!enrollsKeyHost(enrollments)) await checkKeyHost(plan);
  if (plan.signIn !== undefined) showAdministrators(plan.signIn);
  await runSteps(serverSteps(plan, keySteps(plan, enrollments)), isDryRun);
  if (isDryRun) print(`\n${planServer(hideProxyCredentials(final)).settingsText.trimEnd()}`);
  else showNextSteps(plan);
  showWhatToKeep(plan);
  showGrowthOfLog();
  showCostOfSeal(plan);
  showSharedDisks(plan);
  if (plan.signIn !== undefined && !isDryRun) showLoginLine(plan.settings);
}

/**
 * Adds the proxy settings from the environment to the answers. If an earlier run has written the
 * configuration file, its proxies and its CA for SSO are kept instead.
 */
function withDetected(answers: Answers, layout: Layout): Answers {
  if (!existsSync(layout.settings)) return withEnvironmentProxies(answers);
  const written = writtenSettings(layout);
  const ca = written.signInCa === null ? {} : { 'sign-in-ca': written.signInCa };
  return { ...proxyAnswers(written), ...ca, ...answers };
}

async function addNode({ folder, ...others }: Answers, codes: Codes, isDryRun: boolean): Promise<void> {
  const layout = layoutFor(folder);
  const misuse = (text: string) => new Failure(`--another-node ${text}.`, EXIT_USAGE);
  if (Object.keys(others).length > 0)
    throw misuse('takes only --folder and --machine, because the settings have all answers');
  if (!existsSync(layout.settings))
    throw misuse(`needs a copy of the first node’s settings in ${layout.settings}`);
  const site = { layout, settings: writtenSettings(layout) };
  if (site.settings.store === null) throw misuse(`needs a database, but ${layout.settings} has no store`);
  const known = hostsIn(site.settings);
  const { entries, enrollments } = planEnrollments(codes, layout, known);
  if (!isDeepStrictEqual(entries, known))
    throw misuse(`enrolls only the machines that ${layout.settings} names`);
  const secret = site.settings.keyHost === null ? 'first node’s seal' : 'key host’s pre-shared key';
  if (!existsSync(sealOrKey(site.settings)) && !enrollsKeyHost(enrollments))
    throw misuse(`needs a copy of the ${secret} in ${sealOrKey(site.settings)}`);
  await refuseDevelopmentData(site.settings);
  checkSite(site);
  if (!enrollsKeyHost(enrollments)) await checkKeyHost(site);
  if (!existsSync(layout.unit)) await requireFreePorts(site);
  await runSteps(nodeSteps(site, keySteps(site, enrollments)), isDryRun);
  if (!isDryRun) print(`\nNext:\n  ${startCommand(layout)}`);
}

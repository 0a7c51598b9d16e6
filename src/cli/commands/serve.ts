/** `lockholm serve`: starts the server, or a key, HSM or volume host, and prints how to use it. */

import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { gitCloneShellSetup } from '@lockholm/base/processes/clone-exports';
import { childEnvironment } from '@lockholm/base/processes/environment';
import { hardened } from '@lockholm/base/processes/hardening';
import { programFile } from '@lockholm/base/program-file';
import type { StartWarning } from '@lockholm/server/supervisor/check';
import type { RunningServer, ServerSummary } from '@lockholm/server/supervisor/running-server';
import { type Command, Option } from 'commander';
import { OLD_CLIENTS } from '../client/old-clients.ts';
import { findSettingsFile } from '../installation/settings-file.ts';
import { type Flags, givenFlags } from '../program/program.ts';
import { suggestHiddenOptions } from '../program/suggestions.ts';
import { EXIT_INCOMPLETE, EXIT_USAGE, Failure } from '../terminal/failure.ts';
import { print, printNotice, quoteForShell } from '../terminal/output.ts';

/** A setting that can be given on the command line. */
export interface ServeFlag {
  readonly key: string;
  readonly env: string;
  /** The placeholder for the flag's value in the help, such as `<folder>`. */
  readonly takes: string;
  readonly description: string;
  readonly defaultText: string;
}

/** The functions that main.ts supplies to start a server. Their errors are shown to the user. */
export interface ServeParts {
  readonly flags: readonly ServeFlag[];
  start(flags: Flags): Promise<RunningServer>;
  /** Returns a function that runs the configured host service until it stops, or undefined for a server. */
  findMachine(flags: Flags): (() => Promise<void>) | undefined;
  check(flags: Flags): Promise<CheckResult>;
}

interface CheckResult {
  /** The errors in the files that the settings name. */
  readonly problems: readonly string[];
  readonly warnings: readonly StartWarning[];
}

export function registerServe(program: Command, { flags, start, findMachine, check }: ServeParts): void {
  const command = program
    .command('serve')
    .description(
      'Start the server, or the host service that --as names. On SIGTERM or Ctrl-C, the server finishes its running requests and its backup, and then stops.',
    )
    .option(
      '--config <file>',
      'the YAML configuration file, whose keys are the names of these options (LOCKHOLM_CONFIG; default: ./lockholm.yaml)',
    )
    .option(
      '--check',
      'validate the configuration, the seal, the certificates and the init file, without starting the server; exit code 3 means that the server can start, but that a key store, an issuer or the XKS listener would not work, or could not be checked',
    );
  addSettingFlags(command, flags);
  hideRareFlags(command, flags);
  command.action(async (_, self) => {
    const given = givenFlags(self);
    if (given.check !== undefined) return showCheck(await check(given), given);
    const runMachine = findMachine(given);
    if (runMachine !== undefined) return runMachine();
    const served = await start(given);
    void served.ready.then(showReady);
    const { exitCode, refusal } = await served.stopped;
    if (refusal !== undefined) throw new Failure(refusal);
    process.exitCode = exitCode;
  });
}

function showCheck({ problems, warnings }: CheckResult, { config }: Flags): void {
  if (problems.length > 0) throw new Failure(problems.join('\n'), EXIT_USAGE);
  for (const { advice } of warnings) printNotice(advice);
  if (warnings.some(({ isInUse }) => isInUse))
    throw new Failure(
      'The server can start with these settings, but some of it may not work.',
      EXIT_INCOMPLETE,
    );
  const file = findSettingsFile(config);
  print(`The settings${file === undefined ? '' : ` in ${file}`} and the files that they name are valid.`);
}

/** The settings that `--help` lists. `--help-all` lists the others too. */
const COMMON = [
  'as',
  'data',
  'listen',
  'console-listen',
  'admin-listen',
  'tls',
  'tls-cert',
  'tls-key',
  'seal',
  'backup',
  'store',
  'objects',
  'dev',
];

function hideRareFlags(command: Command, flags: readonly ServeFlag[]): void {
  const rare = command.options
    .filter((option) => flags.some(({ key }) => key === option.name() && !COMMON.includes(key)))
    .map((option) => option.hideHelp());
  suggestHiddenOptions(command);
  command.option('--help-all', `also list the other ${rare.length} settings`).on('option:help-all', () => {
    for (const option of rare) option.hideHelp(false);
    command.help();
  });
}

function addSettingFlags(command: Command, flags: readonly ServeFlag[]): void {
  for (const { key, env, takes, description, defaultText } of flags)
    command.addOption(
      new Option(`--${key} ${takes}`.trimEnd(), `${description} (${env}; default: ${defaultText})`),
    );
}

/** Returns the enrollment hint that an operator's host prints when it starts. */
export const howToEnroll = (data: string): string =>
  `To enroll this host on a server: lockholm machine code --data ${quoteForShell(data)}`;

/**
 * Prints how to use the server, and sends the console's address to the parent process if there is an IPC
 * channel. `npm run up` waits for that message before it builds the console.
 */
async function showReady(served: ServerSummary): Promise<void> {
  const { version, endpoint, data, dev, consoleUrl } = served;
  const use = [...(dev ? howToUseDev(endpoint) : howToUse(served))];
  const exports = gitCloneShellSetup(data);
  if (exports !== undefined) use.push(`  ${exports}`);
  // Only `npm run up` on a terminal is known to have a reader. The output of a service or container may be
  // stored as a log, even if it is a terminal, so it must have no sign-in link.
  const isWatched = process.send !== undefined && process.stdout.isTTY;
  const notes = [...noticesOf(served), ...(await consoleLines(served, isWatched))];
  const lines = isWatched ? [...notes, '', ...use] : [...use, ...notes];
  print([`Lockholm ${version} serves ${endpoint} (data: ${data}).`, '', ...lines].join('\n'));
  if (consoleUrl !== undefined) process.send?.({ consoleUrl }, undefined, undefined, () => undefined);
}

function noticesOf({ seal, sealBesideData, dev, caBundle }: ServerSummary): readonly string[] {
  const lines: string[] = [];
  if (caBundle !== undefined) {
    lines.push(
      '',
      'To trust its certificate, set the first variable for AWS SDKs and the aws command, the second for Node programs:',
      `  AWS_CA_BUNDLE=${quoteForShell(caBundle)} aws kms list-keys`,
      `  NODE_EXTRA_CA_CERTS=${quoteForShell(caBundle)} node YOUR_PROGRAM`,
    );
  }
  if (sealBesideData && !dev) {
    lines.push(
      '',
      `The seal ${seal} is stored beside the data: anyone with this folder can read everything that it protects.`,
      'For real data, keep it on another disk or a USB drive, so that the two cannot be stolen together: stop the',
      'server, move the file, and start again with --seal set to its new path. Or see: lockholm seal add --help',
    );
  }
  if (dev) lines.push('', ...ignoredHooks(), LOCALSTACK_READY);
  return lines;
}

/** Scripts and Testcontainers modules for LocalStack wait for this line. */
const LOCALSTACK_READY = 'Ready.';
/** The folders in which a container of LocalStack finds scripts to run at its start. */
const LOCALSTACK_HOOKS = ['/etc/localstack/init', '/docker-entrypoint-initaws.d'];

const ignoredHooks = (): readonly string[] =>
  LOCALSTACK_HOOKS.filter((folder) => existsSync(folder)).map(
    (folder) => `The scripts in ${folder} are not run. See docs/getting-started/testing.md#what-to-change`,
  );

async function consoleLines(served: ServerSummary, hasLink: boolean): Promise<readonly string[]> {
  if (served.consoleUrl === undefined) return [];
  const link = hasLink ? await signInLink(served).catch(() => undefined) : undefined;
  return [
    '',
    `The console is at ${served.consoleUrl}`,
    link
      ? `Its first build takes about a minute. This link signs in once, within five minutes:\n  ${link}`
      : 'For a link that signs you in: lockholm console',
  ];
}

/**
 * Returns a sign-in link from `lockholm console`, using the access key in the data folder. Rejects if that
 * key is missing or refused. A child process makes the call, because this process holds the root key and
 * should not load an API client.
 */
async function signInLink({ data, endpoint }: ServerSummary): Promise<string> {
  const env = {
    ...childEnvironment(),
    AWS_SHARED_CREDENTIALS_FILE: join(data, 'credentials'),
    AWS_CONFIG_FILE: join(data, 'config'),
  };
  const args = [programFile('main'), 'console', '--data', data, '--endpoint-url', endpoint];
  // Run in `/`, so that no lockholm.yaml is picked up. A file in the current folder may be valid only with
  // the server's flags, and the API process could write such a file into the data folder.
  const { stdout } = await promisify(execFile)(process.execPath, hardened(args), { env, cwd: '/' });
  return stdout.trim();
}

const howToUseDev = (endpoint: string): readonly string[] => [
  'With --dev it accepts every access key and checks no signature: never keep real data here. For example:',
  `  export AWS_ENDPOINT_URL=${endpoint} AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=test`,
  // The JavaScript SDK reads only AWS_REGION, and boto3 only AWS_DEFAULT_REGION.
  '  export AWS_REGION=us-east-1 AWS_DEFAULT_REGION=us-east-1',
  '  aws kms create-key',
  OLD_CLIENTS,
];

function howToUse({ data, seal, endpoint, login, caBundle }: ServerSummary): readonly string[] {
  const credentials = join(data, 'credentials');
  const config = join(data, 'config');
  if (!existsSync(credentials) || !existsSync(config)) {
    if (login !== undefined) return [`To use it, sign in: ${login}`];
    return [
      `To make an access key: lockholm account create-access-key 000000000000 --data ${quoteForShell(data)}`,
    ];
  }
  // The API process can write both files, and an AWS client would run a `credential_process` in either. So
  // recommend the files only if the seal is in the data folder, where that process can read it anyway.
  if (dirname(seal) !== data) {
    return [
      `To use it, enter the access key from ${credentials} here, then for example: aws kms create-key`,
      `  export AWS_PROFILE=lockholm AWS_ENDPOINT_URL=${quoteForShell(endpoint)}`,
      '  aws configure --profile lockholm',
      OLD_CLIENTS,
    ];
  }
  return [
    'To use it, paste these lines into a shell, then for example: aws kms create-key',
    `  export AWS_SHARED_CREDENTIALS_FILE=${quoteForShell(credentials)}`,
    `  export AWS_CONFIG_FILE=${quoteForShell(config)}`,
    // In a Git clone, the line that sets the PATH also names the data folder.
    ...(gitCloneShellSetup(data) === undefined ? [`  export LOCKHOLM_DATA=${quoteForShell(data)}`] : []),
    // In the other cases, the profile's `ca_bundle` stops an old client.
    ...(endpoint.startsWith('https:') && caBundle === undefined ? [OLD_CLIENTS] : []),
  ];
}

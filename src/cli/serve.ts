import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { type Command, Option } from 'commander';
import { cloneExports } from '../base/processes/clone-exports.ts';
import { childEnvironment } from '../base/processes/environment.ts';
import { hardened } from '../base/processes/hardening.ts';
import { programFile } from '../base/program-file.ts';
import type { RunningServer, ServerSummary } from '../server/supervisor/running-server.ts';
import { EXIT_USAGE, Failure } from './failure.ts';
import { OLD_CLIENTS, SINGLE_PROGRAMS_ONLY } from './old-clients.ts';
import { print, quoteForShell } from './output.ts';
import { type Flags, givenFlags } from './program.ts';
import { findSettingsFile } from './settings-file.ts';

/** A setting that can be given on the command line. */
export interface ServeFlag {
  readonly key: string;
  readonly env: string;
  readonly takes: string;
  readonly description: string;
  readonly defaultText: string;
  readonly isFormer?: true;
  readonly isObsolete?: true;
}

/** The caller supplies `start`, which starts the server. Its errors are shown to the user. */
export interface ServeParts {
  readonly flags: readonly ServeFlag[];
  start(flags: Flags): Promise<RunningServer>;
  /** Unless the settings are those of a server, returns a function that runs the machine to its end. */
  findMachine(flags: Flags): (() => Promise<void>) | undefined;
  /** Returns what is wrong with the files that the settings name. */
  check(flags: Flags): Promise<readonly string[]>;
}

export function registerServe(program: Command, { flags, start, findMachine, check }: ServeParts): void {
  const command = program
    .command('serve')
    .summary('Start the server or host service')
    .description(
      'Start the server, or the host service that --as names. On SIGTERM or Ctrl-C, the server finishes its running requests and its backup, and then stops.',
    )
    .option(
      '--config <file>',
      'the YAML configuration file, whose keys are the names of these options (LOCKHOLM_CONFIG; default: ./lockholm.yaml)',
    )
    .option(
      '--check',
      'validate the configuration, the seal, the certificates and the init file, without starting the server',
    );
  addSettingFlags(command, flags);
  hideRareFlags(command, flags);
  command.action(async (_, self) => {
    const given = givenFlags(self);
    if (given.check !== undefined) return showCheck(await check(given), given);
    const runMachine = findMachine(given);
    if (runMachine !== undefined) return runMachine();
    const served = await start(given);
    void served.ready.then(async (summary) => {
      showReady(summary);
      await showConsole(summary);
    });
    const { exitCode, refusal } = await served.stopped;
    if (refusal !== undefined) throw new Failure(refusal);
    process.exitCode = exitCode;
  });
}

function showCheck(problems: readonly string[], { config }: Flags): void {
  if (problems.length > 0) throw new Failure(problems.join('\n'), EXIT_USAGE);
  const file = findSettingsFile(config);
  print(`The settings${file === undefined ? '' : ` in ${file}`} and the files that they name are valid.`);
}

/** The settings that most people need. */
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
  const hide = (isHidden: (flag: ServeFlag) => unknown) =>
    command.options
      .filter((option) => flags.some((flag) => flag.key === option.name() && isHidden(flag)))
      .map((option) => option.hideHelp());
  const isListed = ({ isFormer, isObsolete }: ServeFlag) => !isFormer && !isObsolete;
  hide((flag) => !isListed(flag));
  const rare = hide((flag) => isListed(flag) && !COMMON.includes(flag.key));
  command.option('--help-all', `also list the other ${rare.length} settings`).on('option:help-all', () => {
    for (const option of rare) option.hideHelp(false);
    command.help();
  });
}

export function addSettingFlags(command: Command, flags: readonly ServeFlag[]): void {
  for (const { key, env, takes, description, defaultText } of flags)
    command.addOption(
      new Option(`--${key} ${takes}`.trimEnd(), `${description} (${env}; default: ${defaultText})`),
    );
}

/** Returns the advice that a machine of the operator prints at its start. */
export const howToAdmit = (data: string): string =>
  `To enroll this host on a server: lockholm machine code --data ${quoteForShell(data)}`;

function showReady(served: ServerSummary): void {
  const { version, endpoint, data, seal, sealBesideData, dev, caBundle } = served;
  const use = dev ? howToUseDev(endpoint) : howToUse(served);
  const lines = [`Lockholm ${version} serves ${endpoint} (data: ${data}).`, '', ...use];
  const exports = cloneExports(data);
  if (exports !== undefined) lines.push('For the lockholm command, also paste this one:', `  ${exports}`);
  lines.push(OLD_CLIENTS);
  if (caBundle !== undefined) {
    lines.push(
      '',
      'To trust its certificate, set the first variable for AWS SDKs and the aws command, the second for Node programs:',
      `  AWS_CA_BUNDLE=${quoteForShell(caBundle)} aws kms list-keys`,
      `  NODE_EXTRA_CA_CERTS=${quoteForShell(caBundle)} node YOUR_PROGRAM`,
      SINGLE_PROGRAMS_ONLY,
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
  print(lines.join('\n'));
}

/** Scripts and Testcontainers modules for LocalStack wait for this line. */
const LOCALSTACK_READY = 'Ready.';
/** The folders in which a container of LocalStack finds scripts to run at its start. */
const LOCALSTACK_HOOKS = ['/etc/localstack/init', '/docker-entrypoint-initaws.d'];

const ignoredHooks = (): readonly string[] =>
  LOCALSTACK_HOOKS.filter((folder) => existsSync(folder)).map(
    (folder) => `The scripts in ${folder} are not run. See docs/getting-started/testing.md#what-to-change`,
  );

/**
 * `npm run up` starts the server with a channel, on which it waits for the console's address before it builds
 * that.
 */
async function showConsole(served: ServerSummary): Promise<void> {
  const { consoleUrl } = served;
  if (consoleUrl === undefined) return;
  // The output of a service or a container is a log, even if it is a terminal.
  const isWatched = process.send !== undefined && process.stdout.isTTY;
  const link = isWatched ? await signInLink(served).catch(() => undefined) : undefined;
  print(`\nThe console is at ${consoleUrl}`);
  print(
    link
      ? `This link signs in once, within five minutes:\n  ${link}`
      : 'For a link that signs you in: lockholm console',
  );
  process.send?.({ consoleUrl }, undefined, undefined, () => undefined);
}

/**
 * Runs `lockholm console`, with the access key that the user can read in the data folder. Rejects if that is
 * missing or refused. It is another process, because this one has the root key and should load no client of
 * the APIs.
 */
async function signInLink({ data, endpoint }: ServerSummary): Promise<string> {
  const env = {
    ...childEnvironment(),
    LOCKHOLM_DATA: data,
    AWS_SHARED_CREDENTIALS_FILE: join(data, 'credentials'),
    AWS_CONFIG_FILE: join(data, 'config'),
  };
  const args = [programFile('main'), 'console', '--endpoint-url', endpoint];
  // A lockholm.yaml in the current folder may be valid only with the server's flags, and the front could
  // write one into the data folder.
  const { stdout } = await promisify(execFile)(process.execPath, hardened(args), { env, cwd: '/' });
  return stdout.trim();
}

const howToUseDev = (endpoint: string): readonly string[] => [
  'With --dev it accepts every access key and checks no signature: never keep real data here. For example:',
  `  export AWS_ENDPOINT_URL=${endpoint} AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=test`,
  // JavaScript reads only the first, and boto3 only the second.
  '  export AWS_REGION=us-east-1 AWS_DEFAULT_REGION=us-east-1',
  '  aws kms create-key',
];

function howToUse({ data, seal, endpoint, login }: ServerSummary): readonly string[] {
  const credentials = join(data, 'credentials');
  const config = join(data, 'config');
  if (!existsSync(credentials) || !existsSync(config)) {
    if (login !== undefined) return [`To use it, sign in: ${login}`];
    return [
      `To make an access key: lockholm account create-access-key 000000000000 --data ${quoteForShell(data)}`,
    ];
  }
  // The front writes both files, and an AWS client runs the `credential_process` of either.
  // That gains it nothing only if it can read the seal anyway.
  if (dirname(seal) !== data) {
    return [
      `To use it, enter the access key from ${credentials} here, then for example: aws kms create-key`,
      `  export AWS_PROFILE=lockholm AWS_ENDPOINT_URL=${quoteForShell(endpoint)}`,
      '  aws configure --profile lockholm',
    ];
  }
  return [
    'To use it, paste these two lines into a shell, then for example: aws kms create-key',
    `  export AWS_SHARED_CREDENTIALS_FILE=${quoteForShell(credentials)}`,
    `  export AWS_CONFIG_FILE=${quoteForShell(config)}`,
  ];
}

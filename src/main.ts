#!/usr/bin/env node
/**
 * The entry point of the `lockholm` command. It maps each command name to the module that implements it, and
 * supplies the commands with the server code that they need. Modules are imported on demand, so that commands
 * start quickly and the server process loads only its own code.
 */
import type { Command } from 'commander';
import { findUntrustedPart } from './base/files/trusted-path.ts';
import { assertDefined } from './base/ids.ts';
import { proxiesIn, withCommandProxies } from './base/net/proxy.ts';
import type { BackupSettings } from './cli/commands/backup/bucket.ts';
import type { HsmHostParts } from './cli/commands/machine/hsm-host.ts';
import type { KeyHostParts } from './cli/commands/machine/key-host.ts';
import type { VolumeHostParts } from './cli/commands/machine/volume-host.ts';
import type { ServeFlag } from './cli/commands/serve.ts';
import { asUsageError, findSettingsFile } from './cli/installation/settings-file.ts';
import { type Register, registerCommands } from './cli/program/command-tree.ts';
import { type Flags, newProgram, resolveDataFolders, runProgram } from './cli/program/program.ts';
import { addVersionFlag } from './cli/program/version.ts';
import { EXIT_USAGE, Failure } from './cli/terminal/failure.ts';
import type { KindName } from './server/platform/machines/names.ts';
import { backupBucket } from './server/settings/backup.ts';
import { loadDataFolder, loadSettings, type Settings, type WrittenRow } from './server/settings/settings.ts';
import { IN_MEMORY, writtenRows } from './server/settings/table.ts';

const { argv, env } = process;
// By default, SIGUSR1 makes Node open its debugger on a port that every user of the machine can reach.
process.on('SIGUSR1', () => undefined);
/** Loads the settings from the flags, the environment, and the configuration file that applies. */
const settingsFor = (flags: Flags): Settings =>
  readSettings({ ...flags, config: findSettingsFile(flags.config) });
/** Like `settingsFor`, for commands that may unseal the root key and so may run the seal's programs. */
function serverSettingsFor(flags: Flags): Settings {
  const config = findSettingsFile(flags.config);
  const settings = readSettings({ ...flags, config });
  // Unsealing can run a configured program or PKCS#11 module, before multi-party approval can check the
  // settings. So refuse those settings if another user can change the configuration file.
  const namesProgram = settings.sealCommand !== null || settings.sealPkcs11 !== null;
  const part = namesProgram && config !== undefined ? findUntrustedPart(config) : undefined;
  if (part === undefined) return settings;
  throw new Failure(
    `seal-command and seal-pkcs11 run code as the server's user, but another user can change ${part}, and so the ` +
      "settings. Give it to root or the server's user, and run chmod go-w on it.",
    EXIT_USAGE,
  );
}
/** Loads the settings without searching for a configuration file. */
const readSettings = (flags: Flags): Settings =>
  asUsageError(() => loadSettings({ flags, env, cwd: process.cwd() }));
const startProblems = async (settings: Settings): Promise<readonly string[]> =>
  (await import('./server/processes/supervisor/check.ts')).findStartProblems(settings);
/** Whether a setting can be given as a command-line flag. `row` is the setting's definition. */
const isFlag = (row: WrittenRow): row is WrittenRow & ServeFlag => row.takes !== undefined;
const flags = writtenRows.filter(isFlag);

const backupSettings: BackupSettings = {
  flags,
  seal: (given) => settingsFor(given).seal,
  hasKeyHost: (given) => settingsFor(given).keyHost !== null,
  requireSealOpens: async (given, point, findShares) =>
    (await import('./server/processes/key-host/commands.ts')).checkSealOpens(
      serverSettingsFor(given),
      point,
      findShares,
    ),
  store: settingsFor,
  bucket: (given, backup) =>
    assertDefined(backupBucket(withCommandProxies(settingsFor({ ...given, backup }))), 'bucket'),
  proxies: (given) => proxiesIn(withCommandProxies(settingsFor(given))),
  key: async (given, findShares) =>
    (await import('./server/processes/key-host/commands.ts')).fetchBackupKey(settingsFor(given), findShares),
};

const keyHost: KeyHostParts = {
  async start(given) {
    const { serveKeys } = await import('./server/processes/key-host/serve.ts');
    return serveKeys(serverSettingsFor(given), () => serverSettingsFor(given));
  },
};
// A lockholm.yaml in the current folder may belong to a server. HSM hosts and volume hosts therefore read a
// configuration file only if the user names it.
const hsmHost: HsmHostParts = {
  inspect: async (given) =>
    (await import('./server/processes/supervisor/serve-hsms.ts')).inspectBeforeStart(readSettings(given)),
  start: async (given, backupTarget) =>
    (await import('./server/processes/supervisor/serve-hsms.ts')).serveHsms(
      readSettings(given),
      backupTarget,
    ),
};
const volumeHost: VolumeHostParts = {
  start: async (given) =>
    (await import('./server/processes/supervisor/serve-volumes.ts')).serveVolumes(readSettings(given)),
};

type Runner = (given: Flags, settings: Settings) => Promise<void>;
const runHsms: Runner = async (given, { servers }) =>
  (await import('./cli/commands/machine/hsm-host.ts')).runHsmHost(hsmHost, given, servers);

/** The function with which `serve` runs each kind of host. Each imports only its own code. */
const runners: Readonly<Record<KindName, Runner>> = {
  'key-host': async (given) =>
    (await import('./cli/commands/machine/key-host.ts')).runKeyHost(keyHost, given),
  'hsm-host': runHsms,
  'tenant-hsm-host': runHsms,
  'volume-host': async (given) =>
    (await import('./cli/commands/machine/volume-host.ts')).runVolumeHost(volumeHost, given),
};

/** The function that registers each command, by the command's name. */
const commands = new Map<string, Register>([
  [
    'serve',
    async (program) => {
      const { registerServe } = await import('./cli/commands/serve.ts');
      registerServe(program, {
        flags,
        async check(given) {
          const settings = serverSettingsFor(given);
          const checks = await import('./server/processes/supervisor/check.ts');
          if (settings.as !== 'server') return { problems: checks.findHostProblems(settings), warnings: [] };
          const problems = await checks.findStartProblems(settings);
          return { problems, warnings: problems.length > 0 ? [] : await checks.findStartWarnings(settings) };
        },
        findMachine(given) {
          const settings = serverSettingsFor(given);
          const { as } = settings;
          const config = findSettingsFile(given.config);
          return as === 'server' ? undefined : () => runners[as]({ ...given, config }, settings);
        },
        async start(given) {
          const { serve } = await import('./server/processes/supervisor/serve.ts');
          const settings = serverSettingsFor(given);
          const file = () => findSettingsFile(given.config);
          const openKeys =
            settings.keyHost === null
              ? (await import('./server/processes/supervisor/local-keys.ts')).openLocalKeys
              : (await import('./server/processes/key-host/client.ts')).openKeyHost;
          if (settings.data !== IN_MEMORY)
            return serve(settings, () => serverSettingsFor(given), file, openKeys);
          const { inTemporaryFolder } = await import('./server/processes/supervisor/temporary-data.ts');
          return inTemporaryFolder((data) => {
            const read = () => serverSettingsFor({ ...given, data });
            return serve(read(), read, file, openKeys);
          });
        },
      });
    },
  ],
  ['init', async (program) => (await import('./cli/commands/init/index.ts')).registerInit(program)],
  ['status', async (program) => (await import('./cli/commands/status/index.ts')).registerStatus(program)],
  [
    'doctor',
    async (program) =>
      (await import('./cli/commands/doctor/index.ts')).registerDoctor(program, {
        settings: settingsFor,
        startProblems,
        describeSeal: async (settings) =>
          (await import('./server/processes/key-host/commands.ts')).readSealState(settings),
      }),
  ],
  ['login', async (program) => (await import('./cli/commands/login/index.ts')).registerLogin(program)],
  ['logout', async (program) => (await import('./cli/commands/logout.ts')).registerLogout(program)],
  ['console', async (program) => (await import('./cli/commands/console.ts')).registerConsole(program)],
  ['migrate', async (program) => (await import('./cli/commands/migrate/index.ts')).registerMigrate(program)],
  ['key', async (program) => (await import('./cli/commands/key/index.ts')).registerKey(program)],
  [
    'key-store',
    async (program) => (await import('./cli/commands/key-store/index.ts')).registerKeyStore(program),
  ],
  ['xks', async (program) => (await import('./cli/commands/xks/index.ts')).registerXks(program)],
  ['volume', async (program) => (await import('./cli/commands/volume/index.ts')).registerVolume(program)],
  ['account', async (program) => (await import('./cli/commands/account/index.ts')).registerAccount(program)],
  [
    'account access-key',
    async (program) =>
      (await import('./cli/commands/account/access-key/index.ts')).registerAccessKey(program),
  ],
  [
    'custodians',
    async (program) => (await import('./cli/commands/custodians/index.ts')).registerCustodians(program),
  ],
  [
    'custodians approve',
    async (program) => (await import('./cli/commands/custodians/approve.ts')).registerApprove(program),
  ],
  [
    'custodians run',
    async (program) => (await import('./cli/commands/custodians/run.ts')).registerRun(program),
  ],
  [
    'custodians review',
    async (program) => (await import('./cli/commands/custodians/review.ts')).registerReview(program),
  ],
  ['audit', async (program) => (await import('./cli/commands/audit/index.ts')).registerAudit(program)],
  [
    'backup',
    async (program) =>
      (await import('./cli/commands/backup/index.ts')).registerBackup(
        program,
        backupSettings,
        async (given, options) =>
          (await import('./server/processes/drill/run.ts')).runDrill(serverSettingsFor(given), options),
        (given) => async (options, closing) =>
          (await import('./server/processes/drill/retrieval.ts')).openRetrieval(
            serverSettingsFor(given),
            options,
            closing,
          ),
      ),
  ],
  [
    'recover',
    async (program) =>
      (await import('./cli/commands/recover/index.ts')).registerRecover(program, backupSettings),
  ],
  [
    'seal',
    async (program) =>
      (await import('./cli/commands/seal/index.ts')).registerSeal(program, async (given) => {
        const settings = serverSettingsFor(given);
        await (await import('./keys/seal/create.ts')).createSeal(settings);
        return settings.seal;
      }),
  ],
  ['seal unseal', async (program) => (await import('./cli/commands/seal/unseal.ts')).registerUnseal(program)],
  [
    'seal move',
    async (program) => (await import('./cli/commands/seal/move.ts')).registerMove(program, serverSettingsFor),
  ],
  ['machine', async (program) => (await import('./cli/commands/machine/index.ts')).registerMachines(program)],
  ['machine add', async (program) => (await import('./cli/commands/machine/add.ts')).registerAdd(program)],
  [
    'machine code',
    async (program) => (await import('./cli/commands/machine/code.ts')).registerCode(program, settingsFor),
  ],
  [
    'machine revoke-access',
    async (program) =>
      (await import('./cli/commands/machine/revoke-access.ts')).registerRevokeAccess(program, settingsFor),
  ],
  ['key rekey', async (program) => (await import('./cli/commands/key/rekey.ts')).registerRekey(program)],
  ['orders', async (program) => (await import('./cli/commands/orders/index.ts')).registerOrders(program)],
  ['custody', async (program) => (await import('./cli/commands/custody/index.ts')).registerCustody(program)],
  ['hsm', async (program) => (await import('./cli/commands/hsm/index.ts')).registerHsm(program)],
  ['policy', async (program) => (await import('./cli/commands/policy/index.ts')).registerPolicy(program)],
  [
    'admin',
    async (program) =>
      program
        .command('admin')
        .summary('Configure, upgrade and maintain the server')
        .description(
          'Change settings, upgrade the database, set storage limits, and check stored data for damage. Run these commands on the server, as the operator.',
        ),
  ],
  [
    'admin wait',
    async (program) => (await import('./cli/commands/admin/wait.ts')).registerWait(program, settingsFor),
  ],
  ['admin set', async (program) => (await import('./cli/commands/admin/set.ts')).registerSet(program)],
  [
    'admin reload',
    async (program) => (await import('./cli/commands/admin/reload.ts')).registerReload(program),
  ],
  [
    'admin upgrade',
    async (program) =>
      (await import('./cli/commands/admin/upgrade.ts')).registerUpgrade(program, settingsFor),
  ],
  [
    'admin domain',
    async (program) => (await import('./cli/commands/admin/domain/index.ts')).registerDomain(program),
  ],
  [
    'admin storage',
    async (program) => (await import('./cli/commands/admin/storage/index.ts')).registerStorage(program),
  ],
  ['admin scrub', async (program) => (await import('./cli/commands/admin/scrub.ts')).registerScrub(program)],
  [
    'admin clock',
    async (program) => (await import('./cli/commands/admin/clock/index.ts')).registerClock(program),
  ],
  [
    'admin completion',
    async (program) =>
      (await import('./cli/commands/admin/completion.ts')).registerCompletion(program, () => programFor([])),
  ],
]);

/** The `serve` process holds the root key, so it loads no code that only other commands need. */
const isServe = argv[2] === 'serve';

/**
 * Returns a program with the commands that the arguments `words` need. If `words` is empty, the program has
 * all commands, as the generator of the CLI reference requires.
 */
export async function programFor(words: readonly string[]): Promise<Command> {
  const program = addVersionFlag(newProgram(), words);
  // Commander prints the version before it looks for a command.
  if (words.includes('--version') && !words.includes('--')) return program;
  const layout = isServe ? undefined : await import('./cli/terminal/help-layout.ts');
  if (layout !== undefined) program.configureHelp(layout.helpLayout);
  await registerCommands(program, commands, words, layout?.HEADINGS);
  if (!isServe) (await import('./cli/program/operator-commands.ts')).markOperatorCommands(program);
  if (words.some((word) => ['help', '-h', '--help', '--help-all'].includes(word)))
    (await import('./cli/program/add-examples.ts')).addExamples(program);
  if (!isServe) await (await import('./cli/program/guesses.ts')).addGuessHint(program, words);
  return program;
}

const program = await programFor(argv.slice(2));
if (process.platform === 'win32')
  (await import('./cli/program/server-commands.ts')).refuseServerCommands(program);
resolveDataFolders(program, (given, isEmergency) => {
  if (!isEmergency) return settingsFor(given).data;
  const flags = { ...given, config: findSettingsFile(given.config) };
  return asUsageError(() => loadDataFolder({ flags, env, cwd: process.cwd() }));
});
if (isServe) process.exitCode = await runProgram(program, argv, env);
else {
  using _ = (await import('./cli/terminal/partial-changes.ts')).reportPartialChanges(program);
  const { resolveAccountNames } = await import('./cli/client/id-arguments.ts');
  resolveAccountNames(program, () => import('./cli/client/operator-client.ts'));
  process.exitCode = await runProgram(program, argv, env);
}

#!/usr/bin/env node
import { findUntrustedPart } from '@lockholm/base/files/trusted-path';
import { assertDefined } from '@lockholm/base/ids';
import { proxiesIn, withCommandProxies } from '@lockholm/base/net/proxy';
import type { BackupSettings } from '@lockholm/cli/commands/backup/bucket';
import type { HsmHostParts } from '@lockholm/cli/commands/machine/hsm-host';
import type { KeyHostParts } from '@lockholm/cli/commands/machine/key-host';
import type { VolumeHostParts } from '@lockholm/cli/commands/machine/volume-host';
import type { ServeFlag } from '@lockholm/cli/commands/serve';
import { asUsageError, findSettingsFile } from '@lockholm/cli/installation/settings-file';
import { requireNamedFile } from '@lockholm/cli/installation/unnamed-file';
import { type Register, registerCommands } from '@lockholm/cli/program/command-tree';
import { type Flags, newProgram, resolveDataFolders, runProgram } from '@lockholm/cli/program/program';
import { addVersionFlag } from '@lockholm/cli/program/version';
import { EXIT_USAGE, Failure } from '@lockholm/cli/terminal/failure';
import type { KindName } from '@lockholm/platform/machines/names';
import type { DrillOptions } from '@lockholm/server/drill/contract';
import { backupBucket } from '@lockholm/settings/backup';
import { loadDataFolder, loadSettings, type Settings, type WrittenRow } from '@lockholm/settings/settings';
import { IN_MEMORY, writtenRows } from '@lockholm/settings/table';
/**
 * The entry point of the `lockholm` command. It maps each command name to the module that implements it, and
 * supplies the commands with the server code that they need. Modules are imported on demand, so that commands
 * start quickly and the server process loads only its own code.
 */
import type { Command } from 'commander';

const { argv, env } = process;
// By default, SIGUSR1 makes Node open its debugger on a port that every user of the machine can reach.
process.on('SIGUSR1', () => undefined);
/**
 * Loads the settings from the flags, the environment, and the configuration file that applies. A stranger may
 * have written that file, so the caller MUST NOT run its programs, or send credentials to its addresses.
 */
const untrustedSettingsFor = (flags: Flags): Settings =>
  readSettings({ ...flags, config: findSettingsFile(flags.config) });
/** Like `untrustedSettingsFor`, but refuses such programs and addresses unless the user has named the file. */
function settingsFor(flags: Flags): Settings {
  const settings = untrustedSettingsFor(flags);
  requireNamedFile(flags.config);
  return settings;
}
/** Like `settingsFor`, for commands that may unseal the root key and so may run the seal's programs. */
function serverSettingsFor(flags: Flags): Settings {
  const config = findSettingsFile(flags.config);
  const settings = settingsFor(flags);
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
  (await import('@lockholm/server/supervisor/check')).findStartProblems(settings);
/** Whether a setting can be given as a command-line flag. `row` is the setting's definition. */
const isFlag = (row: WrittenRow): row is WrittenRow & ServeFlag => row.takes !== undefined;
const flags = writtenRows.filter(isFlag);

const backupSettings: BackupSettings = {
  flags,
  seal: (given) => settingsFor(given).seal,
  hasKeyHost: (given) => settingsFor(given).keyHost !== null,
  requireSealOpens: async (given, point, findShares) =>
    (await import('@lockholm/server/key-host/commands')).checkSealOpens(
      serverSettingsFor(given),
      point,
      findShares,
    ),
  store: settingsFor,
  bucket: (given, backup) =>
    assertDefined(backupBucket(withCommandProxies(settingsFor({ ...given, backup }))), 'bucket'),
  proxies: (given) => proxiesIn(withCommandProxies(settingsFor(given))),
  key: async (given, findShares) =>
    (await import('@lockholm/server/key-host/commands')).fetchBackupKey(settingsFor(given), findShares),
};

const runDrill = async (given: Flags, options: DrillOptions) =>
  (await import('@lockholm/server/drill/run')).runDrill(serverSettingsFor(given), options);

const keyHost: KeyHostParts = {
  async start(given) {
    const { serveKeys } = await import('@lockholm/server/key-host/serve');
    return serveKeys(serverSettingsFor(given), () => serverSettingsFor(given));
  },
};
// A lockholm.yaml in the current folder may belong to a server. HSM hosts and volume hosts therefore read a
// configuration file only if the user names it.
const hsmHost: HsmHostParts = {
  inspect: async (given) =>
    (await import('@lockholm/server/supervisor/serve-hsms')).inspectBeforeStart(readSettings(given)),
  start: async (given, backupTarget) =>
    (await import('@lockholm/server/supervisor/serve-hsms')).serveHsms(readSettings(given), backupTarget),
};
const volumeHost: VolumeHostParts = {
  start: async (given) =>
    (await import('@lockholm/server/supervisor/serve-volumes')).serveVolumes(readSettings(given)),
};

type Runner = (given: Flags, settings: Settings) => Promise<void>;
const runHsms: Runner = async (given, settings) =>
  (await import('@lockholm/cli/commands/machine/hsm-host')).runHsmHost(hsmHost, given, settings);

/** The function with which `serve` runs each kind of host. Each imports only its own code. */
const runners: Readonly<Record<KindName, Runner>> = {
  'key-host': async (given) =>
    (await import('@lockholm/cli/commands/machine/key-host')).runKeyHost(keyHost, given),
  'hsm-host': runHsms,
  'tenant-hsm-host': runHsms,
  'volume-host': async (given) =>
    (await import('@lockholm/cli/commands/machine/volume-host')).runVolumeHost(volumeHost, given),
};

/** The function that registers each command, by the command's name. */
const commands = new Map<string, Register>([
  [
    'serve',
    async (program) => {
      const { registerServe } = await import('@lockholm/cli/commands/serve');
      registerServe(program, {
        flags,
        async check(given) {
          const settings = serverSettingsFor(given);
          const checks = await import('@lockholm/server/supervisor/check');
          if (settings.as !== 'server') return { problems: checks.findHostProblems(settings), warnings: [] };
          const problems = await checks.findStartProblems(settings, findSettingsFile(given.config));
          return { problems, warnings: problems.length > 0 ? [] : await checks.findStartWarnings(settings) };
        },
        findMachine(given) {
          const settings = serverSettingsFor(given);
          const { as } = settings;
          const config = findSettingsFile(given.config);
          return as === 'server' ? undefined : () => runners[as]({ ...given, config }, settings);
        },
        async start(given) {
          const { serve } = await import('@lockholm/server/supervisor/serve');
          const settings = serverSettingsFor(given);
          const file = () => findSettingsFile(given.config);
          const openKeys =
            settings.keyHost === null
              ? (await import('@lockholm/server/supervisor/local-keys')).openLocalKeys
              : (await import('@lockholm/server/key-host/client')).openKeyHost;
          if (settings.data !== IN_MEMORY)
            return serve(settings, () => serverSettingsFor(given), file, openKeys);
          const { inTemporaryFolder } = await import('@lockholm/server/supervisor/temporary-data');
          return inTemporaryFolder((data) => {
            const read = () => serverSettingsFor({ ...given, data });
            return serve(read(), read, file, openKeys);
          });
        },
      });
    },
  ],
  ['init', async (program) => (await import('@lockholm/cli/commands/init')).registerInit(program)],
  [
    'status',
    async (program) =>
      (await import('@lockholm/cli/commands/status')).registerStatus(program, untrustedSettingsFor),
  ],
  [
    'doctor',
    async (program) =>
      (await import('@lockholm/cli/commands/doctor')).registerDoctor(program, {
        settings: settingsFor,
        startProblems,
        describeSeal: async (settings) =>
          (await import('@lockholm/server/key-host/commands')).readSealState(settings),
      }),
  ],
  ['login', async (program) => (await import('@lockholm/cli/commands/login')).registerLogin(program)],
  ['logout', async (program) => (await import('@lockholm/cli/commands/logout')).registerLogout(program)],
  ['console', async (program) => (await import('@lockholm/cli/commands/console')).registerConsole(program)],
  ['migrate', async (program) => (await import('@lockholm/cli/commands/migrate')).registerMigrate(program)],
  ['key', async (program) => (await import('@lockholm/cli/commands/key')).registerKey(program)],
  [
    'key-store',
    async (program) => (await import('@lockholm/cli/commands/key-store')).registerKeyStore(program),
  ],
  ['xks', async (program) => (await import('@lockholm/cli/commands/xks')).registerXks(program)],
  ['volume', async (program) => (await import('@lockholm/cli/commands/volume')).registerVolume(program)],
  ['account', async (program) => (await import('@lockholm/cli/commands/account')).registerAccount(program)],
  [
    'account access-key',
    async (program) => (await import('@lockholm/cli/commands/account/access-key')).registerAccessKey(program),
  ],
  [
    'custodians',
    async (program) => (await import('@lockholm/cli/commands/custodians')).registerCustodians(program),
  ],
  [
    'custodians approve',
    async (program) => (await import('@lockholm/cli/commands/custodians/approve')).registerApprove(program),
  ],
  [
    'custodians run',
    async (program) => (await import('@lockholm/cli/commands/custodians/run')).registerRun(program),
  ],
  [
    'custodians review',
    async (program) => (await import('@lockholm/cli/commands/custodians/review')).registerReview(program),
  ],
  ['audit', async (program) => (await import('@lockholm/cli/commands/audit')).registerAudit(program)],
  [
    'backup',
    async (program) =>
      (await import('@lockholm/cli/commands/backup')).registerBackup(
        program,
        backupSettings,
        runDrill,
        (given) => async (options, closing) =>
          (await import('@lockholm/server/drill/retrieval')).openRetrieval(
            serverSettingsFor(given),
            options,
            closing,
          ),
      ),
  ],
  [
    'recover',
    async (program) =>
      (await import('@lockholm/cli/commands/recover')).registerRecover(program, backupSettings, runDrill),
  ],
  [
    'seal',
    async (program) =>
      (await import('@lockholm/cli/commands/seal')).registerSeal(program, async (given) => {
        const settings = serverSettingsFor(given);
        await (await import('@lockholm/keys/seal/create')).createSeal(settings);
        return settings.seal;
      }),
  ],
  [
    'seal unseal',
    async (program) => (await import('@lockholm/cli/commands/seal/unseal')).registerUnseal(program),
  ],
  [
    'seal move',
    async (program) =>
      (await import('@lockholm/cli/commands/seal/move')).registerMove(program, serverSettingsFor),
  ],
  ['machine', async (program) => (await import('@lockholm/cli/commands/machine')).registerMachines(program)],
  [
    'machine add',
    async (program) => (await import('@lockholm/cli/commands/machine/add')).registerAdd(program),
  ],
  [
    'machine code',
    async (program) =>
      (await import('@lockholm/cli/commands/machine/code')).registerCode(program, untrustedSettingsFor),
  ],
  [
    'machine revoke-access',
    async (program) =>
      (await import('@lockholm/cli/commands/machine/revoke-access')).registerRevokeAccess(
        program,
        untrustedSettingsFor,
      ),
  ],
  ['key rekey', async (program) => (await import('@lockholm/cli/commands/key/rekey')).registerRekey(program)],
  ['orders', async (program) => (await import('@lockholm/cli/commands/orders')).registerOrders(program)],
  ['custody', async (program) => (await import('@lockholm/cli/commands/custody')).registerCustody(program)],
  ['hsm', async (program) => (await import('@lockholm/cli/commands/hsm')).registerHsm(program)],
  ['policy', async (program) => (await import('@lockholm/cli/commands/policy')).registerPolicy(program)],
  [
    'admin',
    async (program) =>
      program
        .command('admin')
        .description(
          'Change settings, upgrade the database, set storage limits, and check stored data for damage. Run these commands on the server, as the operator.',
        ),
  ],
  [
    'admin wait',
    async (program) =>
      (await import('@lockholm/cli/commands/admin/wait')).registerWait(program, untrustedSettingsFor),
  ],
  ['admin set', async (program) => (await import('@lockholm/cli/commands/admin/set')).registerSet(program)],
  [
    'admin reload',
    async (program) => (await import('@lockholm/cli/commands/admin/reload')).registerReload(program),
  ],
  [
    'admin heartbeat',
    async (program) =>
      (await import('@lockholm/cli/commands/admin/heartbeat')).registerHeartbeat(program, settingsFor),
  ],
  [
    'admin upgrade',
    async (program) =>
      (await import('@lockholm/cli/commands/admin/upgrade')).registerUpgrade(program, settingsFor),
  ],
  [
    'admin domain',
    async (program) => (await import('@lockholm/cli/commands/admin/domain')).registerDomain(program),
  ],
  [
    'admin storage',
    async (program) => (await import('@lockholm/cli/commands/admin/storage')).registerStorage(program),
  ],
  [
    'admin scrub',
    async (program) => (await import('@lockholm/cli/commands/admin/scrub')).registerScrub(program),
  ],
  ['admin ca', async (program) => (await import('@lockholm/cli/commands/admin/ca')).registerCa(program)],
  [
    'admin clock',
    async (program) => (await import('@lockholm/cli/commands/admin/clock')).registerClock(program),
  ],
  [
    'admin completion',
    async (program) =>
      (await import('@lockholm/cli/commands/admin/completion')).registerCompletion(program, () =>
        programFor([]),
      ),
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
  const layout = isServe ? undefined : await import('@lockholm/cli/terminal/help-layout');
  if (layout !== undefined) program.configureHelp(layout.helpLayout);
  await registerCommands(program, commands, words, layout?.HEADINGS);
  if (!isServe) (await import('@lockholm/cli/program/operator-commands')).markOperatorCommands(program);
  const asksForHelp = words.some((word) => ['help', '-h', '--help', '--help-all'].includes(word));
  // A group also prints its help if it is given no subcommand.
  if (asksForHelp || !isServe) (await import('@lockholm/cli/program/previews')).labelPreviews(program);
  if (asksForHelp) (await import('@lockholm/cli/program/add-examples')).addExamples(program);
  if (!isServe) await (await import('@lockholm/cli/program/guesses')).addGuessHint(program, words);
  return program;
}

// Without arguments, the program prints its help.
const program = await programFor(argv.length > 2 ? argv.slice(2) : ['help']);
if (process.platform === 'win32')
  (await import('@lockholm/cli/program/server-commands')).refuseServerCommands(program);
resolveDataFolders(program, (given, isEmergency) => {
  if (!isEmergency) return untrustedSettingsFor(given).data;
  const flags = { ...given, config: findSettingsFile(given.config) };
  return asUsageError(() => loadDataFolder({ flags, env, cwd: process.cwd() }));
});
if (isServe) process.exitCode = await runProgram(program, argv, env);
else {
  using _ = (await import('@lockholm/cli/terminal/partial-changes')).reportPartialChanges(program);
  const { resolveAccountNames } = await import('@lockholm/cli/client/id-arguments');
  resolveAccountNames(program, () => import('@lockholm/cli/client/operator-client'));
  process.exitCode = await runProgram(program, argv, env);
}

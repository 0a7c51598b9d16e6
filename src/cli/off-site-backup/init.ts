/**
 * `lockholm init --as off-site-backup`, the first of the three commands in
 * docs/operations/off-site-backups.md. It prepares a machine that will pull the server's backup, and prints
 * the code (a public SSH key) with which the server enrolls that machine. It starts nothing, and does not
 * change where an earlier setup pulls from or to.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, lstatSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { replaceFileDurably, syncFolder } from '@lockholm/base/files/durable-file';
import { assertDefined } from '@lockholm/base/ids';
import { programFolder } from '@lockholm/base/program-file';
import { SYSTEM_FILE } from '../installation/settings-file.ts';
import type { Flags } from '../program/program.ts';
import type { Question } from '../setup/questions.ts';
import { ensureFile, makePrivate, PRIVATE, runSteps, type Step } from '../setup/steps.ts';
import { hasSystemd } from '../setup/summary.ts';
import { Failure } from '../terminal/failure.ts';
import { print } from '../terminal/output.ts';
import { refusal } from '../terminal/refusal.ts';
import { formatEnrollmentCode, OFF_SITE_BACKUP } from './code.ts';
import { askQuestions } from './prompts.ts';
import {
  canRun,
  PENDING_CONFIG,
  PULL,
  PULL_CONFIG,
  readVariables,
  runTool,
  withVariables,
} from './pull-service.ts';

const HOME = `/var/lib/${PULL}`;
const UNITS = '/etc/systemd/system';
/** The installation folder that the units in packaging/ assume. */
const USUAL_PACKAGE = '/opt/lockholm';

/** A path that needs no quoting in a unit or an environment file. */
const PLAIN_PATH = /^[\w/.+@-]+$/;
/** The sandbox of the service hides these folders. */
const HIDDEN = /^\/(?:dev|home|root|run\/user|tmp|var\/tmp)(?:\/|$)/;
/** The sandbox of the service makes these folders read-only. */
const READ_ONLY = /^\/(?:boot|efi|etc|usr)(?:\/|$)/;
/** `[USER@]HOST[:PORT]`. No part begins with a dash, which SSH would read as an option. */
const SERVER = /^(?:(\w[\w.-]{0,31})@)?(\w[\w.-]{0,252}|\[[\da-fA-F:.]{2,45}\])(?::([1-9]\d{0,4}))?$/;

const questions: readonly Question[] = [
  {
    key: 'server',
    takes: '<host>',
    text: 'the name or address of the server, for SSH',
    parse(answer) {
      const [, , host, port = '22'] = SERVER.exec(answer) ?? [];
      if (host === undefined || Number(port) > 65_535)
        throw new Error('give [USER@]HOST[:PORT], with an IPv6 address in brackets');
      return answer;
    },
  },
  {
    key: 'folder',
    takes: '<folder>',
    text: 'the folder in which the disk for the backups is mounted',
    parse(answer, cwd) {
      if (!statSync(resolve(cwd, answer), { throwIfNoEntry: false })?.isDirectory())
        throw new Error('that folder does not exist, so mount its disk first');
      const folder = realpathSync(resolve(cwd, answer));
      if (!PLAIN_PATH.test(folder)) throw new Error('use a path without spaces or special characters');
      if (HIDDEN.test(folder) || READ_ONLY.test(folder))
        throw new Error('the service cannot write there, so use /mnt or /srv');
      return folder;
    },
  },
];

/** Prepares this machine, or continues an earlier attempt. Rejects with Failure. */
export async function initBackupMachine(flags: Flags): Promise<void> {
  const other = Object.keys(flags).find((name) => !['as', 'server', 'folder', 'dryRun'].includes(name));
  if (other !== undefined)
    throw refusal(`--as ${OFF_SITE_BACKUP} takes only --server, --folder and --dry-run.`);
  checkMachine();
  const { server = '', folder: disk = '' } = await askQuestions(questions, flags);
  const [, login = 'root', host, port = ''] = SERVER.exec(server) ?? [];
  const folder = chooseFolder(disk, (await readVariables(PULL_CONFIG))?.FOLDER);
  const pending = withVariables('', { SOURCE: `${login}@${host}:`, SSH_PORT: port, FOLDER: folder });
  const existing = findUser();
  const keyFile = join(existing?.home ?? HOME, '.ssh', 'id_ed25519');
  const steps: readonly Step[] = [
    ...(existing ? [] : [['user', PULL, addUser] as const]),
    ...(existsSync(keyFile) ? [] : [['SSH key', keyFile, () => createKey(keyFile)] as const]),
    ['folder', folder, () => createFolder(folder)],
    ...unitSteps(),
    ['settings', PENDING_CONFIG, () => replaceFileDurably(PENDING_CONFIG, pending, PRIVATE)],
  ];
  const isDryRun = flags.dryRun !== undefined;
  await runSteps(steps, isDryRun);
  if (isDryRun) return;
  const code = formatEnrollmentCode(OFF_SITE_BACKUP, asUser('ssh-keygen', '-y', '-f', keyFile), keyFile);
  print(`\nThe code of this backup machine is:\n  ${code}`);
  print(
    `\nType this command on the server, and paste only the code at its prompt:\n  lockholm machine add ${OFF_SITE_BACKUP}`,
  );
}

function checkMachine(): void {
  if (process.getuid?.() !== 0) throw refusal('Run this command as root.');
  if (existsSync(SYSTEM_FILE))
    throw refusal(
      `${SYSTEM_FILE} shows that this is a server or one of its hosts. The off-site backup needs a machine that no server can access.`,
    );
  if (!hasSystemd()) throw refusal('The off-site backup needs systemd.');
  if (!canRun('rsync', '--version') || !canRun('ssh', '-V'))
    throw refusal('Install rsync and the OpenSSH client first.');
}

/**
 * Returns the first of `lockholm`, `lockholm-2` and so on that has no files. A pull removes expired backups
 * from its folder, so a new server must never get the folder of an earlier server. The folder `inUse` is
 * skipped even if it is missing, because its disk may only be unmounted.
 */
function chooseFolder(disk: string, inUse: string | undefined): string {
  for (let number = 1; ; number++) {
    const folder = join(disk, number === 1 ? 'lockholm' : `lockholm-${number}`);
    const found = lstatSync(folder, { throwIfNoEntry: false });
    if (found ? found.isDirectory() && readdirSync(folder).length === 0 : folder !== resolve(inUse ?? '/'))
      return folder;
  }
}

function findUser() {
  const [, , uid, gid, , home] =
    spawnSync('getent', ['passwd', PULL], { encoding: 'utf8' }).stdout?.split(':') ?? [];
  return home === undefined ? undefined : { uid: Number(uid), gid: Number(gid), home };
}

function addUser(): void {
  const options = ['--system', '--user-group', '--create-home', '--shell', '/usr/sbin/nologin'];
  runTool('useradd', ...options, '--home-dir', HOME, PULL);
}

/**
 * Runs a program as the pull service's user. That user handles untrusted data from the server and could plant
 * links, so root opens no file in its home folder.
 */
const asUser = (...command: readonly string[]): string => runTool('runuser', '-u', PULL, '--', ...command);

function createKey(keyFile: string): void {
  asUser('install', '-d', '-m', '700', dirname(keyFile));
  asUser('ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-f', keyFile);
}

async function createFolder(folder: string): Promise<void> {
  await mkdir(folder, { recursive: true, mode: 0o700 });
  await makePrivate(folder, 0o700, assertDefined(findUser(), `user ${PULL}`));
  await syncFolder(dirname(folder));
}

/** Returns the steps that install the missing units. An existing unit may have the operator's changes. */
function unitSteps(): readonly Step[] {
  const own = realpathSync(join(programFolder, '..'));
  const isUsual = existsSync(USUAL_PACKAGE) && realpathSync(USUAL_PACKAGE) === own;
  const installed = isUsual ? USUAL_PACKAGE : own;
  if (!PLAIN_PATH.test(installed) || HIDDEN.test(installed))
    throw refusal(`The service cannot run Lockholm from ${installed}. Install it in ${USUAL_PACKAGE}.`);
  requireOwnScript(join(UNITS, `${PULL}.service`), join(installed, 'packaging', `${PULL}.sh`));
  return ['service', 'timer'].flatMap((type): readonly Step[] => {
    const path = join(UNITS, `${PULL}.${type}`);
    const text = readFileSync(join(own, 'packaging', `${PULL}.${type}`), 'utf8');
    const install = () => ensureFile(path, text.replaceAll(USUAL_PACKAGE, installed), 0o644);
    return existsSync(path) ? [] : [[type, path, install]];
  });
}

/**
 * Throws Failure if an existing unit runs another script than this package's. Another script could ignore the
 * pinned host key.
 */
function requireOwnScript(unit: string, script: string): void {
  if (existsSync(unit) && !readFileSync(unit, 'utf8').includes(script))
    throw new Failure(`${unit} does not run ${script}. Move that unit away, and repeat this command.`);
}

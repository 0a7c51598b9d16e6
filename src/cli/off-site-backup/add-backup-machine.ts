/**
 * `lockholm machine add off-site-backup`, which runs on the server and lets another machine pull the backup
 * over SSH. It is the second of the three commands in docs/operations/off-site-backups.md.
 *
 * The people who can read the backup machine are declared for the custody report before that machine gets
 * access. An interruption can therefore only make the report overstate access.
 */
import { userInfo } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { isWithin } from '@lockholm/base/files/disks';
import { readFileIfExists } from '@lockholm/base/files/durable-file';
import { findOtherOwner } from '@lockholm/base/files/folder-owner';
import { isBucketUrl } from '@lockholm/platform/bucket/settings';
import type { Settings } from '@lockholm/settings/settings';
import { callOperator } from '../client/operator-client.ts';
import { loadSettingsFile } from '../installation/machine-settings.ts';
import { realPathOf } from '../installation/settings-file.ts';
import type { Answers } from '../setup/questions.ts';
import { sealOrKey } from '../setup/service.ts';
import { print, printNotice } from '../terminal/output.ts';
import { refusal } from '../terminal/refusal.ts';
import { prepareAuthorization, restrictionFor } from './authorized-keys.ts';
import { formatEnrollmentCode, OFF_SITE_BACKUP } from './code.ts';
import { declareHolders, holderQuestions } from './holders.ts';
import { askForKey, askQuestions } from './prompts.ts';
import { canRun, runTool } from './pull-service.ts';

const HOST_KEY = '/etc/ssh/ssh_host_ed25519_key.pub';
const GUIDE = 'docs/operations/off-site-backups.md';

/** Enrolls a backup machine. `flags` has answers to `holderQuestions`. Rejects with Failure. */
export async function addBackupMachine(configFile: string | undefined, flags: Answers): Promise<void> {
  if (configFile === undefined)
    throw refusal('Run this command on the server, or name its configuration file with --config.');
  const config = resolve(configFile);
  requireOwnConfig(config);
  const settings = loadSettingsFile(config);
  const repository = requireRepository(settings, config);
  const ownCode = await readOwnCode();
  const options = restrictionFor(repository, findReader(settings.data, repository));
  // The declaration needs a running server, so a stopped one is reported before any question.
  await callOperator(settings.data, 'GetStatus', {});

  const key = await askForKey(OFF_SITE_BACKUP);
  const { username, homedir } = userInfo();
  const file = join(homedir, '.ssh', 'authorized_keys');
  const authorization = await prepareAuthorization(file, options, key);
  await declareHolders(config, settings, await askQuestions(holderQuestions, flags));
  await authorization.grant();

  print(`The backup machine can log in as ${username}, but only to read ${repository}.`);
  if (authorization.otherKeys > 0)
    printNotice(
      `Other keys in ${file} can read the backup too. Remove those of machines that you have replaced.`,
    );
  print(`\nThe code of this server is:\n  ${ownCode}`);
  print('\nType this command on the backup machine, and paste only the code at its prompt:');
  print('  lockholm machine add server');
}

/**
 * Throws Failure if root would act on a configuration file that another user can change. That user would
 * choose which folder root shares, and could redirect root's writes with links.
 */
function requireOwnConfig(config: string): void {
  const foreign = [config, realPathOf(config)]
    .flatMap((file) => [file, dirname(file)])
    .find((path) => findOtherOwner(path) !== undefined);
  if (foreign !== undefined)
    throw refusal(
      `${foreign} belongs to another user. If that user installed the server, run this command as that user. Otherwise, make root its owner.`,
    );
}

const withParents = (path: string): readonly string[] =>
  path === dirname(path) ? [path] : [path, ...withParents(dirname(path))];

/**
 * Returns the user to which root switches before it reads the repository, or undefined if no switch is
 * needed. Finding no folder of another user does not prove that the server runs as root, because the
 * service's user can move its own folders away. Throws Failure if root would read through a path that another
 * user can replace.
 */
function findReader(data: string, repository: string): string | undefined {
  const owner = findOtherOwner(data) ?? findOtherOwner(repository);
  if (owner !== undefined) return runTool('id', '-nu', String(owner.uid));
  const foreign = [repository, realPathOf(repository)]
    .flatMap(withParents)
    .find((path) => findOtherOwner(path) !== undefined);
  if (foreign !== undefined)
    throw refusal(
      `${foreign} belongs to another user, who could make root share other files than the backup.`,
    );
  return undefined;
}

function requireRepository(settings: Settings, config: string): string {
  const { as, backup, data } = settings;
  if (as !== 'server')
    throw refusal(`${config} is for a machine that runs as ${as}. Run this on the server.`);
  if (backup === null) throw refusal('This server has no backup. See docs/operations/backup-and-restore.md.');
  if (isBucketUrl(backup))
    throw refusal(`This server's backup is in a bucket. See ${GUIDE}#pull-from-a-bucket.`);
  const secret = [sealOrKey(settings), data, settings.hsmFiles ?? [], settings.recoveryFolder ?? []]
    .flat()
    .find((path) => isWithin(path, backup) || isWithin(realPathOf(path), realPathOf(backup)));
  if (secret !== undefined)
    throw refusal(`The backup machine could read ${secret}. Move it out of ${backup}.`);
  return backup;
}

async function readOwnCode(): Promise<string> {
  const hostKey = await readFileIfExists(HOST_KEY);
  if (hostKey === undefined) throw refusal(`${HOST_KEY} does not exist. Install the OpenSSH server first.`);
  if (!canRun('rrsync', '-help')) throw refusal('rrsync does not run. Install rsync and python3 first.');
  return formatEnrollmentCode('server', hostKey, HOST_KEY);
}

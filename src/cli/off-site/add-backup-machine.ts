/**
 * `lockholm machine add off-site-backup`, the second of the three commands in
 * docs/operations/off-site-backups.md. It runs on the server. The custody declaration is in force before the
 * backup machine gets access, so an interruption can only make the report overstate access.
 */
import { userInfo } from 'node:os';
import { join, resolve } from 'node:path';
import { isWithin } from '../../base/files/disks.ts';
import { readFileIfExists } from '../../base/files/durable-file.ts';
import { findOtherOwner } from '../../base/files/folder-owner.ts';
import { isBucketUrl } from '../../server/platform/bucket/settings.ts';
import type { Settings } from '../../server/settings/settings.ts';
import { refusal } from '../init/machine-plan.ts';
import type { Answers } from '../init/questions.ts';
import { sealOrKey } from '../init/service.ts';
import { loadSettingsFile } from '../machine/settings.ts';
import { callOperator } from '../operator-client.ts';
import { print, printNotice } from '../output.ts';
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
  const settings = loadSettingsFile(config);
  const repository = requireRepository(settings, config);
  const ownCode = await readOwnCode();
  const owner = findOtherOwner(settings.data);
  const options = restrictionFor(repository, owner && runTool('id', '-nu', String(owner.uid)));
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

function requireRepository(settings: Settings, config: string): string {
  const { as, backup, data } = settings;
  if (as !== 'server')
    throw refusal(`${config} is for a machine that runs as ${as}. Run this on the server.`);
  if (backup === null) throw refusal('This server has no backup. See docs/operations/backup-and-restore.md.');
  if (isBucketUrl(backup))
    throw refusal(`This server's backup is in a bucket. See ${GUIDE}#pull-from-a-bucket.`);
  const secret = [sealOrKey(settings), data, settings.recoveryFolder ?? []]
    .flat()
    .find((path) => isWithin(path, backup));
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

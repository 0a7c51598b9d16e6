/**
 * `lockholm machine add server`, which completes the setup of a machine that pulls off-site backups. It is
 * the last of the three commands in docs/operations/off-site-backups.md. It pins the server's SSH host key on
 * the backup machine, starts the timer, and runs the first pull.
 */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { readFileIfExists, replaceFileDurably, syncFolder } from '@lockholm/base/files/durable-file';
import { PRIVATE } from '../setup/steps.ts';
import { EXIT_INCOMPLETE, Failure } from '../terminal/failure.ts';
import { print } from '../terminal/output.ts';
import { refusal } from '../terminal/refusal.ts';
import { OFF_SITE_BACKUP } from './code.ts';
import { askForKey } from './prompts.ts';
import {
  listRuns,
  PENDING_CONFIG,
  PULL,
  PULL_CONFIG,
  readUnitProperty,
  readVariables,
  runTool,
  SHOW_LOG,
  withVariables,
} from './pull-service.ts';

const INIT = `lockholm init --as ${OFF_SITE_BACKUP}`;

/** Completes the enrollment. It can be repeated, also with a corrected code. Rejects with Failure. */
export async function addServer(): Promise<void> {
  if (process.getuid?.() !== 0) throw refusal('Run this command as root on the backup machine.');
  const active = await readVariables(PULL_CONFIG);
  const { SOURCE, SSH_PORT, FOLDER } = (await readVariables(PENDING_CONFIG)) ?? active ?? {};
  if (SOURCE === undefined || FOLDER === undefined)
    throw refusal(`This command is for the backup machine, after ${INIT}.`);
  if (!existsSync(FOLDER)) throw refusal(`${FOLDER} does not exist. Mount its disk.`);
  const HOST_KEY = await askForKey('server');
  const isSameServer = active?.FOLDER === FOLDER && active.HOST_KEY === HOST_KEY;
  // Each pull creates a folder, called a *run*, and removes expired runs. Refuse a folder with the runs of
  // another server, because they would expire.
  if (!isSameServer && listRuns(FOLDER).length > 0)
    throw refusal(`${FOLDER} has backups from an earlier setup. To get a new folder, first run ${INIT}.`);

  runTool('systemctl', 'daemon-reload');
  // Stop a running pull. Otherwise the start below would only wait for a pull with the earlier settings.
  runTool('systemctl', 'stop', `${PULL}.service`);
  const before = (await readFileIfExists(PULL_CONFIG)) ?? '';
  await replaceFileDurably(
    PULL_CONFIG,
    withVariables(before, { SOURCE, SSH_PORT, HOST_KEY, FOLDER }),
    PRIVATE,
  );
  await rm(PENDING_CONFIG, { force: true });
  await syncFolder(dirname(PENDING_CONFIG));
  if (active?.FOLDER !== undefined && active.FOLDER !== FOLDER)
    print(`The earlier backups stay in ${active.FOLDER} until you delete them.`);
  const earlierRuns = listRuns(FOLDER).map(({ name }) => name);
  runTool('systemctl', 'enable', '--now', `${PULL}.timer`);
  print('The host key is pinned, and the timer is enabled. Pulling the backup...');
  print(`Pulled and verified ${pullNow(FOLDER, earlierRuns)}.`);
  print('\nTo check on later pulls:\n  lockholm doctor');
}

/**
 * Runs the service, and returns the path of the new run. Throws Failure unless the pull was good. The
 * service's log is not printed, because it has text from the server, which could pose as this command's
 * advice.
 */
function pullNow(folder: string, earlierRuns: readonly string[]): string {
  const { status } = spawnSync('systemctl', ['start', `${PULL}.service`], { stdio: 'ignore' });
  const run = listRuns(folder).findLast(({ name, isDamaged }) => !isDamaged && !earlierRuns.includes(name));
  if (run !== undefined && status === 0) return join(folder, run.name);
  if (run !== undefined && readUnitProperty(`${PULL}.service`, 'ExecMainStatus') === String(EXIT_INCOMPLETE))
    throw new Failure(
      `Pulled ${join(folder, run.name)}, but the pull reported a problem. For the details:\n  ${SHOW_LOG}`,
      EXIT_INCOMPLETE,
    );
  throw new Failure(
    'The pull failed. Check that the code is from this server, and that its SSH server accepts keys for this login. ' +
      `Then repeat this command. For the cause:\n  ${SHOW_LOG}`,
  );
}

/**
 * The checks of `lockholm doctor` on an off-site backup machine: the age of the last good pull, and the state
 * of the service that pulls. A *pull* copies the server's backup to this machine. The checks need no server,
 * and use nothing that the server wrote.
 */
import { existsSync } from 'node:fs';
import { DAY_MS } from '@lockholm/base/clock';
import {
  listRuns,
  PENDING_CONFIG,
  PULL,
  PULL_CONFIG,
  readUnitProperty,
  readVariables,
  SHOW_LOG,
} from '../../off-site-backup/pull-service.ts';
import { quoteForShell } from '../../terminal/output.ts';
import { type Finding, type Findings, fault, passUnless, problem, skipped } from '../check.ts';

/** The maximum age of the last good pull. The timer runs daily, and a pull may take 20 hours. */
const MAX_AGE_MS = 2 * DAY_MS;
const MINUTE_MS = 60_000;

/** Whether this machine is set up to pull backups, by `lockholm init` or, for a bucket, by hand. */
export const isBackupMachine = (): boolean => existsSync(PULL_CONFIG) || existsSync(PENDING_CONFIG);

function describeAge(milliseconds: number): string {
  const minutes = Math.max(0, Math.floor(milliseconds / MINUTE_MS));
  const hours = Math.floor(minutes / 60);
  if (hours >= 48) return `${Math.floor(hours / 24)} days`;
  const [count, unit] = hours > 0 ? [hours, 'hour'] : [minutes, 'minute'];
  return `${count} ${unit}${count === 1 ? '' : 's'}`;
}

function checkAge(folder: string): Finding {
  if (!existsSync(folder)) return fault(`${folder} does not exist. Mount its disk.`, 'mount --all');
  const last = listRuns(folder).findLast(({ isDamaged }) => !isDamaged);
  if (last === undefined) return fault(`${folder} has no good pull.`, SHOW_LOG);
  const age = Date.now() - last.time;
  const path = quoteForShell(`${folder}/${last.name}`);
  if (age < -MINUTE_MS) return fault(`${path} is dated in the future. Check the clock.`, 'timedatectl');
  const Detail = `The last good pull ended ${describeAge(age)} ago: ${path}`;
  return age > MAX_AGE_MS ? problem(Detail, SHOW_LOG) : { Level: 'ok', Detail };
}

async function checkLastPull(): Promise<Findings> {
  const folder = (await readVariables(PULL_CONFIG))?.FOLDER;
  return passUnless(
    existsSync(PULL_CONFIG) &&
      (folder ? checkAge(folder) : fault(`${PULL_CONFIG} does not set FOLDER.`, `editor ${PULL_CONFIG}`)),
    existsSync(PENDING_CONFIG) &&
      fault(
        'The enrollment is not finished. It needs the code of the server.',
        'lockholm machine add server',
      ),
  );
}

function checkService(): Findings {
  if (!existsSync(PULL_CONFIG)) return skipped('The timer starts when the enrollment is finished.');
  const timer = readUnitProperty(`${PULL}.timer`, 'ActiveState');
  if (timer === undefined) return skipped('systemd does not answer.');
  return passUnless(
    timer !== 'active' &&
      problem(
        'The timer is stopped. Leave it stopped if the server may be compromised. Otherwise:',
        `systemctl enable --now ${PULL}.timer`,
      ),
    readUnitProperty(`${PULL}.service`, 'ActiveState') === 'failed' &&
      fault('The last pull failed, or reported a problem.', SHOW_LOG),
  );
}

export const offSiteChecks = { 'last-pull': checkLastPull, 'pull-service': checkService };

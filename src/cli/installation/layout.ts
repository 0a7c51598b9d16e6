/**
 * Defines where `lockholm init` puts its files. A system-wide installation uses /etc and /var/lib, and an
 * installation for one user keeps everything in one folder.
 */
import { accessSync, constants, existsSync, readFileSync, realpathSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { programFolder } from '@lockholm/base/program-file';
import { DEFAULT_FILE, installedPlaces, isOwnFile, SYSTEM_FILE } from './settings-file.ts';

export const LAUNCHER = join(programFolder, '..', 'bin', 'lockholm');

/** The name of the service that runs the routine checks, and of its timer. */
export const CHECKS = 'lockholm-check';

/** Returns the paths of the files that belong to a configuration file. Only heartbeat URLs are secret. */
export function filesBeside(settings: string) {
  const isSystem = settings === SYSTEM_FILE;
  const folder = isSystem ? '/etc/lockholm' : dirname(settings);
  const units = isSystem ? '/etc/systemd/system' : folder;
  return {
    isSystem,
    settings,
    folder,
    unit: join(units, 'lockholm.service'),
    checkUnit: join(units, `${CHECKS}.service`),
    checkTimer: join(units, `${CHECKS}.timer`),
    checkVariables: join(folder, `${CHECKS}.conf`),
    heartbeatUrl: join(folder, 'heartbeat-url'),
    rules: join(folder, 'custodian-rules.yaml'),
    request: join(folder, 'custodians.json'),
    prometheus: join(folder, 'prometheus.yaml'),
    stolenRestore: join(folder, 'stolen-restore.json'),
  };
}

export type Layout = ReturnType<typeof filesBeside>;

/** The name of the installation's folder in the home folder, for each value of `layoutFor`'s `manager`. */
const HOME_FOLDERS = { 'system-for-root': 'lockholm-server', user: 'lockholm-hsms' };

/**
 * Returns the layout of an installation in `folder`. Without a folder, root gets a system-wide installation,
 * and other users get one in their home folder. If `manager` is `user`, as for a tenant's HSM host, root also
 * gets an installation in its home folder.
 */
export const layoutFor = (
  folder: string | undefined,
  manager: keyof typeof HOME_FOLDERS = 'system-for-root',
): Layout =>
  filesBeside(
    folder === undefined && manager !== 'user' && process.getuid?.() === 0
      ? SYSTEM_FILE
      : join(folder ?? join(homedir(), HOME_FOLDERS[manager]), DEFAULT_FILE),
  );

/**
 * Returns the default paths of the data, the seal, the backup and the recovery folder, which holds the copies
 * that a restore needs.
 */
export const defaultInstallPaths = ({ isSystem, folder }: Layout) => ({
  data: join(isSystem ? '/var/lib/lockholm' : folder, 'data'),
  seal: join(isSystem ? '/var/lib/lockholm-seal' : join(folder, 'seal'), 'seal'),
  backup: isSystem ? '/var/lib/lockholm-backup' : join(folder, 'backup'),
  recovery: isSystem ? '/var/lib/lockholm-recovery' : join(folder, 'recovery'),
});

/**
 * Returns the path of the configuration file that `lockholm init` wrote. Returns undefined if this user
 * cannot read it, or if ./data belongs to another server.
 *
 * The file is returned only if this program is the same installation of Lockholm that the systemd service
 * runs. A Git clone, or a copy in a project, must not reach production data by accident.
 */
export function findInstalledFile(): string | undefined {
  if (existsSync(join('data', 'VERSION'))) return undefined;
  for (const place of installedPlaces()) {
    try {
      const path = realpathSync(place);
      accessSync(path, constants.R_OK);
      const { unit } = filesBeside(place === SYSTEM_FILE ? place : path);
      if (isOwnFile(path) && programOf(unit) === realpathSync(LAUNCHER)) return path;
    } catch {
      // A file is missing, or this user cannot read it.
    }
  }
  return undefined;
}

/** Returns the real path of the program that a systemd unit runs. */
function programOf(unit: string): string {
  const [, quoted, plain = ''] = /^ExecStart=(?:(".*?") |(\S+))/m.exec(readFileSync(unit, 'utf8')) ?? [];
  return realpathSync(quoted === undefined ? plain : JSON.parse(quoted.replaceAll('%%', '%')));
}

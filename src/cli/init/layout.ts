/** Where `lockholm init` puts its files. */
import { accessSync, constants, existsSync, readFileSync, realpathSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { programFolder } from '../../base/program-file.ts';
import { DEFAULT_FILE, installedPlaces, isOwnFile, SYSTEM_FILE } from '../settings-file.ts';

export const LAUNCHER = join(programFolder, '..', 'bin', 'lockholm');

/** The name of the service that runs the routine checks, and of its timer. */
export const CHECKS = 'lockholm-check';

/** Returns the paths of the files that go with a settings file. None of them is secret. */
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
    rules: join(folder, 'custodian-rules.yaml'),
    request: join(folder, 'custodians.json'),
    prometheus: join(folder, 'prometheus.yaml'),
    stolenRestore: join(folder, 'stolen-restore.json'),
  };
}

export type Layout = ReturnType<typeof filesBeside>;

const HOME_FOLDERS = { 'system-for-root': 'lockholm-server', user: 'lockholm-hsms' };

/**
 * Without a folder, root gets a service of the system, and another user one in the home folder. With the
 * manager `user`, root is such a user too.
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

/** Returns the places for which the operator has named no other. */
export const defaultPlaces = ({ isSystem, folder }: Layout) => ({
  data: join(isSystem ? '/var/lib/lockholm' : folder, 'data'),
  seal: join(isSystem ? '/var/lib/lockholm-seal' : join(folder, 'seal'), 'seal'),
  backup: isSystem ? '/var/lib/lockholm-backup' : join(folder, 'backup'),
  recovery: isSystem ? '/var/lib/lockholm-recovery' : join(folder, 'recovery'),
});

/**
 * Returns the settings that `lockholm init` wrote, if this user can read them and ./data is not another
 * server's. Only the program of their service finds them: a clone, or a project's copy, must not reach real
 * data by accident.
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
      // A file is missing, or not for this user.
    }
  }
  return undefined;
}

function programOf(unit: string): string {
  const [, quoted, plain = ''] = /^ExecStart=(?:(".*?") |(\S+))/m.exec(readFileSync(unit, 'utf8')) ?? [];
  return realpathSync(quoted === undefined ? plain : JSON.parse(quoted.replaceAll('%%', '%')));
}

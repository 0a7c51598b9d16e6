/** Where `lockholm init` puts its files. */
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { DEFAULT_FILE, SYSTEM_FILE } from '../settings-file.ts';

/** Returns the paths of the files that go with a settings file. None of them is secret. */
export function filesBeside(settings: string) {
  const isSystem = settings === SYSTEM_FILE;
  const folder = isSystem ? '/etc/lockholm' : dirname(settings);
  return {
    isSystem,
    settings,
    folder,
    unit: join(isSystem ? '/etc/systemd/system' : folder, 'lockholm.service'),
    rules: join(folder, 'custodian-rules.yaml'),
    request: join(folder, 'custodians.json'),
    prometheus: join(folder, 'prometheus.yaml'),
  };
}

export type Layout = ReturnType<typeof filesBeside>;

/** Without a folder, root gets a service of the system, and another user one in the home folder. */
export const layoutFor = (folder: string | undefined): Layout =>
  filesBeside(
    folder === undefined && process.getuid?.() === 0
      ? SYSTEM_FILE
      : join(folder ?? join(homedir(), 'lockholm-server'), DEFAULT_FILE),
  );

/** Returns the places for which the operator has named no other. */
export const defaultPlaces = ({ isSystem, folder }: Layout) => ({
  data: join(isSystem ? '/var/lib/lockholm' : folder, 'data'),
  seal: join(isSystem ? '/var/lib/lockholm-seal' : join(folder, 'seal'), 'seal'),
  backup: isSystem ? '/var/lib/lockholm-backup' : join(folder, 'backup'),
  recovery: isSystem ? '/root/lockholm-recovery' : join(folder, 'recovery'),
});

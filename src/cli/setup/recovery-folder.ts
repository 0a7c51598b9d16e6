/**
 * Lists the files of the recovery folder, which is kept offline and has everything that a replacement machine
 * needs besides the backup: the seal (the file that protects the root key), the configuration file, and every
 * certificate, key and password that the configuration names.
 *
 * `lockholm init` copies these files to the folder, `lockholm doctor` compares the copies, and `lockholm init
 * --restore` puts them back.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { findUntrustedPart } from '@lockholm/base/files/trusted-path';
import { FIRST_ACCOUNT } from '@lockholm/base/ids';
import { COMPANY } from '@lockholm/platform/auth/accounts';
import { kebabCase } from '@lockholm/settings/row';
import type { Settings } from '@lockholm/settings/settings';
import { settingRows } from '@lockholm/settings/table';
import { DEFAULT_FILE } from '../installation/settings-file.ts';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';
import { namesIn } from './service.ts';

export const SEAL_COPY = 'seal';
export const SETTINGS_COPY = DEFAULT_FILE;
/** The name under which `init --restore --stolen` keeps the earlier credentials file. */
export const STOLEN_CREDENTIALS = 'credentials.stolen';

/** Returns the name of the root profile that `lockholm init` writes for one of the operator's accounts. */
export const rootProfileOf = (account: string): string => (account === FIRST_ACCOUNT ? 'default' : COMPANY);

/** The file in which `init --restore --stolen` saves when the theft was reported, in ISO 8601. */
export const THEFT_TIME = 'theft-reported';

/**
 * Returns when the latest theft that a recovery folder shows was reported, in milliseconds since the epoch,
 * or undefined if it shows none. If the time is damaged, the result is infinite, so that every backup counts
 * as earlier.
 */
export function findKnownTheft(folder: string): number | undefined {
  const path = join(folder, THEFT_TIME);
  return existsSync(path) ? Date.parse(readFileSync(path, 'utf8').trim()) || Infinity : undefined;
}

/**
 * Returns the file name for the copy of a machine's configuration. A tenant's HSM hosts can share one
 * recovery folder, so each file name includes the host's availability zones, which no other host has. Other
 * machines have no zones.
 */
export const settingsCopyFor = (zones: readonly string[] | null): string =>
  zones?.length ? `lockholm-${zones.toSorted().join('+')}.yaml` : SETTINGS_COPY;

/** Returns the name of a copy of the settings of any machine, if the folder has one. */
export const findSettingsCopy = (folder: string): string | undefined =>
  existsSync(join(folder, SETTINGS_COPY))
    ? SETTINGS_COPY
    : namesIn(folder).find((name) => /^lockholm-.+\.yaml$/.test(name));

export interface NamedFile {
  /**
   * The file name in the recovery folder. It is derived from the setting, so it stays the same if the file
   * moves.
   */
  readonly copy: string;
  readonly path: string;
  /** The setting that names the file. It is absent if that setting is a list. */
  readonly setting?: keyof Settings;
}

/**
 * Throws Failure if another user can change the configuration file. A restore writes the files that it names,
 * and runs its `seal-command`.
 */
export function requireTrusted(config: string): void {
  const part = findUntrustedPart(config);
  if (part === undefined) return;
  throw new Failure(
    `${config} decides what the restore writes and runs, but another user can change ${part}. Nothing was changed.`,
    EXIT_USAGE,
  );
}

/**
 * Returns the files that the settings name, except for the seal and the pre-shared key of a key host. That
 * key has no copy, because the key host replaces it whenever a machine is lost.
 */
export function recoveryFiles(settings: Settings): readonly NamedFile[] {
  return settingRows.flatMap(({ name, paths }) =>
    paths
      .recoveryFiles(settings[name], settings)
      .map(({ path, copy }) =>
        copy === undefined ? { copy: kebabCase(name), path, setting: name } : { copy, path },
      ),
  );
}

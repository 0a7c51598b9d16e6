/**
 * The settings that a server saves in its database, and so in its backup, for `lockholm init --restore`. The
 * recovery folder has a copy of the configuration file too, but it is kept offline, and becomes outdated.
 *
 * The server never applies the saved values. A compromised API process can forge them with a valid MAC, so a
 * reader takes only the settings that are declared as restored from the backup.
 *
 * A setting may be declared so only if a forged value cannot name a path, a program or a listener, or weaken
 * the sandbox. No secret is saved.
 */

import type { Named, Setting } from './row.ts';
import { type Settings, settingRows } from './table.ts';

/** Values by their names in the configuration file, and in the form that they have there. */
export type SavedValues = Readonly<Record<string, unknown>>;

/** The declaration of a setting that is restored from the backup. */
export type SavedSetting = Named<keyof Settings> & Setting<unknown>;

export const savedSettings: readonly SavedSetting[] = settingRows.flatMap((row) =>
  !row.isPart && row.restoredFrom === 'backup' ? [row] : [],
);

/** Returns a parsed value in the form that it has in the configuration file. */
export const writtenValue = ({ format }: SavedSetting, value: unknown): unknown =>
  format ? format(value) : (value ?? '');

/** Returns those of the given settings that are restored from the backup. */
export const valuesToSave = (settings: Partial<Settings>): SavedValues =>
  Object.fromEntries(
    savedSettings.flatMap((row) =>
      row.name in settings ? [[row.key, writtenValue(row, settings[row.name])]] : [],
    ),
  );

/** The settings that give the number of days after which something is erased. */
const RETENTIONS = ['auditRetentionDays', 'objectsGraceDays', 'abandonedUploadDays', 'backupDays'] as const;

type RetentionSettings = Pick<Settings, (typeof RETENTIONS)[number]>;

/** Retention periods in days, by their names in the configuration file. */
export type RetentionPeriods = Readonly<Record<string, number>>;

/** The longest value that each retention period can have. */
export const LONGEST_PERIODS: RetentionPeriods = {
  'audit-retention-days': 0,
  'objects-grace-days': 3_650,
  'abandoned-upload-days': 0,
  'backup-days': 3_650,
};

export const isRetention = ({ name }: SavedSetting): boolean => RETENTIONS.some((each) => each === name);

/** Whether `days` is longer than `other`, as the retention period with this name in the configuration file. */
export function isLongerRetention(key: string, days: unknown, other: unknown): boolean {
  // `backup-days: 0` keeps no history. For the other settings, 0 means that nothing is erased.
  const lengthOf = (value: unknown): number => Number(value) || (key === 'backup-days' ? 0 : Infinity);
  return lengthOf(days) > lengthOf(other);
}

/** Returns the valid retention periods among the values. */
export const pickRetentionPeriods = (values: SavedValues): RetentionPeriods =>
  Object.fromEntries(
    savedSettings.filter(isRetention).flatMap(({ key, parse }) => {
      try {
        return key in values ? [[key, Number(parse(values[key], '/'))]] : [];
      } catch {
        return [];
      }
    }),
  );

/**
 * Returns the saved retention periods that are longer than those of `settings`. The values need no
 * verification, because a forged one only delays erasure.
 */
export function findLongerPeriods(saved: SavedValues, settings: RetentionSettings): RetentionPeriods {
  const own = valuesToSave(settings);
  const periods = Object.entries(pickRetentionPeriods(saved));
  return Object.fromEntries(periods.filter(([key, days]) => isLongerRetention(key, days, own[key])));
}

/** Returns the periods as arguments of `lockholm admin set`, such as `backup-days=90`. */
export const formatAssignments = (periods: RetentionPeriods): string =>
  Object.entries(periods)
    .map(([key, days]) => `${key}=${days}`)
    .join(' ');

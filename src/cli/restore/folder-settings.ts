/**
 * Keeps the saved settings (saved-settings.ts) away from a restore with `--stolen`. An ordinary restore
 * writes them into the machine's configuration file, and the operator may find only later that they were
 * forged.
 */

import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { isLongerRetention, isRetention, savedSettings, writtenValue } from '@lockholm/settings/saved';
import { DeclarationsFile } from '../installation/declarations-file.ts';
import { readAsRestored } from '../installation/outdated-copy.ts';
import { SETTINGS_COPY } from '../setup/recovery-folder.ts';
import { refusal } from '../terminal/refusal.ts';
import type { RestoreDraft } from './plan.ts';

/**
 * Returns the recovery folder's value of each setting that may have come from a backup: the machine's
 * configuration file has another value, and no flag gives one. A longer retention period does not count,
 * because a forged one only delays erasure.
 */
function findReplacedValues({ recovery, layout, changes }: RestoreDraft) {
  const [copy, own] = [join(recovery, SETTINGS_COPY), layout.settings].map((path) =>
    readAsRestored(path, layout.settings),
  );
  if (copy === undefined || own === undefined) return [];
  return savedSettings
    .filter(({ key, name }) => !(key in changes) && !isDeepStrictEqual(copy[name], own[name]))
    .filter((row) => !(isRetention(row) && isLongerRetention(row.key, own[row.name], copy[row.name])))
    .map((row) => ({ key: row.key, value: writtenValue(row, copy[row.name]) }));
}

/** Returns the text of the machine's configuration file, without any value that may be from a backup. */
export async function textForRecoveryFolder(draft: RestoreDraft): Promise<string> {
  const file = await DeclarationsFile.open(draft.layout.settings);
  for (const { key, value } of findReplacedValues(draft))
    if (Array.isArray(value)) file.setList(key, value);
    else file.set(key, value);
  return file.validText();
}

/** Throws Failure if the machine has a configuration file with values that may be from a backup. */
export function refuseSavedValues(draft: RestoreDraft): void {
  const { config, layout } = draft;
  const keys = config === layout.settings ? findReplacedValues(draft).map(({ key }) => key) : [];
  if (keys.length > 0)
    throw refusal(
      `These settings in ${config} differ from the recovery folder’s, and may be forged: ${keys.join(', ')}. Move that file away. To keep a value that you trust, add its flag.`,
    );
}

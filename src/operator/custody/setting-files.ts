/**
 * Finds the secrets in the files that the settings name, as each setting declares them. The custody report
 * uses this to work out what an attacker gains from each file.
 */

import type { FileSecret, UsedSecret } from '@lockholm/settings/path-facts';
import { type Settings, settingRows } from '@lockholm/settings/table';
import { readInit } from '../init/file.ts';
import { itemsOf, sections } from '../init/schema.ts';

function hasSecrets(init: string): boolean {
  try {
    return readInit(init).some(({ document }) =>
      sections.some((section) =>
        itemsOf(document, section).some((item) => section.secrets.some((name) => name in item)),
      ),
    );
  } catch {
    // A file that has become invalid or unreadable may have anything.
    return true;
  }
}

/** Returns the secrets that the server uses. An init file counts only if it lists a secret. */
export const usedSecrets = (settings: Settings): readonly UsedSecret[] =>
  settingRows
    .flatMap(({ name, paths }) => paths.secrets(settings[name], settings))
    .filter(({ path, secret }) => secret !== 'init-material' || path === null || hasSecrets(path));

/** Returns the secrets that the settings use. */
export const settingSecrets = (settings: Settings): readonly FileSecret[] =>
  usedSecrets(settings).map(({ secret }) => secret);

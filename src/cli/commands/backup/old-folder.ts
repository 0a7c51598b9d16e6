/** The advice about the old data folder, after `lockholm backup restore` has filled a new one. */
import { existsSync, realpathSync } from 'node:fs';
import { isWithin } from '@lockholm/base/files/disks';
import { quoteForShell } from '@lockholm/base/text/printable';
import { desiredHsmHome } from '@lockholm/keys/hsm-host/home';
import { apiProcessNeeds } from '@lockholm/settings/sandbox-paths';
import { namedFiles, type Settings } from '@lockholm/settings/settings';
import { readAsRestored } from '../../installation/outdated-copy.ts';

const pathsInUse = (settings: Settings): readonly string[] => [
  settings.data,
  settings.seal,
  settings.keyHostKey,
  desiredHsmHome(settings),
  ...(settings.recoveryFolder === null ? [] : [settings.recoveryFolder]),
  ...namedFiles(settings),
  ...apiProcessNeeds(settings).map(({ path }) => path),
];

const followLinks = (path: string): string => (existsSync(path) ? realpathSync(path) : path);

/** Whether erasing `folder` would remove `path`, or the file to which that path leads. */
const isErasedWith = (path: string, folder: string): boolean =>
  isWithin(path, folder) || isWithin(followLinks(path), followLinks(folder));

/**
 * Returns the advice to erase the data folder that the configuration file `file` names, or a warning if the
 * server needs something in it after the switch to `restored`. Both paths are absolute. The default folder of
 * the HSMs' files changes with the data folder, but a folder that `hsm-files` names stays in use.
 */
export function oldFolderAdvice(file: string, restored: string): readonly string[] {
  const before = readAsRestored(file, file);
  const after = readAsRestored(file, file, restored);
  if (before === undefined || after === undefined) return [];
  const old = [...new Set([before.data, ...(before.hsmFiles === null ? [desiredHsmHome(before)] : [])])];
  const needed = [file, ...pathsInUse(after)].find((path) =>
    old.some((folder) => isErasedWith(path, folder)),
  );
  const names = old.map(quoteForShell).join(' and ');
  if (needed !== undefined)
    return [`Do not erase ${names} as a whole, because the restored server uses ${quoteForShell(needed)}.`];
  return [
    'The server then uses neither the old data folder nor any disk that is mounted in it.',
    `Once you have checked the data, and the owners have restored their custom key stores, erase ${names}. Keys that you delete later would remain there.`,
  ];
}

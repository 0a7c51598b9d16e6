/**
 * Moves the files of the server's own HSMs to a folder that the sandboxed API process cannot reach, and locks
 * that folder. This runs before the API process starts.
 */
import { existsSync, statSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { messageOf } from '@lockholm/base/errors';
import { openDataFolder } from '@lockholm/base/files/data-folder';
import { lockDataFolder } from '@lockholm/base/files/data-lock';
import { isWithin } from '@lockholm/base/files/disks';
import { createLog } from '@lockholm/base/wire/process-log';
import { hsmMarksPath, hsmsPath } from '@lockholm/keys/hsm-host/files';
import { desiredHsmHome, findHsmHome } from '@lockholm/keys/hsm-host/home';
import type { Settings } from '@lockholm/settings/settings';
import { isSandboxed } from './api-process-sandbox.ts';
import { moveHsmFiles } from './hsm-files.ts';

export interface HsmHome extends Disposable {
  readonly path: string;
}

/**
 * Returns the locked folder of the HSMs' files. The caller MUST hold the lock of the data folder. If the
 * default place cannot be used, the files stay in the data folder, and `lockholm doctor` reports that. Any
 * other failure rejects, with advice for the operator.
 */
export async function claimHsmHome(settings: Settings): Promise<HsmHome> {
  const { data } = settings;
  const inData = { path: data, [Symbol.dispose]: () => undefined };
  const isOptional = (): boolean => settings.hsmFiles === null && findHsmHome(settings) === data;
  const path = desiredHsmHome(settings);
  if (path === data || (isOptional() && !canMoveBesideData(settings))) return inData;
  try {
    using closing = new DisposableStack();
    // If the folder was emptied while HSMs were running, their host has created its subfolders again.
    await openDataFolder(
      path,
      [hsmsPath(path), hsmMarksPath(path)].map((each) => basename(each)),
    );
    closing.defer(await lockDataFolder(path, 'lock'));
    await moveHsmFiles(findHsmHome(settings), path);
    const held = closing.move();
    return { path, [Symbol.dispose]: () => held.dispose() };
  } catch (cause) {
    if (!isOptional()) throw new Error(`hsm-files ${path} cannot be used: ${messageOf(cause)}`, { cause });
    createLog('supervisor')('hsm-files-not-moved', { folder: path, reason: messageOf(cause) });
    return inData;
  }
}

/**
 * Whether the files should move to the default folder beside the data folder. A second folder gains nothing
 * if the API process can read the seal. The new folder must also be on the same file system as the files are
 * now, because a folder beside a container's volume would be lost with the container.
 */
function canMoveBesideData(settings: Settings): boolean {
  const { data, seal, keyHost, keyHostKey } = settings;
  if (!isSandboxed(settings) || isWithin(keyHost === null ? seal : keyHostKey, data)) return false;
  return statSync(existsSync(hsmsPath(data)) ? hsmsPath(data) : data).dev === statSync(dirname(data)).dev;
}

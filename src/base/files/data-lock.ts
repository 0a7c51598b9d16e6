/**
 * Locks a data folder for one server. The lock is released when its process ends, after `kill -9` too. The
 * supervisor and the front have one each, because a front can outlive its supervisor for a moment.
 */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { DataFolderError } from './data-folder.ts';
import { lockFile } from './exclusive-file.ts';

/** `lock` is the supervisor's, `front-lock` the front's, and `drill-lock` that of `backup drill`. */
export type LockName = 'lock' | 'front-lock' | 'drill-lock';

const RETRY_MS = 20;

/**
 * Acquires the lock, and resolves with a function that releases it. If the lock is still held after `waitMs`,
 * rejects with DataFolderError `locked`, which names the folder and the holder's process id. Calls
 * `onAbandoned` if the last holder has ended without releasing the lock.
 */
export async function lockDataFolder(
  folder: string,
  name: LockName,
  waitMs = 0,
  onAbandoned?: () => void,
): Promise<() => void> {
  const path = join(folder, `${name}.db`);
  const holder = join(folder, `${name}.pid`);
  for (const deadline = performance.now() + waitMs; ; await sleep(RETRY_MS)) {
    const release = hold(path);
    if (release) {
      if (existsSync(holder)) onAbandoned?.();
      writeFileSync(holder, `${process.pid}\n`, { mode: 0o600 });
      let held = true;
      return () => {
        if (held) rmSync(holder, { force: true });
        held = false;
        release();
      };
    }
    if (performance.now() >= deadline) throw locked(folder, readHolder(holder));
  }
}

/**
 * SQLite's `errcode` 26 (NOTADB) means that another program has overwritten the file. The file holds no data.
 */
function hold(path: string): (() => void) | undefined {
  try {
    return lockFile(path);
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    if (!('errcode' in error && error.errcode === 26))
      throw new Error(`${path} cannot be locked: ${error.message}`, { cause: error });
    const advice = 'if no server runs on this folder, remove the file; the next start creates it again';
    throw new DataFolderError('foreign', `${path} is not a lock of Lockholm: ${advice}`, undefined, error);
  }
}

function locked(folder: string, holder: number | undefined): DataFolderError {
  const who =
    holder === undefined ? 'another Lockholm server' : `another Lockholm server, process ${holder},`;
  return new DataFolderError(
    'locked',
    `${who} uses the data folder ${folder}: stop it, or name another folder`,
    holder,
  );
}

function readHolder(path: string): number | undefined {
  try {
    const pid = Number(readFileSync(path, 'utf8'));
    return Number.isSafeInteger(pid) && pid > 0 ? pid : undefined;
  } catch {
    return undefined;
  }
}

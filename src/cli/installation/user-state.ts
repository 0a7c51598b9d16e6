/** Stores the files that commands keep for their user between runs, by default in ~/.local/state/lockholm. */
import { mkdir } from 'node:fs/promises';
import { homedir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { readFileIfExists, replaceFileDurably, syncFolder } from '@lockholm/base/files/durable-file';
import { retry } from '@lockholm/base/scheduling/retry';
import { Failure } from '../terminal/failure.ts';

/** Returns a path in the user's state folder. See the XDG Base Directory Specification, "XDG_STATE_HOME". */
export const statePath = (...names: readonly string[]): string =>
  resolve(process.env.XDG_STATE_HOME || join(homedir(), '.local', 'state'), 'lockholm', ...names);

/** Durably creates a folder and its parents, which only the user can open. */
export async function createPrivateFolder(path: string): Promise<void> {
  const first = await mkdir(path, { recursive: true, mode: 0o700 });
  if (first === undefined) return;
  for (let made = path; made.length >= first.length; made = dirname(made)) await syncFolder(dirname(made));
}

/** Durably creates or replaces a file that only the user can open. `path` is absolute. */
export async function writePrivateFile(path: string, content: string): Promise<void> {
  await createPrivateFolder(dirname(path));
  await replaceUserFile(path, content, 0o600);
}

/** Like `replaceFileDurably`, but waits if Windows cannot replace the file while a program is reading it. */
export const replaceUserFile = (path: string, content: string, mode: number): Promise<void> =>
  retry(() => replaceFileDurably(path, content, mode), {
    isTransient: (error) =>
      process.platform === 'win32' &&
      ['EPERM', 'EBUSY'].includes((error as NodeJS.ErrnoException).code ?? ''),
    attempts: 50,
    pauseMs: 100,
  });

export const writeState = (path: string, value: object): Promise<void> =>
  writePrivateFile(path, `${JSON.stringify(value, null, 2)}\n`);

/** Returns what `writeState` wrote, or undefined if there is no such file. */
export async function readState<T>(path: string): Promise<T | undefined> {
  const text = await readFileIfExists(path);
  try {
    return text === undefined ? undefined : (JSON.parse(text) as T);
  } catch (error) {
    throw new Failure(`${path} is not valid JSON: correct it, or move it away.`, undefined, error);
  }
}

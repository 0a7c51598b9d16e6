/**
 * Locates the operator's socket, for the server that creates it and the commands that connect to it. Only
 * the server's user and root may open it, whereas every user and browser of the machine could reach a port.
 */
import { hash } from 'node:crypto';
import { lstatSync, mkdirSync, type Stats, statSync } from 'node:fs';
import { chmod, lstat, mkdtemp, rename, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { readFileIfExists, replaceFileDurably } from '@lockholm/base/files/durable-file';
import { findTemporaryFolder, MAX_SOCKET_PATH } from '@lockholm/base/files/temporary-folder';

const SOCKET = 'operator.sock';
/**
 * If the data folder's path is too long for a socket, this file in it points to the socket:
 * `{"socket": "<path>"}`.
 */
const POINTER = 'operator.json';
/** The permission bits of the group and of other users. */
const OTHERS = 0o077;

const fits = (path: string): boolean => Buffer.byteLength(path) <= MAX_SOCKET_PATH;

/**
 * Creates the socket with `listen` in a private folder, restricts its mode, and only then moves it into
 * place, replacing any stale socket. The caller must hold the data folder's lock. Resolves with a function
 * that removes it.
 */
export async function placeOperatorSocket(
  data: string,
  listen: (path: string) => Promise<unknown>,
): Promise<() => Promise<void>> {
  const folder = prepareSocketFolder(data);
  const path = join(folder, SOCKET);
  if (folder !== data)
    await replaceFileDurably(join(data, POINTER), `${JSON.stringify({ socket: path })}\n`, 0o600);
  // The temporary path is no longer than the final one, so it also fits the limit on the length of a socket's
  // path.
  const making = await mkdtemp(join(folder, 'o-'));
  try {
    const unnamed = join(making, 's');
    await listen(unnamed);
    await chmod(unnamed, 0o600);
    await rename(unnamed, path);
  } finally {
    await rm(making, { recursive: true, force: true });
  }
  return () => rm(path, { force: true });
}

/**
 * Returns the path at which the server listens if it is running. Returns undefined if a pointer file is
 * needed but is missing, or names a folder that another user may have created.
 */
export async function findOperatorSocket(data: string): Promise<string | undefined> {
  const place = join(data, SOCKET);
  if (fits(place)) return place;
  const path = await readPointer(data);
  const folder = path === undefined ? undefined : await lstat(dirname(path)).catch(() => undefined);
  return folder !== undefined && isPrivate(folder, (await stat(data)).uid) ? path : undefined;
}

/**
 * Returns the folder for the socket: the data folder, or else, if that path is too long, a private temporary
 * folder, which this function creates. The name follows from the data folder's path, so that the supervisor
 * can allow it in the API process's sandbox without trusting the pointer file, which the API process writes.
 * A name that another user has taken is skipped.
 */
export function prepareSocketFolder(data: string): string {
  if (fits(join(data, SOCKET))) return data;
  const { uid } = statSync(data);
  const nameOf = (attempt: number) => `lockholm-${hash('sha256', `${attempt} ${data}`).slice(0, 16)}`;
  const parent = findTemporaryFolder(join(nameOf(0), SOCKET));
  for (let attempt = 0; ; attempt += 1) {
    const folder = join(parent, nameOf(attempt));
    const found = lstatSync(folder, { throwIfNoEntry: false });
    if (found === undefined) mkdirSync(folder, { mode: 0o700 });
    if (found === undefined || isPrivate(found, uid)) return folder;
  }
}

async function readPointer(data: string): Promise<string | undefined> {
  const text = await readFileIfExists(join(data, POINTER));
  return text === undefined ? undefined : socketOf(text);
}

function socketOf(text: string): string | undefined {
  try {
    const { socket } = JSON.parse(text) as { readonly socket?: unknown };
    return typeof socket === 'string' ? socket : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Any user can create a temporary folder, so trust one only if `uid` owns it and no other user has access.
 */
const isPrivate = (folder: Stats, uid: number): boolean =>
  folder.isDirectory() && folder.uid === uid && (folder.mode & OTHERS) === 0;

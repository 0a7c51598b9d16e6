/**
 * Locates the operator's socket, for the server that creates it and the commands that connect to it:
 * docs/internals/decisions/subsystems.md#the-operators-service. Only the server's user and root may open it.
 */
import { chmod, lstat, mkdtemp, rename, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { readFileIfExists, replaceFileDurably } from '../../base/files/durable-file.ts';
import { findTemporaryFolder, MAX_SOCKET_PATH } from '../../base/files/temporary-folder.ts';

const SOCKET = 'operator.sock';
/**
 * If the data folder's path is too long for a socket, this file in it points to the socket:
 * `{"socket": "<path>"}`.
 */
const POINTER = 'operator.json';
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
  const place = join(data, SOCKET);
  const folder = fits(place) ? data : await privateFolder(data);
  const path = join(folder, SOCKET);
  // The temporary path is no longer than the final one, so it also fits into sun_path.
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
  if (path !== undefined && (await isPrivate(dirname(path), (await stat(data)).uid))) return path;
  return undefined;
}

/**
 * Returns a private temporary folder for the socket. The folder of an earlier start is reused if it is still
 * private.
 */
async function privateFolder(data: string): Promise<string> {
  const earlier = await readPointer(data);
  const uid = (await stat(data)).uid;
  if (earlier !== undefined && (await isPrivate(dirname(earlier), uid))) return dirname(earlier);
  const folder = await mkdtemp(join(findTemporaryFolder(`lockholm-XXXXXX/${SOCKET}`), 'lockholm-'));
  await replaceFileDurably(
    join(data, POINTER),
    `${JSON.stringify({ socket: join(folder, SOCKET) })}\n`,
    0o600,
  );
  return folder;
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
async function isPrivate(folder: string, uid: number): Promise<boolean> {
  try {
    const found = await lstat(folder);
    return found.isDirectory() && found.uid === uid && (found.mode & OTHERS) === 0;
  } catch {
    return false;
  }
}

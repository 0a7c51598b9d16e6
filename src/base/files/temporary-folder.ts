/**
 * Chooses the folder for temporary files and sockets. No other code may use the system's temporary folder
 * directly.
 */
import { accessSync, constants, statSync } from 'node:fs';

/**
 * The fallback for /tmp. A container with a read-only root has no writable /tmp, but every container engine
 * mounts this folder writable.
 */
export const SHARED_MEMORY = '/dev/shm';
/** The maximum length of a Unix socket's path: sizeof(sun_path) - 1 on Linux and macOS. */
export const MAX_SOCKET_PATH = process.platform === 'darwin' ? 103 : 107;

/**
 * Returns the folder that TMPDIR names, or else the first writable one of /tmp and /dev/shm. TMPDIR is
 * ignored if a socket at the relative path `socket` would be too long in it. Throws an error that names the
 * folder to correct.
 */
export function findTemporaryFolder(socket = ''): string {
  const { TMPDIR } = process.env;
  if (TMPDIR && (socket === '' || Buffer.byteLength(`${TMPDIR}/${socket}`) <= MAX_SOCKET_PATH)) {
    if (isWritableFolder(TMPDIR)) return TMPDIR;
    throw new Error(`TMPDIR names ${TMPDIR}, which is not a writable folder.`);
  }
  const folder = ['/tmp', SHARED_MEMORY].find(isWritableFolder);
  if (folder !== undefined) return folder;
  throw new Error(
    `Neither /tmp nor ${SHARED_MEMORY} is writable, so set TMPDIR to a writable folder with a short path.`,
  );
}

function isWritableFolder(folder: string): boolean {
  try {
    accessSync(folder, constants.W_OK | constants.X_OK);
    return statSync(folder).isDirectory();
  } catch {
    return false;
  }
}

/**
 * Creates the Unix sockets on which `volume connect` and `hsm pkcs11` listen. They carry plaintext, so by
 * default only their owner may open them.
 */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { lstat, rm } from 'node:fs/promises';
import { connect, type Server } from 'node:net';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { createPrivateFolder, statePath } from '../installation/user-state.ts';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';

/** The longest socket path on macOS, whose limit is lower than Linux's. */
const MAX_PATH_BYTES = 103;

/** Returns the absolute path of the socket. The default one is in a private folder, which is created. */
export async function chooseSocketPath(id: string, given: string | undefined): Promise<string> {
  const { XDG_RUNTIME_DIR: runtime } = process.env;
  const name = `${id}.sock`;
  const path = resolve(given ?? (runtime ? join(runtime, 'lockholm', name) : statePath(name)));
  if (Buffer.byteLength(path) > MAX_PATH_BYTES)
    throw new Failure(`${path} is too long for a socket. Choose another path with --socket.`, EXIT_USAGE);
  if (given === undefined) await createPrivateFolder(dirname(path));
  // Check the folder here, because `listen` would report a missing one as EACCES.
  else if (!existsSync(dirname(path)))
    throw new Failure(`There is no folder ${dirname(path)}. Choose another path with --socket.`);
  return path;
}

/** The owner and group of a socket, as names or numeric ids. Members of `group` may open the socket too. */
export interface SocketOwners {
  readonly owner?: string | undefined;
  readonly group?: string | undefined;
}

/**
 * Listens at the path. A socket that a killed process has left there is replaced; anything else causes a
 * Failure.
 */
export async function listenPrivately(
  server: Server,
  path: string,
  { owner, group }: SocketOwners = {},
): Promise<void> {
  const found = await lstat(path).catch(() => undefined);
  if (found && !(found.isSocket() && (await isAbandoned(path))))
    throw new Failure(
      `${path} ${found.isSocket() ? 'is being served already' : 'exists'}. Choose another path with --socket.`,
    );
  if (found) await rm(path);
  // Set the mode through the umask, so that the socket never has a wider mode. This works because the socket
  // is bound before `listen` returns. A later chmod would follow links.
  const before = process.umask(group === undefined ? 0o177 : 0o117);
  server.listen(path);
  process.umask(before);
  await once(server, 'listening');
  if (owner === undefined && group === undefined) return;
  // Run chown(1), because Node cannot look up the names of users and groups.
  const owners = `${owner ?? ''}${group === undefined ? '' : `:${group}`}`;
  await promisify(execFile)('chown', ['-h', '--', owners, path]).catch(({ stderr, message }) => {
    server.close();
    throw new Failure(`The socket cannot be given to ${owners}: ${String(stderr || message).trim()}`);
  });
}

function isAbandoned(path: string): Promise<boolean> {
  const probe = connect(path);
  return once(probe, 'connect')
    .then(
      () => false,
      ({ code }) => code === 'ECONNREFUSED',
    )
    .finally(() => probe.destroy());
}

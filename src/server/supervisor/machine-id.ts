import { existsSync, globSync } from 'node:fs';
import { join } from 'node:path';
import { randomUUID } from '@lockholm/base/crypto/random';
import { DataFolderError } from '@lockholm/base/files/data-folder';
import { readFileIfExists, replaceFileDurably } from '@lockholm/base/files/durable-file';
import { quoteForShell } from '@lockholm/base/text/printable';
import { hostIdPath, volumesPath } from '@lockholm/keys/volume-host/layout';

/** Returns the path of the file that names the server which uses a volume host. */
export const volumeOwnerPath = (data: string): string => join(data, 'volume-host-owner');

/**
 * Throws DataFolderError if a volume host has a server's volumes, but has lost its id. With a new id, the
 * nodes would take it for an empty host, and advise restoring the volumes from the backup.
 */
export function requireVolumeHostId(data: string): void {
  const file = hostIdPath(data);
  if (existsSync(file) || !existsSync(volumeOwnerPath(data))) return;
  if (globSync('*/*.map', { cwd: volumesPath(data) }).length === 0) return;
  throw new DataFolderError(
    'foreign',
    `${file} is missing, but this host still has its volumes, so do not mark it as lost. ` +
      `Find the volume host's ID with \`lockholm machine list\` on a node. Then run here, as the owner of that folder: echo ID > ${quoteForShell(file)}`,
  );
}

/**
 * Returns the id by which a server recognizes the data of an HSM host or a volume host, creating its file if
 * needed. The id is not a secret.
 */
export async function ensureMachineId(path: string): Promise<string> {
  const known = await readFileIfExists(path);
  if (known !== undefined) return known.trim();
  const id = randomUUID();
  await replaceFileDurably(path, `${id}\n`, 0o600);
  return id;
}

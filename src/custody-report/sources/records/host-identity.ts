/**
 * Tells a renamed server from one that has moved. Declarations name a machine by its host name, which changes
 * in both cases. They must follow a rename, such as that of a container that is created again. They must not
 * follow a restore or a copy, because the new machine may have another hosting provider.
 */
import { hash } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { readFileIfExists } from '@lockholm/base/files/durable-file';
import type { DeclaredSince } from './declarations.ts';

/**
 * Returns a value that stays the same while this data folder is used on this machine. The machine ID detects
 * a disk that was moved. The folder's inode detects a copy, also in a container, which has no machine ID.
 */
export async function hostIdentity(data: string): Promise<string> {
  const { ino, birthtimeNs } = await stat(data, { bigint: true });
  const machineId = (await readFileIfExists('/etc/machine-id')) ?? '';
  return hash('sha256', `lockholm host ${machineId} ${ino} ${birthtimeNs}`);
}

/** Returns the other names that the server's present machine has had. `history` is oldest first. */
export function earlierHostNames(history: readonly DeclaredSince[]): readonly string[] {
  const latest = history.at(-1);
  if (latest?.identity === undefined) return [];
  const names = history.flatMap(({ host, identity }) => (identity === latest.identity ? host : []));
  return [...new Set(names)].filter((host) => host !== latest.host);
}

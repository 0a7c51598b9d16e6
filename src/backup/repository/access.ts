/**
 * The server's client for a backup repository. All I/O runs in a child process (main.ts), so that a hung disk
 * or bucket cannot block the server.
 */

import { CallProcess } from '@lockholm/base/processes/call-process';
import { programFile } from '@lockholm/base/program-file';
import type { BackupKey } from '@lockholm/keys/seal/state';
import type { BucketSettings } from '@lockholm/platform/bucket/settings';
import { BackupError } from '../errors.ts';
import { RepositoryCipher } from './cipher.ts';
import { guardRemovals, type RepositoryAccess, type UnguardedAccess } from './removals.ts';

export interface RepositoryPlace {
  /** An absolute path, or the bucket's URL. */
  readonly path: string;
  /** The key that encrypts the repository. */
  readonly key: BackupKey;
  /** The bucket's settings. Absent for a folder. */
  readonly bucket?: BucketSettings | undefined;
}

/** What the child process gets. For a folder it needs no key, because it gets the records encrypted. */
export interface ProcessPlace {
  readonly path: string;
  readonly bucket?: { readonly settings: BucketSettings; readonly key: BackupKey } | undefined;
}

const startProcess = (place: ProcessPlace): CallProcess =>
  new CallProcess(programFile('backup/repository/main'), place);

/** The process that reads and writes a repository, with the cipher of the repository's records. */
export type RepositoryProcess = CallProcess & { readonly cipher: RepositoryCipher };

export const repositoryProcess = ({ path, key, bucket }: RepositoryPlace): RepositoryProcess =>
  Object.assign(startProcess({ path, bucket: bucket && { settings: bucket, key } }), {
    cipher: new RepositoryCipher(key),
  });

export interface RepositoryCalls extends Omit<UnguardedAccess, 'cipher'> {
  /** Removes the whole repository, which MUST be a folder. */
  removeFolder(): Promise<void>;
}

/**
 * Removes the folder of a repository or an on-demand backup, in a process of its own. A recursive `rm` in
 * this process would put all its files into the queue of the thread pool at once, and every call would wait
 * behind them.
 */
export async function removeRepository(path: string): Promise<void> {
  const child = startProcess({ path });
  await child.call('removeFolder' satisfies keyof RepositoryCalls, []).finally(() => child.kill());
}

/**
 * The calls before which the leader of a high-availability cluster must confirm that it still leads. `copy`
 * needs no confirmation, because it only adds content that never changes.
 */
const CALLS_NEEDING_LEADERSHIP: ReadonlySet<keyof UnguardedAccess> = new Set([
  'publish',
  'remove',
  'moveMarker',
  'removeEarlierCopies',
]);

/**
 * Returns access to the repository. Its calls reject once `signal` aborts. `confirm` runs before each call in
 * `CALLS_NEEDING_LEADERSHIP`, and prevents that call by rejecting.
 */
export function accessThrough(
  child: RepositoryProcess,
  signal: AbortSignal,
  confirm?: () => Promise<void>,
): RepositoryAccess {
  const method =
    (name: keyof UnguardedAccess) =>
    async (...args: readonly unknown[]): Promise<never> => {
      if (confirm !== undefined && CALLS_NEEDING_LEADERSHIP.has(name)) await confirm();
      signal.throwIfAborted();
      return (await child.call(name, args).catch((error: Error & { code?: string }) => {
        throw error.code === 'damaged' ? new BackupError('damaged', error.message) : error;
      })) as never;
    };
  return guardRemovals({
    cipher: child.cipher,
    list: method('list'),
    size: method('size'),
    read: method('read'),
    append: method('append'),
    publish: method('publish'),
    remove: method('remove'),
    moveMarker: method('moveMarker'),
    outline: method('outline'),
    probe: method('probe'),
    spaceForContent: method('spaceForContent'),
    keepsVersions: method('keepsVersions'),
    removeEarlierCopies: method('removeEarlierCopies'),
    copy: method('copy'),
  });
}

/** A server's access to a repository, through the process in main.ts. */

import { programFile } from '../../../core/program-file.ts';
import { CallProcess } from '../../../platform/processes/call-process.ts';
import type { CopySource } from './copies.ts';
import type { Repository } from './repository.ts';

export interface RepositoryAccess extends Repository {
  /** See `writeCopy`. */
  copy(name: string, source: CopySource): Promise<boolean>;
  isOnDiskOf(path: string): Promise<boolean>;
}

export const repositoryProcess = (path: string): CallProcess =>
  new CallProcess(programFile('operator/backup/repository/main'), [path]);

/** Returns an access whose calls reject once `signal` aborts. */
export function accessThrough(child: CallProcess, signal: AbortSignal): RepositoryAccess {
  const method =
    (name: keyof RepositoryAccess) =>
    async (...args: readonly unknown[]): Promise<never> => {
      signal.throwIfAborted();
      return (await child.call(name, args)) as never;
    };
  return {
    list: method('list'),
    size: method('size'),
    read: method('read'),
    append: method('append'),
    publish: method('publish'),
    remove: method('remove'),
    copy: method('copy'),
    isOnDiskOf: method('isOnDiskOf'),
  };
}

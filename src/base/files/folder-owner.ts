/**
 * Lets a command that runs as root act as the owner of a data folder. Operators often run commands as root,
 * but the server cannot use files that root has created in its folder.
 */
import { lstatSync, type Stats, statSync } from 'node:fs';

/** Returns the owner of a folder if this process runs as root and another user owns the folder. */
export function findOtherOwner(folder: string): Pick<Stats, 'uid' | 'gid'> | undefined {
  if (process.geteuid?.() !== 0) return undefined;
  // The owner could replace the folder with a link to a folder of root, so follow a link only if root owns
  // it.
  const named = lstatSync(folder, { throwIfNoEntry: false });
  const owner = named?.uid === 0 ? statSync(folder) : named;
  return owner?.uid === 0 ? undefined : owner;
}

/**
 * If this process runs as root, switches its effective user to the folder's owner until the result is
 * disposed.
 */
export function actAsOwner(folder: string): Disposable | undefined {
  const owner = findOtherOwner(folder);
  if (owner === undefined) return undefined;
  const [groups = [], gid = 0] = [process.getgroups?.(), process.getegid?.()];
  process.setgroups?.([]);
  process.setegid?.(owner.gid);
  process.seteuid?.(owner.uid);
  return {
    [Symbol.dispose]() {
      process.seteuid?.(0);
      process.setegid?.(gid);
      process.setgroups?.(groups);
    },
  };
}

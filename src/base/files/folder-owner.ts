/** Operators run commands as root, but a server cannot use files that root has created in its data folder. */
import { lstatSync, type Stats, statSync } from 'node:fs';

/** Returns the owner of a folder, if this process is root's and the folder is another user's. */
export function findOtherOwner(folder: string): Pick<Stats, 'uid' | 'gid'> | undefined {
  if (process.geteuid?.() !== 0) return undefined;
  // That user could replace its folder with a link to one of root's, so only root's own link is followed.
  const named = lstatSync(folder, { throwIfNoEntry: false });
  const owner = named?.uid === 0 ? statSync(folder) : named;
  return owner?.uid === 0 ? undefined : owner;
}

/** Makes a process of root use files as the folder's owner, until the result is disposed. */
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

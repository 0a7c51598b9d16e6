/** Replaces the content of an existing file and keeps its owner, also if root edits another user's file. */
import type { Stats } from 'node:fs';
import { lstat, open, realpath } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { replaceFileDurably } from './durable-file.ts';
import { findOtherOwner } from './folder-owner.ts';
import { findUntrustedPart } from './trusted-path.ts';

/**
 * Atomically replaces the content of the file that `path` names, following symbolic links. The file keeps its
 * owner and group.
 *
 * If root runs this on a path that another user controls, that user can replace a part of the path with a
 * symbolic link at any moment, so that root would overwrite or give away one of its own files. The file's
 * folder is therefore opened once and used through its descriptor, and that user must own the file or the
 * folder.
 *
 * @param mode The new permission bits. By default, the file keeps its own.
 * @throws If the file does not exist, cannot be replaced, or fails that check. The old content is then
 * intact.
 */
export async function rewriteFile(path: string, text: string | Buffer, mode?: number): Promise<void> {
  const replace = (file: string, before: Stats) =>
    replaceFileDurably(file, text, mode ?? before.mode & 0o777, before);
  const isRoot = process.platform === 'linux' && process.geteuid?.() === 0;
  const untrusted = isRoot ? findUntrustedPart(path) : undefined;
  const user = untrusted === undefined ? undefined : findOtherOwner(untrusted);
  const target = await realpath(path);
  if (user === undefined) return replace(target, await lstat(target));

  await using folder = await open(dirname(target), 'r');
  const pinned = `/proc/self/fd/${folder.fd}/${basename(target)}`;
  const before = await lstat(pinned);
  if (!before.isFile() || ![before.uid, (await folder.stat()).uid].includes(user.uid))
    throw new Error(
      `${path} was not changed. User ${user.uid} controls ${untrusted}, which leads to a file of another user. ` +
        `If you mean that file, name it directly: ${target}`,
    );
  await replace(pinned, before);
}

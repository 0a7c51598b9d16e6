/**
 * Moves the files of HSMs (their users and keys, and the marks that detect a rollback of those) to a new
 * *home* folder, such as the one in the setting `hsm-files`.
 *
 * The files are copied, not renamed, because an earlier API process may have made hard links to them. The
 * copy takes effect when its folder is renamed to `hsm`, and only then are the originals erased. A marker
 * file in that folder records that the erasure is still due, so the marker cannot exist without a complete
 * copy. A move that is interrupted is repeated or completed. After that, nothing is ever taken from the
 * earlier home, where the API process could plant files.
 */
import { existsSync } from 'node:fs';
import { copyFile, mkdir, open, readdir, rename, rm, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { readFileIfExists, replaceFileDurably, syncFolder } from '@lockholm/base/files/durable-file';
import { ignoreMissing } from '@lockholm/base/files/missing-files';
import { eraseHsmFiles, hsmMarksPath, hsmsPath } from '@lockholm/keys/hsm-host/files';

/** The name of the marker file, which contains the path of the earlier home. */
const MOVED_FROM_FILE = 'moved-from';

/** Moves the files. No HSM may be running. If `to` is a home already, this only completes an earlier move. */
export async function moveHsmFiles(from: string, to: string): Promise<void> {
  if (!existsSync(hsmsPath(to))) await copyHome(from, to);
  const note = join(hsmsPath(to), MOVED_FROM_FILE);
  const earlier = await readFileIfExists(note);
  if (earlier === undefined) return;
  await eraseHome(earlier);
  await rm(note);
  await syncFolder(hsmsPath(to));
}

async function copyHome(from: string, to: string): Promise<void> {
  const partial = `${hsmsPath(to)}.new`;
  const discard = () => rm(partial, { recursive: true, force: true });
  await discard();
  try {
    await copyFolder(hsmMarksPath(from), hsmMarksPath(to));
    await copyFolder(hsmsPath(from), partial);
    await replaceFileDurably(join(partial, MOVED_FROM_FILE), from, 0o600);
    await syncFolder(to);
  } catch (error) {
    await discard();
    throw error;
  }
  await rename(partial, hsmsPath(to));
  await syncFolder(to);
}

const entriesOf = async (folder: string) =>
  (await readdir(folder, { withFileTypes: true }).catch(ignoreMissing)) ?? [];

/** Resolves when the copy is durable. A missing folder counts as empty. */
async function copyFolder(from: string, to: string): Promise<void> {
  await mkdir(to, { recursive: true, mode: 0o700 });
  for (const entry of await entriesOf(from)) {
    const [source, copy] = [join(from, entry.name), join(to, entry.name)];
    if (entry.isSymbolicLink()) throw new Error(`${source} is a link: put what it leads to in its place`);
    if (entry.isDirectory() && entry.name !== 'lost+found') await copyFolder(source, copy);
    if (!entry.isFile()) continue;
    await copyFile(source, copy);
    await using file = await open(copy);
    await file.sync();
  }
  await syncFolder(to);
}

async function eraseHome(home: string): Promise<void> {
  for (const entry of await entriesOf(hsmsPath(home)))
    if (entry.isDirectory() && entry.name.startsWith('hsm-')) eraseHsmFiles(home, entry.name);
  for (const entry of await entriesOf(hsmMarksPath(home)))
    if (entry.isFile()) await rm(join(hsmMarksPath(home), entry.name));
  // Ignore a failure: a mount point or a link stays, and is no longer used.
  for (const folder of [hsmsPath(home), hsmMarksPath(home)]) await rmdir(folder).catch(() => undefined);
  await syncFolder(home).catch(ignoreMissing);
}

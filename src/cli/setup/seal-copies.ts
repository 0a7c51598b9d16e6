/**
 * Writes the seal and its earlier generations to a folder that outlasts the machine.
 *
 * A file in that folder is replaced or removed only if it is provably an older version of a seal that has just
 * been stored there, with the same root key. Any other seal may be the last one that opens some backup, and
 * is kept. Every function can be repeated after an interruption.
 */

import { existsSync, readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { replaceFileDurably, syncFolder } from '@lockholm/base/files/durable-file';
import { actAsOwner } from '@lockholm/base/files/folder-owner';
import { findSavedVersion, recordSaved } from '@lockholm/keys/seal/saved';
import { retiredPath } from '@lockholm/keys/seal/state';
import {
  findSeal,
  hasRemovedSlot,
  isSuperseded,
  readSealFile,
  type SealDocument,
  type SealFile,
} from '@lockholm/keys/seal/versions';
import { printNotice } from '../terminal/output.ts';
import { SEAL_COPY } from './recovery-folder.ts';
import { namesIn } from './service.ts';

const PRIVATE = 0o600;

/** The seal of a machine, and the earlier generations that are still beside it. */
export interface MachineSeals {
  readonly present: SealFile;
  readonly earlier: readonly SealFile[];
  /** The fingerprints of the versions that were last saved, in the recovery folder or elsewhere. */
  readonly saved: readonly string[];
}

/**
 * Reads the seal at `path`, and the earlier ones. Root reads them as their owner, who could have replaced
 * them with links. Throws SealError.
 */
export function readMachineSeals(path: string): MachineSeals {
  using _ = actAsOwner(path);
  const present = readSealFile(path);
  const paths = Array.from({ length: present.seal.generation - 1 }, (_, i) => retiredPath(path, i + 1));
  const earlier = paths.filter((each) => findSeal(each) !== undefined).map(readSealFile);
  const { fingerprint, inFolder = fingerprint } = findSavedVersion(path, present.seal);
  return { present, earlier, saved: [fingerprint, inFolder] };
}

/** Stores the present seal in `folder` as `seal`, and each earlier one as `seal.generation-N`. */
export async function storeSeals(folder: string, { present, earlier, saved }: MachineSeals): Promise<void> {
  const copy = join(folder, SEAL_COPY);
  const all = [present, ...earlier];
  const isObsolete = (seal: SealDocument | undefined) =>
    all.some((each) => isSuperseded(seal, each.seal, saved));
  for (const { bytes, seal } of earlier) await keepAs(retiredPath(copy, seal.generation), bytes, seal);
  const former = findSeal(copy);
  if (existsSync(copy) && !isObsolete(former)) {
    const name = former ? retiredPath(copy, former.generation) : `${copy}.unreadable`;
    printNotice(
      `The former ${copy} may open earlier backups, and is kept as ${await keepAs(name, readFileSync(copy))}.`,
    );
  }
  await replaceFileDurably(copy, present.bytes, PRIVATE);
  // A removed slot would still unseal an older version.
  for (const path of namesIn(folder).flatMap((name) =>
    name.startsWith(`${SEAL_COPY}.`) ? join(folder, name) : [],
  )) {
    const seal = findSeal(path);
    if (all.some((later) => hasRemovedSlot(seal, later.seal, saved))) await rm(path);
  }
  await syncFolder(folder);
}

/**
 * Stores `bytes` as `path`, or as `path.2`, `path.3` and so on if that name has other content. An older version
 * of `seal` is replaced. Returns the path.
 */
export async function keepAs(path: string, bytes: Buffer, seal?: SealDocument): Promise<string> {
  for (let number = 1; ; number++) {
    const name = number === 1 ? path : `${path}.${number}`;
    const isFree = !existsSync(name) || bytes.equals(readFileSync(name));
    if (!isFree && !(seal && isSuperseded(findSeal(name), seal))) continue;
    await replaceFileDurably(name, bytes, PRIVATE);
    return name;
  }
}

/**
 * Records that the present seal has a copy off the machine, which ends the problem `SealNotSaved`.
 * `isElsewhere` means that the copy is not in the recovery folder.
 */
export function markSaved({ path, seal }: Pick<SealFile, 'path' | 'seal'>, isElsewhere = false): void {
  using _ = actAsOwner(path);
  recordSaved(path, seal, isElsewhere);
}

/** Removes the earlier seals from the machine. They MUST have been stored. */
export async function removeEarlierSeals({ present, earlier }: MachineSeals): Promise<void> {
  for (const { path } of earlier) await rm(path, { force: true });
  await syncFolder(dirname(present.path));
}

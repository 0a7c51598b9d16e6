/**
 * Tracks which version of the seal has a copy that outlasts the machine. No backup contains the seal, so a
 * change is a risk until that copy is renewed.
 *
 * A note beside the seal names the last version that was saved. The seal is unsaved whenever it differs from
 * that version. The supervisor writes the first note before the first change, and a command replaces it after
 * it has saved a copy. So neither a kill nor a concurrent change can make an unsaved seal look saved.
 */

import { hash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { backupKeyOf } from './file/backup-key.ts';
import type { SealDocument } from './file/document.ts';
import { openByFile, replaceSealFile } from './file/file.ts';
import { retiredPath, type SealState } from './state.ts';

interface SavedVersion {
  readonly generation: number;
  /** Empty if only the generation is known. */
  readonly fingerprint: string;
  /** The fingerprint of the recovery folder's version, if this version was saved only in another place. */
  readonly inFolder?: string;
}

/** The name begins with a dot, because a file whose name begins like the seal's counts as a copy. */
export const savedNotePath = (seal: string): string => join(dirname(seal), `.${basename(seal)}.saved`);

/**
 * Identifies what a restore needs of a seal. Verifying a quorum changes the file, but not this value. A file
 * slot is identified by its root key, because a plain seal gets a new slot key whenever it is loaded.
 */
export function fingerprintOf(seal: SealDocument): string {
  const slots = seal.slots.map(({ kind, wrapped }) =>
    kind === 'file' ? backupKeyOf(openByFile(seal)) : wrapped,
  );
  return hash('sha256', JSON.stringify([seal.generation, seal.rotated, slots]));
}

const versionOf = (seal: SealDocument): SavedVersion => ({
  generation: seal.generation,
  fingerprint: fingerprintOf(seal),
});

const writeNote = (path: string, version: SavedVersion): void =>
  replaceSealFile(savedNotePath(path), `${JSON.stringify(version)}\n`);

/**
 * Returns the last saved version of `seal`, which is at `path`. A seal without a note was saved by `lockholm
 * init`, or came from a copy. An earlier seal beside it shows a rotation that was never saved.
 */
export function findSavedVersion(path: string, seal: SealDocument): SavedVersion {
  if (!existsSync(savedNotePath(path))) {
    let { generation } = seal;
    while (existsSync(retiredPath(path, generation - 1))) generation--;
    return generation === seal.generation ? versionOf(seal) : { generation, fingerprint: '' };
  }
  try {
    const { generation, fingerprint, inFolder } = JSON.parse(readFileSync(savedNotePath(path), 'utf8'));
    if (Number.isSafeInteger(generation) && generation > 0) return { generation, fingerprint, inFolder };
  } catch {
    // A damaged note proves nothing.
  }
  return { generation: 1, fingerprint: '' };
}

/** Returns the members of the seal's state that say where `seal` is not saved yet. */
export function describeUnsaved(
  path: string,
  seal: SealDocument,
): Pick<SealState, 'LastSavedGeneration' | 'IsSavedElsewhere'> {
  const { generation, fingerprint, inFolder } = findSavedVersion(path, seal);
  if (fingerprint !== fingerprintOf(seal)) return { LastSavedGeneration: generation };
  return inFolder === undefined ? {} : { IsSavedElsewhere: true };
}

/** Writes the first note, or corrects it. It MUST be called before `seal` is replaced. Throws SealError. */
export function beginUnsavedChange(path: string, seal: SealDocument): void {
  const saved = findSavedVersion(path, seal);
  // After a rollback, the note names an abandoned seal, whose generation a rotation would use again.
  if (saved.generation > seal.generation) writeNote(path, { generation: seal.generation, fingerprint: '' });
  else if (!existsSync(savedNotePath(path))) writeNote(path, saved);
}

/**
 * Records that `copy`, a version of the seal at `path`, is stored durably off the machine. `isElsewhere` means
 * that it is not in the recovery folder.
 */
export function recordSaved(path: string, copy: SealDocument, isElsewhere: boolean): void {
  const version = versionOf(copy);
  const { fingerprint, inFolder = fingerprint } = findSavedVersion(path, copy);
  writeNote(path, isElsewhere && inFolder !== version.fingerprint ? { ...version, inFolder } : version);
}

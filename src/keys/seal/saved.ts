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
import { retiredPath } from './state.ts';

interface SavedVersion {
  readonly generation: number;
  /** Empty if only the generation is known. */
  readonly fingerprint: string;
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
function findSavedVersion(path: string, seal: SealDocument): SavedVersion {
  if (!existsSync(savedNotePath(path))) {
    let { generation } = seal;
    while (existsSync(retiredPath(path, generation - 1))) generation--;
    return generation === seal.generation ? versionOf(seal) : { generation, fingerprint: '' };
  }
  try {
    const { generation, fingerprint } = JSON.parse(readFileSync(savedNotePath(path), 'utf8'));
    if (Number.isSafeInteger(generation) && generation > 0) return { generation, fingerprint };
  } catch {
    // A damaged note proves nothing.
  }
  return { generation: 1, fingerprint: '' };
}

/** Returns the generation that was last saved, or undefined if `seal` itself was saved. */
export function findLastSavedGeneration(path: string, seal: SealDocument): number | undefined {
  const saved = findSavedVersion(path, seal);
  return saved.fingerprint === fingerprintOf(seal) ? undefined : saved.generation;
}

/** Writes the first note. It MUST be called before `seal` is replaced. Throws SealError. */
export function beginUnsavedChange(path: string, seal: SealDocument): void {
  if (!existsSync(savedNotePath(path))) writeNote(path, findSavedVersion(path, seal));
}

/** Records that `copy`, a version of the seal at `path`, is stored durably off the machine. */
export const recordSaved = (path: string, copy: SealDocument): void => writeNote(path, versionOf(copy));

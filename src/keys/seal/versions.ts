/** Reads and compares versions of a seal, for the commands that keep its copies. It returns no unsealed key. */

import { hash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { hasRootKey, type SealDocument, type Slot } from './file/document.ts';
import { SealError } from './file/error.ts';
import { loadSeal, openByFile } from './file/file.ts';
import { fingerprintOf } from './saved.ts';

export type { SealDocument };

export interface SealFile {
  readonly path: string;
  readonly bytes: Buffer;
  readonly seal: SealDocument;
}

/** Returns a seal with its bytes. Throws SealError. */
export function readSealFile(path: string): SealFile {
  const { seal, sha256 } = loadSeal(path);
  const bytes = readFileSync(path);
  if (hash('sha256', bytes) !== sha256)
    throw new SealError('refused', `Another command is changing ${path}.`);
  return { path, bytes, seal };
}

/** Returns the seal in a file, or undefined if the file is missing or is no valid seal. */
export function findSeal(path: string): SealDocument | undefined {
  try {
    return loadSeal(path).seal;
  } catch (error) {
    if (error instanceof SealError) return undefined;
    throw error;
  }
}

/** File slots all count as the same, because a plain seal gets a new slot key whenever it is loaded. */
const hasSlot = ({ slots }: SealDocument, { kind, wrapped }: Slot): boolean =>
  slots.some((each) => (kind === 'file' ? each.kind === kind : each.wrapped === wrapped));

/** Whether `seal` has a file slot, and that slot yields the root key of `other`. */
function yieldsRootKeyOf(seal: SealDocument, other: SealDocument): boolean {
  try {
    return hasRootKey(other, openByFile(seal).root);
  } catch (error) {
    if (error instanceof SealError) return false;
    throw error;
  }
}

/**
 * Whether `later` is `copy`, or was derived from it by adding and removing slots. `saved` has the fingerprints
 * of versions that this machine has saved. They identify a copy whose slots have all been replaced.
 */
export function isSuperseded(
  copy: SealDocument | undefined,
  later: SealDocument,
  saved: readonly string[] = [],
): copy is SealDocument {
  if (copy?.generation !== later.generation || copy.removed.length > later.removed.length) return false;
  const removedSince = later.removed.slice(copy.removed.length).map(({ id }) => id);
  if (!copy.slots.every((slot) => hasSlot(later, slot) || removedSince.includes(slot.id))) return false;
  if (copy.slots.some((slot) => slot.kind !== 'file' && hasSlot(later, slot))) return true;
  // A file slot gives proof either way, so the note is not consulted.
  if ([copy, later].some(({ slots }) => slots.some(({ kind }) => kind === 'file')))
    return yieldsRootKeyOf(copy, later) || yieldsRootKeyOf(later, copy);
  // Seals of one generation from different histories were rotated at different times.
  return copy.rotated === later.rotated && saved.includes(fingerprintOf(copy));
}

/** Whether `copy` is an older version of `later`, which a removed slot still unseals. */
export const hasRemovedSlot = (
  copy: SealDocument | undefined,
  later: SealDocument,
  saved: readonly string[],
): boolean => isSuperseded(copy, later, saved) && copy.slots.some((slot) => !hasSlot(later, slot));

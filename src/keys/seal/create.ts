/** Creates the seal of a new server or key host. The seal is the file that protects the root key. */
import { accessSync, constants, existsSync } from 'node:fs';
import { dirname } from 'node:path';
import { firstSeal, type SealPlace } from './changes.ts';
import { encodeDocument } from './file/document.ts';
import { checkSealFolder, createSealFile } from './file/file.ts';
import type { SealFileSettings } from './program.ts';

/**
 * Creates a seal, and never overwrites one. If a command or a PKCS #11 token is configured to unseal it, the
 * root key is never written in plaintext.
 */
export async function createSeal(settings: SealFileSettings, place: SealPlace = 'server'): Promise<void> {
  const { seal: path, sealCommand, sealPkcs11 } = settings;
  requireSealFolder(path);
  const kind = sealPkcs11 !== null ? 'pkcs11' : sealCommand !== null ? 'command' : 'file';
  if (kind === 'file' && place === 'server') return createSealFile(path);
  const { seal } = await firstSeal(kind, settings, place);
  createSealFile(path, encodeDocument(seal));
}

/** Throws unless the seal's folder is usable. It is never created, because it may be on an unmounted disk. */
export function requireSealFolder(seal: string): void {
  checkSealFolder(dirname(seal));
  if (!existsSync(dirname(seal)))
    throw new Error(`The folder ${dirname(seal)} for the seal does not exist: create it, or mount its disk.`);
  try {
    accessSync(dirname(seal), constants.W_OK | constants.X_OK);
  } catch (cause) {
    const isReadOnly = (cause as NodeJS.ErrnoException).code === 'EROFS';
    throw new Error(
      `The seal cannot be created, because the folder ${dirname(seal)} ` +
        (isReadOnly ? 'is on a read-only file system.' : `is not writable by user ${process.getuid?.()}.`),
      { cause },
    );
  }
}

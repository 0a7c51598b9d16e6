/**
 * Tells a damaged identity file (repository.json), which costs nothing and is repaired, from that of a
 * repository with another format, which is refused. The file has no checksum, and one flipped bit can change
 * its format number. So the newest recovery point decides, because its checksum covers its own format number.
 */

import { damagedFile, ignoreDamage, missingFile } from '../errors.ts';
import { openArchive } from './archive.ts';
import { findFormatError, IDENTITY_FILE, isIntactIdentity, readIdentityText } from './identity.ts';
import { listRecoveryPoints, type Repository, requireRepository } from './repository.ts';

/**
 * Rejects with BackupError `unknown-version` if the repository has another format. A missing or unreadable
 * identity file passes, because each recovery point states its format too (archive.ts).
 */
export async function refuseUnknownRepository(repository: Repository): Promise<void> {
  const text = await readIdentityText(repository).catch(() => undefined);
  if (text !== undefined) await requireKnownFormat(repository, text);
}

/**
 * Returns a message if the identity file is missing or damaged. `id` comes from a recovery point. Rejects if
 * the repository has another format, because the file then must not be repaired.
 */
export async function findIdentityDamage(repository: Repository, id: string): Promise<string | undefined> {
  const text = await readIdentityText(repository);
  if (text === undefined) {
    await requireRepository(repository);
    return missingFile(IDENTITY_FILE).message;
  }
  await requireKnownFormat(repository, text);
  return isIntactIdentity(text, id) ? undefined : damagedFile(IDENTITY_FILE).message;
}

async function requireKnownFormat(repository: Repository, text: string): Promise<void> {
  const error = findFormatError(text);
  if (error === undefined) return;
  // An earlier point proves nothing, because the archives of a later format may look damaged.
  const newest = (await listRecoveryPoints(repository, 1)).at(-1);
  if (newest === undefined || !(await openArchive(repository, newest).catch(ignoreDamage))) throw error;
}

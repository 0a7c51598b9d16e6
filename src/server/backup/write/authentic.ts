/** Checks the MAC of a summary that has been read. */
import { provesRotation } from '../../seal/rotation-record.ts';
import { BackupError, ReplacedError } from '../errors.ts';
import { type Archive, isOutline, proofRow } from '../repository/archive.ts';
import type { Point } from '../repository/point.ts';
import type { SealedSource } from './source.ts';

/** Rejects like `openAuthentic`, but reads nothing, so an outage of the repository is never the cause. */
export async function requireAuthentic<Summary extends Pick<Point, 'rotations'>>(
  archive: Archive<Summary>,
  { authenticator, domain }: SealedSource,
): Promise<Archive<Summary>> {
  const { name } = archive;
  const [isValid] = isOutline(archive) ? [false] : await authenticator.verify([proofRow(archive)]);
  if (isValid) return archive;
  if (await provesRotation(archive.summary.rotations, domain.inForce.sealGeneration, authenticator))
    throw new ReplacedError(
      `${name} was written after a rotation of the seal, by a server that has replaced this one. Restore the ` +
        'repository into a new folder, with the new seal; to keep this state instead, run lockholm recover --keep, and give it a new repository',
    );
  throw new BackupError('damaged', `${name} was forged, or written by another server: use a new repository`);
}

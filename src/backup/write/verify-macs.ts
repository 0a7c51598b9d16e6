/**
 * Checks the MACs of what a running server reads back from its backup repository, which may have been forged.
 */
import type { Row } from '@lockholm/platform/database/contract';
import { provesRotation } from '@lockholm/seal-rotation/rotation-record';
import { hasValidMacs } from '../copies/check-rows.ts';
import { BackupError, blameFile, damagedFile, ReplacedError } from '../errors.ts';
import {
  type Archive,
  isOutline,
  openArchive,
  openRecoveryPoint,
  proofRow,
  readRecords,
} from '../repository/archive.ts';
import { type CopiedRow, type RecoveryPoint, rowOfRecord } from '../repository/recovery-point.ts';
import type { Repository } from '../repository/repository.ts';
import { type BackupSource, findTable, type SealedSource } from './source.ts';

const MACS_AT_ONCE = 500;

/**
 * Reads the summary of an archive (a recovery point, a snapshot or an index), and checks its MAC. Rejects
 * with BackupError `damaged`, or with `behind` if a server with a later seal wrote it.
 */
export async function openAuthentic<Summary>(
  repository: Repository,
  name: string,
  source: SealedSource,
): Promise<Archive<Summary>> {
  const open: (repository: Repository, name: string) => Promise<Archive> = name.startsWith('points/')
    ? openRecoveryPoint
    : openArchive;
  return requireAuthentic(
    (await open(repository, name)) as Archive<Summary & Pick<RecoveryPoint, 'rotations'>>,
    source,
  );
}

export const isOfEarlierSeal = ({ seal = 1 }: RecoveryPoint, { domain }: SealedSource): boolean =>
  seal < domain.inForce.sealGeneration;

/** Rejects like `openAuthentic`, but reads nothing, so an outage of the repository is never the cause. */
export async function requireAuthentic<Summary extends Pick<RecoveryPoint, 'rotations'>>(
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

/**
 * Yields the database rows of an archive that may name files, and the damaged ones. The archive's hash is
 * checked only at its end, so each row's MAC is checked first. Otherwise a forged row could have any file of
 * the data folder copied. Rejects with FileDamage.
 */
export async function* readContentRows(
  repository: Repository,
  archive: Archive<RecoveryPoint>,
  source: BackupSource,
): AsyncGenerator<CopiedRow> {
  async function* authentic(page: readonly Row[]): AsyncGenerator<Row> {
    if ((await hasValidMacs(page, source.authenticator)).includes(false)) throw damagedFile(archive.name);
    yield* page;
  }
  const page: Row[] = [];
  try {
    for await (const [head, body] of readRecords(repository, archive)) {
      if (head[0] !== 'row') continue;
      const [, table, , version, , fault] = head;
      const isDeleted = version === 0;
      if (isDeleted) continue;
      if (fault === 'damaged') yield rowOfRecord(head, body);
      else if (findTable(source, table)?.files !== 'none') page.push(rowOfRecord(head, body));
      if (page.length === MACS_AT_ONCE) yield* authentic(page.splice(0));
    }
    yield* authentic(page);
  } catch (error) {
    blameFile(archive.name)(error);
  }
}

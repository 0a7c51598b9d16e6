/** Fences off the former primary's leader after the database of a high-availability cluster fails over. */

import { randomUUID } from '@lockholm/base/crypto/random';
import { type Archive, ArchiveWriter, readRecords } from '../repository/archive.ts';
import { outlineOf, type RecoveryPoint } from '../repository/recovery-point.ts';
import { endName, pointName, putFile, type Repository } from '../repository/repository.ts';
import { unnumberedIn } from '../repository/unnumbered.ts';
import type { SealedSource } from './source.ts';

/**
 * `claimRepository` advances the database's position in its list of changes by this much. A former primary
 * never gets that far, so a leader that still uses the former primary detects that it is behind.
 */
export const POSITION_LEAP = 1_000_000_000n;

interface ClaimParts {
  readonly repository: Repository;
  /** The newest recovery point. The caller MUST have authenticated it. */
  readonly newest: Archive<RecoveryPoint>;
  readonly source: SealedSource;
}

/**
 * Claims the repository by writing an empty next recovery point, and returns that point's position. Rejects
 * if the point exists already. A leader that still runs on the former primary can then no longer write. And
 * if two copies of the database try this, only one succeeds.
 */
export async function claimRepository({ repository, newest, source }: ClaimParts): Promise<string> {
  const { records: _records, isFinal: _isFinal, ...last } = newest.summary;
  const position = String(BigInt(last.position) + POSITION_LEAP);
  // Keep the last recovery point's `writer`. The nodes that trust that writer can then retry after a crash.
  const point = {
    ...last,
    number: last.number + 1,
    id: randomUUID(),
    previous: newest.hash,
    position,
    content: null,
  };
  const archive = new ArchiveWriter(repository, pointName(point.number));
  // Repeat the audit events that had no index in the log yet, because every point has those of its instant.
  for await (const [head, body] of readRecords(repository, newest))
    if (unnumberedIn(head, body).length > 0) await archive.add(head, body);
  await archive.publish(point, source.authenticator, outlineOf(point));
  await putFile(repository, endName(point.number), '');
  return position;
}

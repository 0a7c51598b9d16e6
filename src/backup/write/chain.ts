/**
 * Verifies the chain that a restore of the newest state needs: the last snapshot, and the recovery points
 * after it.
 *
 * A restore never skips a point, because it may contain a revocation. So after one damaged point, nothing
 * that is acknowledged later could be restored until the next snapshot. The writer therefore reads the whole
 * chain when it starts, and each new point at the next maintenance. Only a large snapshot is checked later,
 * because the reads at startup must not grow with the number of objects.
 */

import { ignoreDamage } from '../errors.ts';
import { getBackup } from '../record.ts';
import { type Archive, checkArchive } from '../repository/archive.ts';
import { isInRanges, listAbandoned } from '../repository/histories.ts';
import { IDENTITY_FILE, identityText, readIdentityText } from '../repository/identity.ts';
import { findIdentityDamage } from '../repository/identity-check.ts';
import type { RecoveryPoint } from '../repository/recovery-point.ts';
import {
  firstRetained,
  listNumbered,
  pointName,
  pointNumberOf,
  putFile,
  type Repository,
  requireRepository,
  snapshotName,
  startName,
} from '../repository/repository.ts';
import { isRefusedWrite, putMarker } from '../repository/reserve.ts';
import type { CheckedChain, KnownDamage } from './damage.ts';
import type { KnownSnapshot } from './prune.ts';
import type { BackupSource } from './source.ts';

/**
 * How often the recovery points in a folder are read again. Those in a bucket are not, because each request
 * costs money.
 */
const REREAD_MS = 3_600_000;
/** A snapshot with more bytes than this is read only after `REREAD_MS`. */
const SMALL_SNAPSHOT = 4 * 1024 * 1024;
/**
 * Limits the damaged files that one check reports. One damaged file is enough to start a new chain, with a
 * new snapshot.
 */
const MAX_FOUND = 100;

export interface ChainParts {
  readonly source: Pick<BackupSource, 'clock'>;
  readonly damage: KnownDamage;
  readonly isInBucket: boolean;
}

/**
 * Adds the damaged and missing files from `snapshot` up to the point number `last` to `damage`. It stores its
 * progress in `damage.checked`, so that the next check of the same chain reads only what is new.
 */
export async function checkChain(
  repository: Repository,
  { source, damage, isInBucket }: ChainParts,
  snapshot: KnownSnapshot,
  last: number,
): Promise<void> {
  const now = source.clock.now();
  const check: ChainCheck = { repository, snapshot, found: [] };
  const earlier = damage.checked?.snapshot === snapshot.id ? damage.checked : undefined;
  let snapshotDue = earlier?.snapshotDue ?? (snapshot.size > SMALL_SNAPSHOT ? now + REREAD_MS : now);
  if (snapshotDue <= now) {
    await readIfIntact(check, snapshotName(snapshot));
    snapshotDue = Number.POSITIVE_INFINITY;
  }
  const canResume = earlier !== undefined && (isInBucket || Math.abs(now - earlier.time) < REREAD_MS);
  const start = canResume ? earlier : { number: snapshot.number - 1, hash: snapshot.previous, time: now };
  const { number, hash } = await checkPoints(check, start, last);
  // Reject if the whole repository is gone, as on an unmounted disk. That is an outage, and not damage.
  if (check.found.length > 0) await requireRepository(repository);
  for (const name of check.found) damage.add(name);
  damage.checked = { snapshot: snapshot.id, number, hash, time: start.time, snapshotDue };
}

/** One run of `checkChain`. */
interface ChainCheck {
  readonly repository: Repository;
  readonly snapshot: KnownSnapshot;
  /** The names of the damaged and missing files. */
  readonly found: string[];
}

/** A recovery point that has been read back. */
type ChainLink = Pick<CheckedChain, 'number' | 'hash'>;

/**
 * Checks that the chain's recovery points exist, and reads those after `start`. Returns the last intact point
 * that has been read.
 */
async function checkPoints(check: ChainCheck, start: ChainLink, last: number): Promise<ChainLink> {
  const { repository, snapshot, found } = check;
  const listed = new Set(await listNumbered(repository, 'points'));
  let lastRead = start;
  for (let number = snapshot.number; number <= last && found.length < MAX_FOUND; number++) {
    const name = pointName(number);
    if (!listed.has(name)) {
      found.push(name);
      continue;
    }
    if (number <= start.number) continue;
    const point = await readIfIntact(check, name);
    if (point === undefined) continue;
    // A point without changes needs its own snapshot. `snapshot` is the last intact one, so a later one is
    // damaged or missing.
    const needsLaterSnapshot = !point.summary.hasChanges && number > snapshot.number;
    // Each point has the hash of the point before it. If that does not match, the earlier point counts as
    // damaged, unless it precedes the chain.
    const isLinkBroken = lastRead.number === number - 1 && point.summary.previous !== lastRead.hash;
    if (needsLaterSnapshot) found.push(snapshotName(point.summary));
    else if (isLinkBroken) found.push(pointName(Math.max(number - 1, snapshot.number)));
    lastRead = { number, hash: point.hash };
  }
  return lastRead;
}

/** Reads a whole archive. If it is damaged, adds its name to `found`, and returns undefined. */
async function readIfIntact(
  { repository, found }: ChainCheck,
  name: string,
): Promise<Archive<RecoveryPoint> | undefined> {
  const archive = await checkArchive<RecoveryPoint>(repository, name).catch(ignoreDamage);
  if (archive === undefined) found.push(name);
  return archive;
}

/**
 * Rewrites the identity file (repository.json) and the start marker (the file that names the oldest retained
 * recovery point) if they are damaged or missing. It also raises the format that the identity file states, so
 * that an earlier release refuses the repository even if it cannot read the newest recovery point.
 */
export async function repairMarkers(
  repository: Repository,
  { rows, report }: Pick<BackupSource, 'rows' | 'report'>,
  id: string,
): Promise<void> {
  if ((await findIdentityDamage(repository, id)) !== undefined) {
    await putFile(repository, IDENTITY_FILE, identityText(id), true);
    report({ kind: 'file', name: IDENTITY_FILE, outcome: 'repaired' });
  } else if ((await readIdentityText(repository)) !== identityText(id))
    // A full repository must still be pruned. The next maintenance tries again.
    await putFile(repository, IDENTITY_FILE, identityText(id), true).catch(
      (error: unknown) => isRefusedWrite(error) || Promise.reject(error),
    );
  const { firstPoint = 1 } = (await getBackup(rows, id))?.value ?? {};
  if (firstPoint <= (await firstRetained(repository))) return;
  // An older copy of the repository has earlier recovery points, which a marker would hide.
  const abandoned = (await listAbandoned(repository)).filter(({ first }) => first < firstPoint);
  const oldest =
    (await listNumbered(repository, 'points')).find((name) => !isInRanges(name, abandoned)) ?? '';
  if (pointNumberOf(oldest) === firstPoint && (await putMarker(repository, startName(firstPoint))))
    report({ kind: 'file', name: startName(firstPoint), outcome: 'repaired' });
}

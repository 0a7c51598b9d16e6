/**
 * Keeps the last chain of each abandoned history (../repository/histories.ts) until the operator deletes it.
 *
 * The marker in the repository decides what is kept. A row could not, because a second rollback would lose it.
 * Each marker gets a backup record, through which the operator and the custody report know of the history.
 */

import { CAPTURES_FOLDER } from '@lockholm/keys/volume-host/layout';
import { listAccounts } from '@lockholm/platform/auth/accounts';
import { ignoreDamage } from '../errors.ts';
import { type BackupRecord, getBackup, updateBackup, withoutPointsBefore, withPoint } from '../record.ts';
import { openArchive, openOutline, openRecoveryPoint, readRecords } from '../repository/archive.ts';
import { readCopy } from '../repository/copies.ts';
import { abandonedName, isInRanges, listAbandoned, type PointRange } from '../repository/histories.ts';
import { isComplete, type RecoveryPoint } from '../repository/recovery-point.ts';
import type { RepositoryAccess } from '../repository/removals.ts';
import { firstRetained, listNumbered, pointName, type Repository } from '../repository/repository.ts';
import { baseOfCopy } from '../volumes/capture.ts';
import type { KnownSnapshot } from './prune.ts';
import type { SessionParts } from './rollback-check.ts';
import type { BackupSource } from './source.ts';
import { ignoreIfCorrupt } from './source.ts';

const recordIdOf = (repository: string, { last }: PointRange): string => `${repository}-abandoned-${last}`;

const readPoint = async (repository: Repository, number: number): Promise<RecoveryPoint | undefined> =>
  (await openRecoveryPoint(repository, pointName(number)).catch(ignoreDamage))?.summary;

/**
 * Marks the points from the last complete snapshot to `head` as kept. They include the newest point, and the
 * newest one that is complete. It MUST precede the first recovery point of the new history.
 */
export async function keepAbandoned(
  repository: RepositoryAccess,
  source: BackupSource,
  head: RecoveryPoint,
  snapshots: readonly KnownSnapshot[],
): Promise<void> {
  const first = snapshots.findLast(isComplete)?.number ?? (await firstRetained(repository));
  const range = { first, last: head.number };
  const captures = await findCaptures(repository, range);
  await repository.copy(abandonedName(range), Buffer.from([...captures].join('\n')));
  // The restored record lacks what the abandoned points have added to the repository.
  await addToRecord(source, head).catch(ignoreIfCorrupt(source));
}

async function addToRecord({ rows }: BackupSource, head: RecoveryPoint): Promise<void> {
  const stored = await getBackup(rows, head.repository);
  if (stored) await updateBackup(rows, head.repository, (known = stored.value) => withPoint(known, head));
}

/** Returns the ids of the full captures of volumes that a range of recovery points has. */
async function findCaptures(repository: Repository, range: PointRange): Promise<ReadonlySet<string>> {
  const ids = new Set<string>();
  const add = async (index: string): Promise<void> => {
    for await (const [head] of readRecords(repository, await openArchive(repository, index)))
      if (head[0] === 'file' && head[1].startsWith(`${CAPTURES_FOLDER}/`))
        ids.add(head[1].slice(CAPTURES_FOLDER.length + 1));
  };
  for (const index of await listNumbered(repository, 'content'))
    if (isInRanges(index, [range])) await add(index).catch(ignoreDamage);
  return ids;
}

/** The abandoned histories of an open repository. */
export class AbandonedHistories {
  readonly #repository: RepositoryAccess;
  readonly #id: string;
  /** For each marker, the ids of the full captures on which the history's volumes are based. */
  readonly #captures = new Map<string, ReadonlySet<string>>();

  /** `id` is the repository's id. */
  constructor(repository: RepositoryAccess, id: string) {
    this.#repository = repository;
    this.#id = id;
  }

  /** Reads the markers, and adds the records that the server lacks. */
  async load(parts: SessionParts): Promise<void> {
    for (const range of await listAbandoned(this.#repository)) {
      const chunks: Buffer[] = [];
      const name = abandonedName(range);
      await readCopy(this.#repository, name, (chunk) => chunks.push(chunk)).catch(ignoreDamage);
      this.#captures.set(name, new Set(Buffer.concat(chunks).toString().split('\n')));
      await this.#record(range, parts).catch(ignoreIfCorrupt(parts.source));
    }
  }

  /**
   * Whether a copy may have a history's last changes of a volume. No index names such a copy, and the server's
   * own captures can have the same base.
   */
  readonly needsCopy = (name: string): boolean => {
    const base = baseOfCopy(name);
    return base !== undefined && this.#captures.values().some((ids) => ids.has(base));
  };

  /** Removes a marker, so that the next pruning removes the history. */
  async release(range: PointRange): Promise<void> {
    await this.#repository.removeUnique(abandonedName(range));
    this.#captures.delete(abandonedName(range));
  }

  /**
   * Returns why nothing before `kept` may be pruned, if that is so. In a bucket, the server can read only
   * the outlines of an earlier seal's points, and so cannot tell which copies they need. In a folder, their
   * summaries and content indexes stay readable.
   */
  async findObstacle(kept: RecoveryPoint): Promise<string | undefined> {
    for (const range of await listAbandoned(this.#repository)) {
      if (range.first >= kept.number) continue;
      if (await openOutline(this.#repository, pointName(range.last)).catch(ignoreDamage))
        return `an abandoned history is from before a rotation of the seal (${this.#adviseDeletion(range)})`;
    }
    return undefined;
  }

  /** Returns what to append to the message about a damaged file, which in a history never expires. */
  async adviseOnDamage(file: string): Promise<string> {
    const range = (await listAbandoned(this.#repository)).find((each) => isInRanges(file, [each]));
    return range === undefined ? '' : `, in an abandoned history (${this.#adviseDeletion(range)})`;
  }

  #adviseDeletion(range: PointRange): string {
    return `once you need nothing from it: lockholm backup delete ${recordIdOf(this.#id, range)} --yes`;
  }

  async #record(range: PointRange, { path, bucket, source }: SessionParts): Promise<void> {
    const id = recordIdOf(this.#id, range);
    if ((await getBackup(source.rows, id))?.value.status === 'Complete') return;
    const [first, last] = [
      await readPoint(this.#repository, range.first),
      await readPoint(this.#repository, range.last),
    ];
    let record: BackupRecord = {
      id,
      kind: 'repository',
      status: 'Complete',
      path,
      isLeft: true,
      abandoned: { repository: this.#id, ...range },
      created: first?.time ?? 0,
      completed: last?.time ?? source.clock.now(),
      holds: { domainKeys: source.domain.inForce.keys.map((key) => key.id) },
      ...(bucket && { provider: new URL(bucket.endpoint).host }),
    };
    for (const point of [first, last]) if (point !== undefined) record = withPoint(record, point);
    if (first !== undefined) record = withoutPointsBefore(record, first);
    // A history that began with a rollback has keys that the server's own history may have destroyed earlier.
    const accounts = last?.historyFrom === undefined ? [] : await listAccounts(source.rows);
    const created = accounts.reduce((time, account) => Math.min(time, account.created), record.created);
    await updateBackup(source.rows, id, () => ({ ...record, created }));
  }
}

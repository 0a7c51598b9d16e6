/**
 * Tracks the losses of the newest recovery point: the rows whose content the server could not read when the
 * backup wanted it, and the rows that were damaged.
 *
 * The repository is the only record of them. A content index lists what it lacks in `lost` records. A loss
 * ends when a later index names its row as `retried`, or when a later snapshot has finished. Each recovery
 * point has the number of losses in `lacking`, so a new writer reads earlier indexes only if there are some,
 * or if the point does not say. retry-losses.ts copies the content that has become readable.
 */

import { ignoreDamage } from '../errors.ts';
import { type Archive, readRecords } from '../repository/archive.ts';
import { readCopy } from '../repository/copies.ts';
import { decryptRowName } from '../repository/encrypted-records.ts';
import type { ContentSummary, RecoveryPoint } from '../repository/recovery-point.ts';
import type { RepositoryAccess } from '../repository/removals.ts';
import { copyName, listNumbered, numberedName, pointName, rangesName } from '../repository/repository.ts';
import type { KnownDamage } from './damage.ts';
import type { BackupSource } from './source.ts';
import { openAuthentic } from './verify-macs.ts';

/**
 * The number of rows whose losses are *listed* in memory, and can be retried one by one. Any other loss is
 * *unlisted*, and only a snapshot ends it.
 */
export const MAX_LISTED = 1000;

export interface Loss {
  /** The number of the last recovery point whose index lacks the content. */
  readonly number: number;
  /** Whether the row itself was damaged. Only a snapshot stores it again. */
  readonly isRowDamaged: boolean;
}

export interface LossesParts {
  readonly repository: RepositoryAccess;
  readonly source: BackupSource;
  readonly damage?: KnownDamage;
}

/** The content index of a recovery point or snapshot. `index` is undefined if it cannot be read. */
export interface FinishedIndex {
  readonly number: number;
  readonly isSnapshot: boolean;
  readonly index: Archive<ContentSummary> | undefined;
}

/** The losses that the content indexes have recorded. Indexes may be added in any order. */
export class Losses {
  readonly #parts: LossesParts;
  readonly #rows = new Map<string, Loss>();
  /** The number of the last finished snapshot. */
  #lastSnapshot = 0;
  /** The number of the last recovery point with losses that `#rows` does not list. */
  #lastUnlisted: number | undefined;
  /**
   * The newest recovery point at the start, until `load` has read the indexes up to it. Undefined if that
   * point has no losses.
   */
  #unloadedHead: RecoveryPoint | undefined;

  constructor(parts: LossesParts, head: RecoveryPoint | undefined) {
    this.#parts = parts;
    this.#unloadedHead = head?.lacking === 0 ? undefined : head;
  }

  /** The losses by row: a table and an id, or the id of a volume or EBS snapshot. */
  get rows(): ReadonlyMap<string, Loss> {
    return this.#rows;
  }

  /** The number of rows with losses, where all unlisted ones count as one. Undefined until it is known. */
  get count(): number | undefined {
    const known = this.#rows.size + (this.#lastUnlisted === undefined ? 0 : 1);
    if (this.#unloadedHead === undefined) return known;
    // Before `load` has finished, a count of 0 proves nothing.
    return Math.max(known, this.#unloadedHead.lacking ?? 0) || undefined;
  }

  /** Whether losses are listed, and none is a damaged row. A snapshot cannot do more than a retry then. */
  get areOnlyContent(): boolean {
    return this.#rows.size > 0 && this.#rows.values().every(({ isRowDamaged }) => !isRowDamaged);
  }

  /** Whether there are unlisted losses, and so many listed ones have ended that a snapshot is worthwhile. */
  get needsSnapshot(): boolean {
    return this.#lastUnlisted !== undefined && this.#rows.size <= MAX_LISTED / 2;
  }

  /** Reads the indexes from the last finished snapshot up to the recovery point that the constructor got. */
  async load(): Promise<void> {
    if (this.#unloadedHead === undefined) return;
    const indexes = await Array.fromAsync(findIndexesWithLosses(this.#parts, this.#unloadedHead));
    for (const each of indexes.reverse()) await this.add(each);
    this.#unloadedHead = undefined;
  }

  /**
   * Applies an index: removes the losses that it ends, and adds those that it records. An index ends only the
   * losses of its own recovery point and earlier ones.
   */
  async add({ number, isSnapshot, index }: FinishedIndex): Promise<void> {
    const lost = await this.#readLost(index);
    const isSuperseded = number < this.#lastSnapshot || (number === this.#lastSnapshot && !isSnapshot);
    if (isSuperseded) return;
    const retried = index?.summary.retried?.map((row) => decryptRowName(this.#parts.repository, row)) ?? [];
    const copiedAgain = isSnapshot ? [...this.#rows.keys()] : retried;
    const ended = copiedAgain.filter((row) => (this.#rows.get(row)?.number ?? Infinity) <= number);
    for (const row of ended) this.#rows.delete(row);
    if (isSnapshot) this.#lastSnapshot = number;
    if (isSnapshot && (this.#lastUnlisted ?? 0) <= number) this.#lastUnlisted = undefined;
    for (const [row, isRowDamaged] of lost.rows) this.#addRow(row, { number, isRowDamaged });
    if (lost.hasUnlisted) this.#addUnlisted(number);
    const rows = ended.filter((row) => !this.#rows.has(row));
    if (rows.length > 0) this.#parts.source.report({ kind: 'loss-ended', rows });
  }

  #addRow(row: string, loss: Loss): void {
    const known = this.#rows.get(row);
    if (known === undefined && this.#rows.size >= MAX_LISTED) this.#addUnlisted(loss.number);
    else if (known === undefined || known.number <= loss.number) this.#rows.set(row, loss);
  }

  #addUnlisted(number: number): void {
    this.#lastUnlisted = Math.max(this.#lastUnlisted ?? 0, number);
  }

  /**
   * Returns up to `MAX_LISTED` rows that an index lacks, each with whether the row itself was damaged. An
   * index that cannot be read counts as having unlisted losses.
   */
  async #readLost(index: Archive<ContentSummary> | undefined) {
    const rows = new Map<string, boolean>();
    let hasUnlisted = index === undefined;
    if (!index?.summary.lost) return { rows, hasUnlisted };
    try {
      for await (const [head] of readRecords(this.#parts.repository, index)) {
        if (head[0] !== 'lost') continue;
        const [path, row] = [head[1], decryptRowName(this.#parts.repository, head[2])];
        // A loss in the archive of ranges does not name its rows.
        if (path === rangesName(index.name) || (rows.size >= MAX_LISTED && !rows.has(row)))
          hasUnlisted = true;
        else {
          const isRowDamaged = path === '';
          rows.set(row, isRowDamaged);
          if (!isRowDamaged) await this.#checkCopy(copyName(path));
        }
      }
    } catch (error) {
      ignoreDamage(error);
      hasUnlisted = true;
    }
    return { rows, hasUnlisted };
  }

  /**
   * Reads the copy of lost content, if there is one, and records it if it is damaged. An earlier process may
   * have reported the loss for that reason. Without this check, a retry would take the existence of the copy
   * as a success.
   */
  async #checkCopy(name: string): Promise<void> {
    const { repository, damage } = this.#parts;
    if (!(await repository.copy(name, null))) return;
    await readCopy(repository, name).catch((error: unknown) => ignoreDamage(error) ?? damage?.addLost(name));
  }
}

/**
 * Yields the indexes that begin or end a loss, newest first, back to the last finished snapshot. It also ends
 * at a damaged recovery point, because the writer then begins a new chain (chain.ts).
 */
async function* findIndexesWithLosses(
  { repository, source }: LossesParts,
  head: RecoveryPoint,
): AsyncGenerator<FinishedIndex> {
  const open = <Summary>(name: string) =>
    openAuthentic<Summary>(repository, name, source).catch(ignoreDamage);
  const written = new Set(await listNumbered(repository, 'content'));
  for (let number = head.number; number > 0; number--) {
    const point = await open<RecoveryPoint>(pointName(number));
    if (point === undefined) return;
    const { id, content } = point.summary;
    const snapshotIndex = numberedName('content', number, `${id}-all`);
    if (written.has(snapshotIndex))
      return yield { number, isSnapshot: true, index: await open(snapshotIndex) };
    if (content === null) continue;
    const isStillCopying = head.pending.includes(point.name) && !written.has(content);
    if (isStillCopying) continue;
    const index = await open<ContentSummary>(content);
    if (index?.summary.lost !== 0 || index.summary.retried) yield { number, isSnapshot: false, index };
  }
}

/** Describes `Losses.count`. It names no object, because the text goes into alerts. */
export function lossesText(count: number): string {
  const amount = count > MAX_LISTED ? `more than ${MAX_LISTED}` : count;
  return `${amount} ${count === 1 ? 'item' : 'items'} that the server could not read`;
}

/**
 * Implements `lockholm backup verify`: checks every retained file of a repository against its hash. Only a
 * server with the seal can check the MACs.
 */

import { PARTITIONS, SpillFile } from '@lockholm/base/files/spill-file';
import { findTemporaryFolder } from '@lockholm/base/files/temporary-folder';
import { CAPTURES_FOLDER } from '@lockholm/keys/volume-host/layout';
import { collectDamage, ignoreDamage, missingFile } from '../errors.ts';
import type { Archive } from '../repository/archive.ts';
import { checkArchive, openArchive, readRecords } from '../repository/archive.ts';
import { readCopy } from '../repository/copies.ts';
import { decryptRowName } from '../repository/encrypted-records.ts';
import { abandonedView, listOutlasting } from '../repository/histories.ts';
import { readIdentity } from '../repository/identity.ts';
import { findIdentityDamage } from '../repository/identity-check.ts';
import type { ContentSummary, RecoveryPoint } from '../repository/recovery-point.ts';
import {
  ABANDONED_MS,
  skippedContentText,
  snapshotWarnings,
  staleClusterText,
} from '../repository/recovery-point.ts';
import type { Repository } from '../repository/repository.ts';
import {
  copyName,
  firstRetained,
  listNumbered,
  listRecoveryPoints,
  numberedName,
  pointName,
  pointNumberOf,
  rangesName,
  requireRepository,
  snapshotName,
} from '../repository/repository.ts';
import { verifyChanges } from './volume-changes.ts';

export interface VerifyResult {
  readonly points: number;
  /** The times of the oldest and the newest recovery point, in milliseconds since the epoch. */
  readonly from: number;
  readonly to: number;
  /** One message for each damaged or missing file. */
  readonly damage: readonly string[];
  /** What the server could not copy. */
  readonly losses: readonly string[];
  /** What the server has not copied yet. */
  readonly notices: readonly string[];
}

/**
 * Checks the recovery points from number `from` on, also those of abandoned histories. A server may write meanwhile. If it prunes, the check
 * starts again.
 */
export async function verifyRepository(repository: Repository, from = 1): Promise<VerifyResult> {
  const retained = await verifyRetained(repository, from);
  const damage = new Set(retained.damage);
  for (const range of await listOutlasting(repository)) {
    if (range.first < from) continue;
    for (const each of (await verifyRetained(abandonedView(repository, range), from)).damage)
      damage.add(each);
  }
  return { ...retained, damage: [...damage] };
}

async function verifyRetained(repository: Repository, from: number): Promise<VerifyResult> {
  for (;;) {
    const first = await firstRetained(repository);
    await using verification = new Verification(repository);
    const checking = verification.run(Math.max(first, from));
    await Promise.allSettled([checking]);
    if (first === (await firstRetained(repository))) return checking;
  }
}

/**
 * This many copies (files with objects or volume blocks) are checked as they are found. The names of further
 * copies wait in a temporary file.
 */
const MAX_CHECKED = 100_000;

/** One pass over a repository, which collects the damage, losses and notices. */
class Verification implements AsyncDisposable {
  readonly #repository: Repository;
  readonly #damage: string[] = [];
  readonly #notices: string[] = [];
  readonly #collect = collectDamage(this.#damage);
  readonly #checked = new Set<string>();
  #unchecked: SpillFile | undefined;
  /** The messages for other losses than `#lostRows`, in the last finished snapshot and later points. */
  #lost: string[] = [];
  /** The messages for the `lost` records in their indexes, by row, unless a later index has retried it. */
  readonly #lostRows = new Map<string, string>();
  /** Whether the repository has backups of volumes. */
  #hasCaptures = false;
  /**
   * Pruning has removed the content that only recovery points before this number need
   * (../write/superseded.ts).
   */
  #thinned = 0;

  constructor(repository: Repository) {
    this.#repository = repository;
  }

  async run(first: number): Promise<VerifyResult> {
    const repository = this.#repository;
    await requireRepository(repository);
    const names = await listRecoveryPoints(repository, first);
    const head = (
      await openArchive<RecoveryPoint>(repository, names.at(-1) ?? pointName(first)).catch(this.#collect)
    )?.summary;
    await this.#checkIdentity(head);
    this.#thinned = pointNumberOf((await listNumbered(repository, 'thinned')).at(-1) ?? '0');
    const oldestTime = await this.#verifyChain(names, first, head?.pending ?? []);
    await this.#checkDeferredCopies();
    if (head && this.#hasCaptures) this.#damage.push(...(await verifyChanges(repository, head)));
    return {
      points: names.length,
      from: oldestTime ?? 0,
      to: head?.time ?? 0,
      damage: [...new Set(this.#damage)],
      ...this.#describeMissingContent(head, first),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#unchecked?.[Symbol.asyncDispose]();
  }

  /** Checks the identity file, and compares it with the newest recovery point if that is readable. */
  async #checkIdentity(head: RecoveryPoint | undefined): Promise<void> {
    if (head === undefined) {
      await readIdentity(this.#repository).catch(this.#collect);
      return;
    }
    const damage = await findIdentityDamage(this.#repository, head.repository);
    if (damage !== undefined) this.#damage.push(damage);
  }

  /**
   * Checks each recovery point, and that it follows the previous one. Returns the time of the oldest intact
   * point. `pending` names the archives whose content the server is still copying.
   */
  async #verifyChain(
    names: readonly string[],
    first: number,
    pending: readonly string[],
  ): Promise<number | undefined> {
    let previous: Archive<RecoveryPoint> | undefined;
    let oldestTime: number | undefined;
    let expectedName = pointName(first);
    for (const name of names) {
      const point = await checkArchive<RecoveryPoint>(this.#repository, name).catch(this.#collect);
      if (name !== expectedName) this.#collect(missingFile(expectedName));
      else if (point && previous && point.summary.previous !== previous.hash)
        this.#damage.push(`${name} does not follow ${previous.name}`);
      expectedName = pointName(pointNumberOf(name) + 1);
      previous = point;
      oldestTime ??= point?.summary.time;
      if (point) await this.#verifyRecoveryPoint(point, first, pending);
    }
    return oldestTime;
  }

  /** Checks the copies whose names are waiting in the temporary file. */
  async #checkDeferredCopies(): Promise<void> {
    if (this.#unchecked === undefined) return;
    for (let partition = 0; partition < PARTITIONS; partition++)
      for (const name of await this.#unchecked.read(partition))
        await readCopy(this.#repository, name).catch(this.#collect);
  }

  /** Divides the content that the repository lacks into what is lost, and what may still be copied. */
  #describeMissingContent(
    head: RecoveryPoint | undefined,
    first: number,
  ): Pick<VerifyResult, 'losses' | 'notices'> {
    const losses = [
      ...this.#lost,
      ...this.#lostRows.values(),
      ...(head?.staleClusters ?? []).map(staleClusterText),
    ];
    if (this.#thinned > first)
      losses.push(
        `the recovery points before ${pointName(this.#thinned)} are incomplete, because pruning has removed content: finish it with lockholm backup prune --now`,
      );
    // If the server has stopped writing, the content that it has not copied yet is lost.
    const isAbandoned = Date.now() - (head?.time ?? 0) > ABANDONED_MS;
    if (isAbandoned) return { losses: [...losses, ...this.#notices], notices: [] };
    return { losses, notices: this.#notices };
  }

  async #verifyRecoveryPoint(
    point: Archive<RecoveryPoint>,
    first: number,
    pending: readonly string[],
  ): Promise<void> {
    const { summary } = point;
    for (const { copy } of summary.clusters) await this.#checkCopy(copy);
    await this.#checkContent(point, pending);
    const name = snapshotName(summary);
    // Skip a snapshot that was never written, unless a recovery point depends on it. If its content index
    // (the list of its objects and files) exists, the snapshot was written, and so must exist too.
    const traces = [name, numberedName('content', summary.number, `${summary.id}-all`)];
    const sizes = await Promise.all(traces.map((each) => this.#repository.size(each)));
    if (summary.hasChanges && summary.number > first && sizes.every((size) => size === undefined)) return;
    const snapshot = await checkArchive<RecoveryPoint>(this.#repository, name).catch(this.#collect);
    if (snapshot === undefined) return;
    for (const path of snapshot.summary.segments) await this.#checkCopy(copyName(path));
    // A snapshot ends the earlier losses only once its own content has been copied.
    if (sizes[1] !== undefined) {
      this.#lost = [];
      this.#lostRows.clear();
    }
    this.#lost.push(...snapshotWarnings(snapshot.summary));
    await this.#checkContent(snapshot, pending);
  }

  async #checkContent(
    { name, summary: { content, number, time } }: Archive<RecoveryPoint>,
    pending: readonly string[],
  ): Promise<void> {
    if (content === null) return;
    if (pending.includes(name) && (await this.#repository.size(content)) === undefined) {
      // Without the content of the first snapshot, no recovery point is complete.
      const list = number === 1 ? this.#lost : this.#notices;
      list.push(`${content} has not been written yet, so a restore would lack content`);
      return;
    }
    const isRemoved = async (file: string) =>
      number < this.#thinned && (await this.#repository.size(file).catch(ignoreDamage)) === undefined;
    if (!(await isRemoved(rangesName(content))))
      await checkArchive(this.#repository, rangesName(content)).catch(this.#collect);
    const index = await checkArchive<ContentSummary>(this.#repository, content).catch(this.#collect);
    if (index === undefined) return;
    const { skipped: bytes, retried = [] } = index.summary;
    for (const row of retried) this.#lostRows.delete(row);
    if (bytes)
      this.#lost.push(`${name} is incomplete: it lacks ${skippedContentText({ since: time, bytes })}`);
    for await (const [head] of readRecords(this.#repository, index)) {
      if (head[0] === 'file' && !(await isRemoved(copyName(head[1]))))
        await this.#checkCopy(copyName(head[1]));
      this.#hasCaptures ||= head[0] === 'file' && head[1].startsWith(CAPTURES_FOLDER);
      if (head[0] !== 'lost') continue;
      const row = decryptRowName(this.#repository, head[2]);
      this.#lostRows.set(
        head[2],
        head[1] === ''
          ? `${name} has the row of ${row}, which was damaged on the server`
          : `${name} lacks the content of ${row}, which the server had lost or found damaged`,
      );
    }
  }

  async #checkCopy(name: string): Promise<void> {
    if (this.#checked.has(name)) return;
    if (this.#checked.size >= MAX_CHECKED) {
      this.#unchecked ??= new SpillFile(findTemporaryFolder());
      this.#unchecked.add(name);
      return this.#unchecked.flushIfFull();
    }
    this.#checked.add(name);
    await readCopy(this.#repository, name).catch(this.#collect);
  }
}

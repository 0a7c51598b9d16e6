/**
 * Appends recovery points to a backup repository. Each has the database rows and audit log entries that
 * changed since the previous recovery point. A snapshot has all of them, so that a restore need not start
 * from the first point.
 *
 * Calls that change keys or permissions wait for the next point, so a large object must not delay it. A point
 * therefore waits at most a second for the content that its rows name. It then lists that content as pending,
 * and the copy continues in the background. Snapshots are written there too, unless the point cannot be
 * restored without its own snapshot, that is, begins a new *chain*.
 *
 * `write` takes these steps:
 *
 * 1. It reads the database and the audit log at one instant, and backs up the HSMs.
 * 2. It stops if nothing has changed. Otherwise it adds the point to the database's record of the backup.
 * 3. It writes the changes since the previous point, or else the snapshot that begins a new chain.
 * 4. It starts to copy the content (content.ts), and waits briefly for that.
 * 5. It publishes the point, which becomes the *head*: the newest point of the repository.
 *
 * After any failure the writer is discarded. The next one continues from what the repository has, as after a
 * crash.
 */

import { setTimeout as delay } from 'node:timers/promises';
import { ignoreCorruption, type ReadSnapshot, StoreError } from '@lockholm/platform/database/contract';
import { getRotationRecord } from '@lockholm/seal-rotation/rotation-record';
import { BackupError, blameFile, FileDamage, ignoreDamage, ReplacedError } from '../errors.ts';
import type { Archive } from '../repository/archive.ts';
import { ArchiveWriter, openArchive, openRecoveryPoint } from '../repository/archive.ts';
import type { ContentSummary, CopiedRow, RecoveryPoint } from '../repository/recovery-point.ts';
import { outlineOf, withPending } from '../repository/recovery-point.ts';
import type { RepositoryAccess } from '../repository/removals.ts';
import { numberedName, pointName, pointNumberOf, snapshotName } from '../repository/repository.ts';
import type { Reserve } from '../repository/reserve.ts';
import { SkippedContentCounter } from '../repository/skipped-content.ts';
import { ContentWriter, type RetriedRow, writeContent } from './content.ts';
import type { KnownDamage } from './damage.ts';
import { addsNothing, describeInstant } from './describe-point.ts';
import { writeBlocks, writeLogFiles } from './log-copy.ts';
import { Losses } from './losses.ts';
import { takeRemoteImages } from './remote-images.ts';
import { LossRetries } from './retry-losses.ts';
import { writeSnapshotRows } from './snapshot-rows.ts';
import type { BackupSource, Instant } from './source.ts';
import { isAbandonedBy, writeRows } from './source.ts';
import { isOfEarlierSeal, openAuthentic, readContentRows } from './verify-macs.ts';

/**
 * How long a recovery point waits for its content, even if a call waits for the point. If the server is lost
 * while content is pending, a restore of the newest point lacks those objects, and what they overwrote.
 */
const CONTENT_WAIT_MS = 1000;
/** Beyond this many rows with files, the rows are read back from the repository, to save memory. */
const MAX_KEPT_ROWS = 50_000;
/** How often the database is read for one recovery point, if passwords of key stores keep changing. */
const MAX_READ_SNAPSHOTS = 5;

/** Registers work that continues after its recovery point is published, and returns that work. */
type InBackground = <T>(work: Promise<T>) => Promise<T>;

export interface RecoveryPointWriterParts {
  readonly source: BackupSource;
  readonly repository: RepositoryAccess;
  readonly id: string;
  /** The newest readable recovery point. */
  readonly head: Archive<RecoveryPoint> | undefined;
  /** The names of the damaged recovery points after `head`, newest first. */
  readonly damaged?: readonly string[];
  readonly damage?: KnownDamage;
  /** Whether this is an on-demand backup. */
  readonly isOnDemand: boolean;
  readonly reserve?: Reserve;
  /** Returns the images that supersede those of the last recovery point (last-copy-tracker.ts). */
  readonly findNewerImages?: (
    known: RecoveryPoint['clusters'],
    number: number,
  ) => Promise<RecoveryPoint['clusters']>;
  /**
   * Adds a point to the database's record of the backup. It is called before the point is written, so that
   * the record never understates what the repository holds.
   */
  readonly announce: (point: RecoveryPoint) => Promise<void>;
  /** Called when work in the background fails. */
  readonly failed: (error: unknown) => void;
}

/**
 * Writes the recovery points and snapshots of an open repository, and tracks the copying of their content.
 */
export class RecoveryPointWriter {
  /** The newest readable recovery point. */
  head: Archive<RecoveryPoint> | undefined;
  /** Counts the content that was skipped because the repository was full. */
  readonly shortfall: SkippedContentCounter;
  /** The content that the server could not read. The list is complete once `copied` has resolved. */
  readonly losses: Losses;
  readonly retries: LossRetries;
  readonly #parts: RecoveryPointWriterParts;
  /** The names of the recovery points and snapshots whose content is still being copied. */
  readonly #pending: Set<string>;
  /** Work that may still read files of the data folder. */
  readonly #work = new Set<Promise<unknown>>();
  /** The open read snapshots (consistent views) of the database. */
  readonly #readSnapshots = new Set<ReadSnapshot>();
  /** Whether the next point must begin a new chain, because an archive of the current chain is damaged. */
  #isChainBroken: boolean;
  /** Whether the last snapshot of this writer may lack rows. */
  #isUnverified = false;

  constructor(parts: RecoveryPointWriterParts) {
    this.#parts = parts;
    this.head = parts.head;
    this.#isChainBroken = this.head !== undefined && this.head.name !== pointName(this.lastNumber);
    this.#pending = new Set(this.#ownHead()?.pending);
    this.shortfall = new SkippedContentCounter(this.#ownHead());
    this.losses = new Losses(parts, this.#ownHead());
    this.retries = new LossRetries(parts, this.losses);
  }

  /**
   * Returns the last recovery point, if the next one may build on it. A point of an earlier seal cannot be
   * authenticated, and an abandoned one has changes that the server lacks.
   */
  #ownHead(): RecoveryPoint | undefined {
    const point = this.head?.summary;
    const { source } = this.#parts;
    return point && !isOfEarlierSeal(point, source) && !isAbandonedBy(source, point) ? point : undefined;
  }

  /** The number of the last recovery point, even if that is damaged. */
  get lastNumber(): number {
    return Math.max(this.head?.summary.number ?? 0, pointNumberOf(this.#parts.damaged?.[0] ?? '0'));
  }

  /**
   * Makes the next recovery point begin a new chain. Calls then wait for its snapshot, because no other
   * archive can restore their changes.
   */
  breakChain(): void {
    this.#isChainBroken = true;
  }

  /** Whether there are losses, or may be. Await `copied` first. */
  get lacksContent(): boolean {
    return this.losses.count !== 0 || this.#isUnverified;
  }

  /** Whether the last snapshot of this writer may lack rows. */
  get isUnverified(): boolean {
    return this.#isUnverified;
  }

  /** The number of recovery points and snapshots whose content is still being copied. */
  get incomplete(): number {
    return this.#pending.size;
  }

  /** Reads the losses of earlier writers, and copies the content that they left unfinished. */
  resume(): void {
    void this.#track(this.losses.load());
    this.#finishPending([...this.#pending]);
  }

  /**
   * Copies the content of snapshots that a former leader published late, after this writer had checked for
   * them.
   */
  adopt(snapshots: readonly RecoveryPoint[]): void {
    this.#finishPending(snapshots.map(snapshotName).filter((name) => !this.#pending.has(name)));
  }

  /** Copies the content of the named recovery points and snapshots, in the background. */
  #finishPending(names: readonly string[]): void {
    const { repository, source } = this.#parts;
    const finish = async (): Promise<void> => {
      for (const name of names) {
        // A snapshot may never have been published, and a recovery point may have been pruned.
        if ((await repository.size(name)) !== undefined)
          await openAuthentic<RecoveryPoint>(repository, name, source)
            .catch(blameFile(name))
            .then((archive) => this.#copyContentOf(archive), this.#noteDamage);
        this.#pending.delete(name);
      }
    };
    void this.#track(finish());
  }

  /**
   * Resolves when the content of all recovery points begun before this call has been copied, and rejects if
   * that fails.
   */
  async copied(): Promise<void> {
    await Promise.all(this.#work);
  }

  /**
   * Rejects if another server has continued the repository. Writing a recovery point checks that too, but an
   * idle server writes none.
   */
  checkNotReplaced(): Promise<void> {
    return this.#checkNotReplaced({ number: this.lastNumber + 1, timeline: this.#parts.source.timeline() });
  }

  /**
   * Closes all read snapshots of the database, which would delay erasures. Work that still needs them fails.
   */
  releaseDatabase(): void {
    for (const readSnapshot of this.#readSnapshots) void this.#release(readSnapshot);
  }

  /**
   * Writes a recovery point. Resolves when the current rows are durable in the repository. Calls MUST NOT
   * overlap. `isFinal` marks the last point of a hand-over to a successor. `isAwaited` means that a call
   * waits for the point, which may then leave a few audit events unnumbered.
   */
  async write(withSnapshot: boolean, isFinal = false, isAwaited = false): Promise<RecoveryPoint> {
    // Register the work before taking the read snapshot. Otherwise content that the snapshot refers to could
    // be removed before it is copied.
    const background: Promise<unknown>[] = [];
    const written = Promise.resolve().then(() =>
      this.#write(withSnapshot, isFinal, isAwaited, (work) => {
        background.push(work);
        return this.#track(work);
      }),
    );
    void this.#track(written.then(() => Promise.all(background)));
    return written;
  }

  async #write(withSnapshot: boolean, isFinal: boolean, isAwaited: boolean, inBackground: InBackground) {
    const { source, repository, isOnDemand } = this.#parts;
    const before = this.#ownHead();
    const retried = await this.retries.takeReady();
    const isUrgent = isAwaited && !withSnapshot && !isFinal;
    const { point: described, ...instant } = await this.#readInstant(withSnapshot, isUrgent);
    const point: RecoveryPoint = isFinal ? { ...described, isFinal } : described;
    const isRequired = withSnapshot || instant.unnumbered.length > 0 || retried.length > 0;
    if (before && !isRequired && (await this.#isRedundant(point, before))) {
      await this.#release(instant.readSnapshot);
      return before;
    }
    await this.#parts.announce(point);
    const archive = new ArchiveWriter(repository, pointName(point.number));
    // A point that begins a chain has no records of its own, so its snapshot must be written first.
    if (before === undefined || !point.hasChanges) {
      const copying = inBackground(this.#copyContentOf(await this.#writeSnapshot(point, instant)));
      await (isOnDemand ? copying : waitBriefly(copying));
      return (await this.#publish(archive, point)).summary;
    }
    // Any other point has the changes since `before`. Keep the rows that refer to content, to copy it.
    const rows: CopiedRow[] = [];
    await writeRows(
      archive,
      source,
      instant,
      before.position,
      (row) => rows.length < MAX_KEPT_ROWS && rows.push(row),
    );
    // The snapshot is written later from the same read snapshot of the database, which must stay open.
    if (withSnapshot) this.#pending.add(snapshotName(point));
    else await this.#release(instant.readSnapshot);
    await writeBlocks(archive, instant, before.journal.size);
    const name = pointName(point.number);
    const content =
      rows.length + retried.length === 0 ? null : numberedName('content', point.number, point.id);
    if (content !== null) this.#pending.add(name);
    const hasAllRows = rows.length < MAX_KEPT_ROWS;
    if (content !== null && hasAllRows)
      await waitBriefly(inBackground(this.#copyContent(name, { ...point, content }, () => rows, retried)));
    const published = await this.#publish(archive, { ...point, content });
    if (!hasAllRows) void inBackground(this.#copyContentOf(published));
    if (withSnapshot)
      void inBackground(
        this.#writeSnapshot(point, instant).then(
          (snapshot) => this.#copyContentOf(snapshot),
          ignoreCorruption,
        ),
      );
    return published.summary;
  }

  /**
   * Reads the database and the audit log at one instant, and then backs up the HSMs. In that order, the HSMs'
   * backups (images) have every key that the rows name. If a key store's password changes in between, the
   * rows could lack the password that the images expect, so both steps are repeated.
   */
  async #readInstant(
    renew: boolean,
    isUrgent: boolean,
  ): Promise<Instant & { readonly point: RecoveryPoint }> {
    const { source, repository, id, isOnDemand, damage } = this.#parts;
    const number = this.lastNumber + 1;
    const historyFrom = firstOfHistory(this.head?.summary, source);
    const intactImages = (point: RecoveryPoint | undefined) =>
      point?.clusters.filter(({ copy }) => !damage?.has(copy)) ?? [];
    const newer = (await this.#parts.findNewerImages?.(intactImages(this.#ownHead()), number)) ?? [];
    const superseded = new Set(newer.map(({ clusterId }) => clusterId));
    const imagesSince = (point: RecoveryPoint | undefined) => [
      ...newer,
      ...intactImages(point).filter(({ clusterId }) => !superseded.has(clusterId)),
    ];
    let known: RecoveryPoint['clusters'] = imagesSince(this.#ownHead());
    const rotation =
      source.domain.inForce.sealGeneration > 1 ? await getRotationRecord(source.rows) : undefined;
    for (let attempt = 1; ; attempt++) {
      const passwords = source.passwordChanges();
      const time = source.clock.now();
      const keysBefore = source.domain.inForce.keys;
      const instant = await source.readSnapshot(isUrgent);
      this.#readSnapshots.add(instant.readSnapshot);
      const { images, stale } = await source.clusters.take(known, {
        renew,
        isOnDemand,
        async save(image, content) {
          const copy = numberedName('clusters', number, image.backupId);
          if (!(await repository.copy(copy, content)))
            throw new BackupError('unavailable', `the new image of ${image.clusterId} cannot be read`);
          return { ...image, copy };
        },
      });
      const isConsistent =
        passwords === source.passwordChanges() || images.every((image) => known.includes(image));
      if (isConsistent || attempt === MAX_READ_SNAPSHOTS) {
        const remote = isOnDemand
          ? []
          : await takeRemoteImages(source, repository, imagesSince(this.head?.summary), number);
        // List the domain keys from before and after the read, because they may have been rotated meanwhile.
        const domainKeys = [...new Set([...keysBefore, ...source.domain.inForce.keys].map(({ id }) => id))];
        return {
          ...instant,
          point: {
            ...describeInstant(source, instant, this.#isChainBroken ? undefined : this.#ownHead()),
            previous: this.head?.hash ?? '',
            ...(historyFrom > 1 && { historyFrom }),
            repository: id,
            isOnDemand,
            ...(rotation && { rotations: rotation.proofs }),
            number,
            time,
            domainKeys,
            clusters: [...images, ...remote].filter(({ isLeftBehind }) => !isLeftBehind),
            staleClusters: stale,
          },
        };
      }
      known = images;
      await this.#release(instant.readSnapshot);
    }
  }

  /** Whether `point` would only repeat `before`, including what `before` says about missing content. */
  async #isRedundant(point: RecoveryPoint, before: RecoveryPoint): Promise<boolean> {
    return (
      !this.#isChainBroken &&
      before.pending.length === this.#pending.size &&
      before.shortfall?.since === this.shortfall.current?.since &&
      before.lacking === this.losses.count &&
      addsNothing(point, before, this.#parts.source)
    );
  }

  /**
   * Rejects with code `behind` if another server has written this recovery point. A plain failure would count
   * as an outage, and this server would keep acknowledging changes.
   */
  async #checkNotReplaced({ number, timeline }: Pick<RecoveryPoint, 'number' | 'timeline'>): Promise<void> {
    const { repository, source } = this.#parts;
    const name = pointName(number);
    if ((await repository.size(name)) === undefined) return;
    const { summary } = await openAuthentic<RecoveryPoint>(repository, name, source);
    if (summary.timeline === timeline) return;
    // This error does not put the server in recovery mode permanently, because an attacker without the seal
    // can copy a recovery point from a former repository.
    if (summary.repository !== this.#parts.id)
      throw new BackupError('behind', `${name} belongs to another repository: check --backup`);
    throw new ReplacedError(`${name} was written by another process, which has replaced this server`);
  }

  /** Completes the archive of a recovery point, and makes the point the head. */
  async #publish(archive: ArchiveWriter, point: RecoveryPoint): Promise<Archive<RecoveryPoint>> {
    const { repository, source } = this.#parts;
    // Check that the previous recovery point is still there. The disk may have been swapped, or another
    // server may have continued and pruned the repository.
    const { head } = this;
    if (
      head &&
      (await openRecoveryPoint(repository, head.name).catch(blameFile(head.name))).hash !== head.hash
    )
      throw new FileDamage(head.name);
    const summary = withPending(point, this.#pending, this.shortfall.current, this.losses.count);
    this.head = await archive
      .publish(summary, source.authenticator, outlineOf(point))
      .catch(async (error: unknown) => {
        // Publishing never overwrites a file, so it always fails if another server has written this point.
        await this.#checkNotReplaced(point);
        throw error;
      });
    if (!point.hasChanges) this.#isChainBroken = false;
    // A missing recovery point is normally detected through its successor. The newest has none, so record its
    // number.
    await repository.markEnd(point.number);
    return this.head;
  }

  /**
   * Writes and verifies a snapshot. If the database is corrupt, this rejects with StoreError `corrupt`, and
   * restores keep using the last good snapshot. Only a snapshot that begins a chain is published anyway,
   * since later changes depend on it.
   */
  async #writeSnapshot(point: RecoveryPoint, instant: Instant): Promise<Archive<RecoveryPoint>> {
    const { repository, source } = this.#parts;
    const archive = new ArchiveWriter(repository, snapshotName(point));
    this.#pending.add(snapshotName(point));
    this.shortfall.beginSnapshot(point);
    const isVerified = await writeSnapshotRows(archive, source, instant).catch(ignoreCorruption);
    await this.#release(instant.readSnapshot);
    const corruption = source.store.damage();
    if (isVerified === undefined || (corruption !== undefined && point.hasChanges)) {
      await repository.removeUnique(archive.uploadId);
      this.#pending.delete(snapshotName(point));
      throw new StoreError('corrupt', corruption ?? 'the database is corrupt');
    }
    this.#isUnverified = !isVerified;
    const segments = await writeLogFiles(repository, source, instant);
    const content = numberedName('content', point.number, `${point.id}-all`);
    return archive.publish({ ...point, segments, content, isVerified }, source.authenticator);
  }

  /** Copies the content of a published recovery point or snapshot, whose rows it reads back. */
  async #copyContentOf(archive: Archive<RecoveryPoint>): Promise<void> {
    const { repository, source } = this.#parts;
    await this.#copyContent(archive.name, archive.summary, () =>
      readContentRows(repository, archive, source),
    ).catch(this.#noteDamage);
  }

  /**
   * Handles a damaged archive, whose content cannot be listed. It begins a new chain, whose snapshot copies
   * that content instead.
   */
  readonly #noteDamage = (error: unknown): void => {
    const { damage } = this.#parts;
    if (!(error instanceof FileDamage) || damage === undefined) throw error;
    damage.add(error.file);
    this.#pending.delete(error.file);
    this.breakChain();
  };

  /**
   * Copies the content of `rows` unless its index exists, and records that the recovery point or snapshot
   * `archiveName` is no longer pending.
   */
  async #copyContent(
    archiveName: string,
    point: RecoveryPoint,
    rows: () => Iterable<CopiedRow> | AsyncIterable<CopiedRow>,
    retried: readonly RetriedRow[] = [],
  ): Promise<void> {
    const { repository, source, isOnDemand, reserve } = this.#parts;
    const { content } = point;
    if (content === null) return;
    const create = () => new ContentWriter(repository, source, content, isOnDemand, reserve);
    const index =
      (await repository.size(content)) === undefined
        ? await writeContent(create, rows, reserve, retried)
        : await openArchive<ContentSummary>(repository, content).catch(ignoreDamage);
    const isSnapshot = archiveName === snapshotName(point);
    // Count first. Each recovery point must either list this archive as pending, or include its losses.
    await this.losses.add({ number: point.number, isSnapshot, index });
    this.shortfall.count(point, isSnapshot, index?.summary.skipped);
    this.#pending.delete(archiveName);
  }

  async #release(readSnapshot: ReadSnapshot): Promise<void> {
    // Ignore a failure. It means that the database is closed, which ends the read snapshot too.
    if (this.#readSnapshots.delete(readSnapshot)) await readSnapshot.close().catch(() => undefined);
  }

  /** Registers background work. Failed work stays registered, so that `copied` keeps rejecting. */
  #track<T>(work: Promise<T>): Promise<T> {
    this.#work.add(work);
    work.then(
      () => this.#work.delete(work),
      (error: unknown) => {
        this.#parts.failed(error);
        this.releaseDatabase();
      },
    );
    return work;
  }
}

const waitBriefly = (work: Promise<void>): Promise<void> =>
  Promise.race([work, delay(CONTENT_WAIT_MS, undefined, { ref: false })]);

/** Returns `RecoveryPoint.historyFrom` for the point after `head`. */
export function firstOfHistory(head: RecoveryPoint | undefined, source: BackupSource): number {
  if (head === undefined || isOfEarlierSeal(head, source)) return 1;
  return isAbandonedBy(source, head) ? head.number + 1 : (head.historyFrom ?? 1);
}

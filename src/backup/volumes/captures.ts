/**
 * Captures volumes and EBS snapshots for backups, and drops the captures that are no longer needed.
 *
 * Clients keep writing while a volume is copied, so a direct copy would mix blocks from different times. A
 * backup therefore copies a capture, which has three parts: a frozen clone on the volume host, a manifest
 * with the hashes of its blocks, and a database row. A full capture lists every block. A differential capture
 * lists only the blocks that differ from a full one, its base (changes.ts).
 *
 * The row is written last and deleted first. A crash therefore leaves at most a clone and a manifest without
 * a row, and the next `drop` removes those.
 */

import { hash } from 'node:crypto';
import { type Clock, DAY_MS } from '@lockholm/base/clock';
import { randomUUID } from '@lockholm/base/crypto/random';
import { accountRegionPrefix } from '@lockholm/base/ids';
import type { Log } from '@lockholm/base/log';
import { coalesceRuns } from '@lockholm/base/scheduling/coalesce-runs';
import { TaskQueue } from '@lockholm/base/scheduling/task-queue';
import { backedUpPoolTable, type Disk, findDisk, listDisks } from '@lockholm/ebs';
import type { VolumeClient } from '@lockholm/keys/volume-host/client';
import { VolumeError } from '@lockholm/keys/volume-host/errors';
import { CAPTURE_PREFIX } from '@lockholm/keys/volume-host/layout';
import { manifestIds } from '@lockholm/keys/volume-host/manifests';
import { MAX_PAGE } from '@lockholm/keys/volume-host/messages';
import { ignoreConflict, retryConflicts } from '@lockholm/platform/database/conflict';
import type { Rows, RowsChange } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { joinChanges } from '@lockholm/platform/database/table';
import { type CheckedBlock, walkBlocks } from './block-walk.ts';
import {
  type Capture,
  type CaptureResult,
  captureTable,
  type DifferentialCapture,
  ignoreLostOnHost,
  ignoreRemoved,
  isDifferential,
  listCaptures,
  Manifest,
  type ManifestEntry,
  savedTime,
} from './capture.ts';
import { listHourly } from './hourly.ts';
import { IntactRows } from './intact-rows.ts';
import { StoredBlocks } from './stored-blocks.ts';
import { samplesOf, VolumeCheck, type VolumeLoss } from './volume-check.ts';
import { hasInheritedDamage, type ManifestSources, writeManifest } from './write-manifest.ts';

export interface CapturesParts {
  readonly data: string;
  readonly rows: Rows;
  readonly clock: Clock;
  readonly log: Log;
  readonly host: Pick<VolumeClient, 'call' | 'machine' | 'state'>;
  /** Aborts when the server stops. Reading a large volume would otherwise delay that. */
  readonly signal: AbortSignal;
  /** Returns whether deleted content may be removed, because no backup still has to copy it. */
  readonly mayRemove: () => Promise<boolean>;
}

/**
 * The captures of one volume, oldest first, and the full one that the next differential capture is based on.
 */
interface CaptureChain {
  readonly own: readonly Capture[];
  readonly base: Capture;
}

/**
 * The state of one pass over all disks. `last` is a disk's newest full capture, `full` has the full captures
 * of all disks, and `byDisk` all captures, each as before the pass.
 */
interface Pass {
  readonly disks: readonly { readonly disk: Disk; readonly last: Capture | undefined }[];
  readonly full: readonly Capture[];
  readonly byDisk: ReadonlyMap<string, readonly Capture[]>;
  /** The newest full capture of each pool, the group of disks that share a data key and can share blocks. */
  readonly byPool: Map<string, Capture>;
  readonly captured: string[];
  readonly failed: string[];
  isHostUp: boolean;
}

/** Returns the newest of a disk's captures, followed by its base if it has one. */
function newestOf(own: readonly Capture[] = []): readonly Capture[] {
  const last = own.at(-1);
  return last ? [last, ...own.filter(({ id }) => id === last.base)] : [];
}

export const isHostDown = (error: unknown): boolean =>
  error instanceof VolumeError && error.code === 'unavailable';

/** Takes, lists and drops the captures of all volumes and snapshots, which are together called disks. */
export class Captures {
  /** A disk that fails this check gets no capture, and keeps those that it has. */
  readonly check: VolumeCheck;
  readonly blocks: StoredBlocks;
  readonly #parts: CapturesParts;
  /**
   * Each queue takes one full capture at a time. Renewing all volumes may take hours, so the first capture of
   * a new volume has a queue of its own.
   */
  readonly #queues = { first: new TaskQueue(), renewals: new TaskQueue() };
  /** The ids of the captures that have no row yet, each with the earlier captures that it still reads. */
  readonly #unfinished = new Map<string, readonly Capture[]>();
  /** The number of calls of `idle` that are waiting. */
  #waiting = 0;

  constructor(parts: CapturesParts) {
    this.#parts = parts;
    const onLoss = (loss: VolumeLoss): void => samplesOf(loss).forEach(this.blocks.scrub.report);
    this.check = new VolumeCheck({ ...parts, onLoss });
    this.blocks = new StoredBlocks({ ...parts, check: this.check });
  }

  /** Compares the stored blocks of all captures with their manifests, from a `cursor` of an earlier walk. */
  walkBlocks(cursor: string | undefined): AsyncGenerator<CheckedBlock> {
    return walkBlocks(this, this.#parts.host, cursor);
  }

  /** Returns the volumes that get no capture, because a write has copied a damaged block. */
  async listDamaged(): Promise<readonly VolumeLoss[]> {
    const { rows, host } = this.#parts;
    const verify = { blocks: this.blocks };
    const byDisk = Map.groupBy(await this.list(), ({ disk }) => disk);
    const losses: VolumeLoss[] = [];
    for (const disk of await listDisks(new IntactRows(rows))) {
      const captures = byDisk.get(disk.id) ?? [];
      const newest = captures.at(-1);
      if (disk.kind !== 'volume' || newest === undefined || (await this.check.hasLossIn(disk.pool))) continue;
      if (
        (await this.hasChanged(disk, newest)) &&
        (await hasInheritedDamage(host, disk, newestOf(captures), verify).catch(ignoreRemoved))
      )
        losses.push({ disk, kind: 'damaged', captures, saved: savedTime(captures) });
    }
    return losses;
  }

  /** Like `listCaptures`, without those whose rows are damaged. */
  list(): Promise<readonly Capture[]> {
    return listCaptures(new IntactRows(this.#parts.rows));
  }

  /**
   * Takes a full capture of each disk that has none, and of each volume whose last full capture is a day old.
   * With `renew`, it captures every volume, whatever the age.
   */
  take(renew: boolean): Promise<CaptureResult> {
    return this.#queues.renewals.run(async () => {
      const pass = await this.#takeFirst();
      const { full, captured, failed } = pass;
      const current = new Set<Capture>();
      for (const { disk, last } of pass.disks) {
        if (last === undefined) continue;
        const isDue = async () =>
          disk.kind === 'volume'
            ? renew || this.#parts.clock.now() - last.time >= DAY_MS
            : renew && pass.isHostUp && !(await this.readManifest(last));
        if (!(await this.#takeIfDue(pass, disk, isDue))) current.add(last);
      }
      return { obsolete: full.filter((each) => !current.has(each)), failed, captured };
    });
  }

  /** Takes a full capture of each disk that has none. */
  takeMissing(): Promise<Pick<CaptureResult, 'failed'>> {
    return this.#takeFirst();
  }

  /**
   * Resolves when the calls of `take` so far have ended. Meanwhile they do not verify unchanged blocks,
   * because a stop cannot wait for that. Those blocks keep their hashes, so no damage passes for content.
   */
  async idle(): Promise<void> {
    this.#waiting += 1;
    await this.#queues.renewals.idle().finally(() => {
      this.#waiting -= 1;
    });
  }

  /** Begins a pass, and takes a full capture of each disk that has none. */
  #takeFirst(): Promise<Pass> {
    const rows = new IntactRows(this.#parts.rows);
    return this.#queues.first.run(async () => {
      const all = await listCaptures(rows);
      const full = all.filter((each) => !isDifferential(each));
      const byDisk = Map.groupBy(all, ({ disk }) => disk);
      const disks = (await listDisks(rows))
        .filter(({ hasContent }) => hasContent)
        .map((disk) => {
          const own = byDisk.get(disk.id) ?? [];
          return { disk, own, last: own.findLast((each) => !isDifferential(each)) };
        });
      const byPool = new Map(full.map((each) => [each.pool, each]));
      // If a damaged row was skipped, consider only the captures of listed disks, because an unlisted disk
      // may still exist.
      const known = rows.hasSkipped
        ? disks.flatMap(({ own }) => own.filter((each) => !isDifferential(each)))
        : full;
      const pass: Pass = { disks, full: known, byDisk, byPool, captured: [], failed: [], isHostUp: true };
      for (const { disk, last } of disks)
        if (last === undefined) await this.#takeIfDue(pass, disk, async () => true);
      return pass;
    });
  }

  /**
   * Takes a full capture if `isDue`. Returns whether the earlier captures of the disk are obsolete, because
   * it has a new one or was deleted.
   */
  async #takeIfDue(pass: Pass, disk: Disk, isDue: () => Promise<boolean>): Promise<boolean> {
    try {
      const isWanted = await isDue();
      // Fail at once if the host is down. Waiting for it once for each disk would delay the backup of the
      // keys.
      if (isWanted && !pass.isHostUp) throw new VolumeError('unavailable', 'the volume host does not answer');
      if (isWanted) pass.byPool.set(disk.pool, await this.#takeFull(disk, pass));
      pass.captured.push(disk.id);
      return isWanted;
    } catch (error) {
      pass.isHostUp &&= !isHostDown(error);
      if (!(await this.reportFailure(disk, error))) return true;
      pass.failed.push(disk.id);
      return false;
    }
  }

  /**
   * Logs a failed capture instead of throwing, because one damaged volume must not stop the rest of the
   * backup. Returns false if the disk was deleted meanwhile. Rejects if the server is stopping.
   */
  async reportFailure(disk: Disk, error: unknown): Promise<boolean> {
    const { rows, log, signal } = this.#parts;
    signal.throwIfAborted();
    if ((await findDisk(rows, accountRegionPrefix(disk) + disk.id)) === undefined) return false;
    log.error('a volume or snapshot was not captured for the backup', { id: disk.id, error });
    return true;
  }

  /**
   * Returns whether the volume may differ from its capture. For a detached volume the row decides, so that
   * the host need not open it.
   */
  async hasChanged(volume: Disk, capture: Capture): Promise<boolean> {
    if (volume.attachment === undefined) return volume.version !== capture.detachedVersion;
    const request = { first: capture.id, second: volume.id, from: 0, limit: 1 };
    return (await this.#parts.host.call('listChanges', request).catch(ignoreLostOnHost))?.blocks.length !== 0;
  }

  /**
   * Takes a differential capture, and passes it to `save`. Its row then replaces those of the volume's
   * earlier differential captures. Rejects if the base was dropped meanwhile.
   */
  async takeDifferential(
    volume: Disk,
    { own, base }: CaptureChain,
    save: (capture: DifferentialCapture, manifest: Manifest) => Promise<void>,
  ): Promise<DifferentialCapture> {
    const { rows } = this.#parts;
    const replaced = own.filter(isDifferential);
    const sources = { known: newestOf(own), base, verify: { blocks: this.blocks } };
    return this.#freeze(volume, own, sources, async (frozen, manifest) => {
      const hourly = listHourly(base, replaced.at(-1), frozen.time);
      const capture = { ...frozen, base: base.id, ...(hourly.length > 0 && { hourly }) };
      await save(capture, manifest);
      await retryConflicts(async () => {
        const inserted = await this.#insert(capture);
        const [stored, ...others] = await Promise.all(
          [base, ...replaced].map(({ id }) => rows.get(captureTable, id)),
        );
        if (stored === undefined) throw new VolumeError('not-found', `${base.id} was dropped`);
        const deleted = others.flatMap((row) => (row ? captureTable.delete(row) : []));
        await rows.commit(joinChanges(inserted, deleted));
      });
      return capture;
    });
  }

  /**
   * Deletes these captures and the differential captures based on them. Without an argument, deletes all. The
   * rows are deleted now, and the images and manifests once no backup is reading them.
   */
  async drop(captures?: readonly Capture[]): Promise<void> {
    const { log } = this.#parts;
    const { first, renewals } = this.#queues;
    const dropped = captures ?? (await renewals.run(() => first.run(() => this.list())));
    if (dropped.length > 0) await retryConflicts(() => this.#deleteRows(dropped));
    // After a failure, the next call finds the manifests again.
    this.#removeUnused().catch((error: unknown) => log.warn('a capture was not removed', { error }));
  }

  /**
   * Reads a capture's manifest. Returns undefined if it is missing or damaged. Rejects if the volume host
   * does not answer.
   */
  readManifest(capture: Capture): Promise<Manifest | undefined> {
    return Manifest.readFromHost(this.#parts.host, capture);
  }

  /** Like `readManifest`, for a stored block. A damaged one is reported, and read from the repository. */
  async readBlock(capture: Capture, [index, sha256]: ManifestEntry): Promise<Uint8Array | undefined> {
    const { id, disk } = capture;
    const block = await this.#parts.host.call('readStored', { id, index }).catch(ignoreLostOnHost);
    if (block === undefined || hash('sha256', block.data, 'hex') === sha256) return block?.data;
    this.blocks.scrub.report({ disk, index });
    return this.blocks.findCopy(capture, sha256);
  }

  /**
   * Deletes the rows of captures. It reads the pools' rows before the captures. If another node adds a
   * capture in between, the commit conflicts.
   */
  async #deleteRows(captures: readonly Capture[]): Promise<void> {
    const { rows, clock } = this.#parts;
    const ids = new Set(captures.map(({ id }) => id));
    const pools = await Array.fromAsync(
      new Set(captures.map(({ pool }) => pool)),
      async (pool) => [pool, await rows.get(backedUpPoolTable, pool)] as const,
    );
    const intact = new IntactRows(rows);
    const byPool = Map.groupBy(
      await Array.fromAsync(scanAll(intact, captureTable, '')),
      ({ value }) => value.pool,
    );
    for (const [pool, record] of pools) {
      const all = byPool.get(pool) ?? [];
      const dropped = all.filter(({ id, value }) => ids.has(id) || ids.has(value.base ?? ''));
      const until = dropped.length < all.length || intact.hasSkipped ? null : clock.now();
      if (dropped.length > 0)
        await rows.commit(
          joinChanges(dropped.map(captureTable.delete), backedUpPoolTable.upsert(pool, record, { until })),
        );
    }
  }

  readonly #removeUnused = coalesceRuns(async () => {
    const { host, rows, mayRemove } = this.#parts;
    const unused = await this.#listUnused();
    if (unused.length === 0 || !(await mayRemove())) return;
    // Check again that there is no row, because another node may have completed its capture meanwhile. The
    // commit also fails if this node no longer leads.
    for (const id of unused) {
      const hasNoRow = await rows.commit(captureTable.expectAbsent(id)).then(() => true, ignoreConflict);
      const isInUse = this.#unfinished.values().some((known) => known.some((each) => each.id === id));
      if (hasNoRow && !isInUse) await host.call('remove', { id });
    }
  });

  /**
   * Returns the ids of the manifests that have no row. A local host's folder is read directly, so that the
   * host need not be started.
   */
  async #listUnused(): Promise<readonly string[]> {
    const { host, rows, data } = this.#parts;
    const ids = host.machine === undefined ? await manifestIds(data) : [];
    while (host.machine !== undefined && host.state === 'connected') {
      const page = await host.call('listManifests', { after: ids.at(-1) ?? '' });
      ids.push(...page.ids);
      if (page.ids.length < MAX_PAGE) break;
    }
    // Check `#unfinished` before reading the rows. Otherwise a capture that commits in between looks unused.
    const finished = ids.filter((id) => id.startsWith(CAPTURE_PREFIX) && !this.#unfinished.has(id));
    const kept = new Set((await listCaptures(rows)).map(({ id }) => id));
    return finished.filter((id) => !kept.has(id));
  }

  /**
   * Takes a full capture. If the disk has no capture yet, hashes are reused from the captures of the disk that
   * it was made from, or else from another capture in its pool.
   *
   * A pass can take hours, while differential captures replace each other. Without the hashes of the newest
   * one, damage would pass for content. So the captures are listed again, and `#freeze` keeps their images.
   */
  async #takeFull(disk: Disk, { byPool, byDisk }: Pass): Promise<Capture> {
    const isFirst = !byDisk.has(disk.id);
    const sourceId = isFirst ? (disk.snapshotId ?? disk.volumeId ?? '') : disk.id;
    const source = byDisk.has(sourceId) ? (await this.list()).filter((each) => each.disk === sourceId) : [];
    const related = byPool.get(disk.pool);
    const fallback = related ? [related] : [];
    const known = !isFirst || source[0]?.pool === disk.pool ? newestOf(source) : fallback;
    // A first capture replaces no good copy, and should not have to read all that its source has.
    const verify = isFirst
      ? undefined
      : { blocks: this.blocks, includesUnchanged: () => this.#waiting === 0 };
    return this.#freeze(disk, isFirst ? [] : source, { known, verify }, async (capture) => {
      await retryConflicts(async () => this.#parts.rows.commit(await this.#insert(capture)));
      return capture;
    });
  }

  /**
   * Returns the change that adds a capture. It also writes the pool's row, so that it conflicts with any
   * concurrent deletion of the pool's captures.
   */
  async #insert(capture: Capture): Promise<RowsChange> {
    const { id, pool } = capture;
    const record = await this.#parts.rows.get(backedUpPoolTable, pool);
    return joinChanges(
      captureTable.insert(id, capture),
      backedUpPoolTable.upsert(pool, record, { until: null }),
    );
  }

  /** Makes the image and the manifest of a capture. They are removed again unless `commit` stores its row. */
  async #freeze<T>(
    disk: Disk,
    own: readonly Capture[],
    sources: ManifestSources,
    commit: (capture: Capture, manifest: Manifest) => Promise<T>,
  ): Promise<T> {
    const { host, clock, signal } = this.#parts;
    const id = CAPTURE_PREFIX + randomUUID();
    this.#unfinished.set(id, sources.known);
    try {
      await this.check.requireIntact(disk, [disk.id, ...own.slice(-1).map((each) => each.id)]);
      // The manifest comes first, so that `drop` finds the image after a crash.
      await host.call('writeManifest', { id, at: 0, data: Buffer.alloc(0) });
      // The newest capture must sort last, even if the clock was set back.
      const time = Math.max(clock.now(), (own.at(-1)?.time ?? 0) + 1);
      await host.call('clone', { id, source: disk.id, frozen: true, size: undefined });
      const { pool, size, encrypted } = await host.call('describe', { id });
      const { manifest, sample } = await writeManifest(host, { id, size }, sources, signal);
      const capture = {
        id,
        disk: disk.id,
        time,
        pool,
        size,
        encrypted,
        sha256: hash('sha256', manifest.bytes, 'hex'),
        ...(sample && { sample }),
        ...(disk.kind === 'volume' && !disk.attachment && { detachedVersion: disk.version }),
      };
      // The host may have restarted with other files meanwhile.
      await this.check.requireIntact(disk);
      return await commit(capture, manifest);
    } finally {
      this.#unfinished.delete(id);
    }
  }
}

export type CapturedDisk = Disk & { readonly captured: number | undefined };

/** Returns each volume and snapshot with its `savedTime`. */
export async function capturedTimes(rows: Rows): Promise<readonly CapturedDisk[]> {
  const byDisk = Map.groupBy(await listCaptures(new IntactRows(rows)), ({ disk }) => disk);
  return (await listDisks(new IntactRows(rows))).flatMap((disk) =>
    disk.hasContent ? { ...disk, captured: savedTime(byDisk.get(disk.id)) } : [],
  );
}

/** Returns the time of the oldest volume capture, or Infinity if no volume has a capture. */
export const oldestVolumeCapture = (disks: readonly CapturedDisk[]): number =>
  disks.reduce(
    (oldest, { kind, captured = Infinity }) => (kind === 'volume' ? Math.min(oldest, captured) : oldest),
    Infinity,
  );

/** Captures volumes and snapshots for backups, and drops the captures that are no longer needed. */

import { createHash, hash, randomUUID } from 'node:crypto';
import { type Clock, DAY_MS } from '../../core/clock.ts';
import { accountRegionPrefix } from '../../core/ids.ts';
import type { Log } from '../../core/log.ts';
import { TaskQueue } from '../../core/task-queue.ts';
import { ignoreConflict, retryConflicts } from '../../platform/database/conflict.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import { scanAll } from '../../platform/database/scan-all.ts';
import { joinChanges } from '../../platform/database/table.ts';
import { backedUpPoolTable, type Disk, findDisk, listDisks } from '../../services/ec2/index.ts';
import type { VolumeClient } from '../../volume-host/client.ts';
import { VolumeError } from '../../volume-host/errors.ts';
import { manifestIds } from '../../volume-host/manifests.ts';
import { MAX_PAGE } from '../../volume-host/messages.ts';
import {
  type Capture,
  captureTable,
  encodeEntry,
  ignoreLostOnHost,
  Manifest,
  type ManifestEntry,
} from './capture.ts';

export interface CapturesParts {
  readonly data: string;
  readonly rows: Rows;
  readonly clock: Clock;
  readonly log: Log;
  readonly host: VolumeClient;
  /** Aborts when the server stops. Reading a large volume would otherwise delay that. */
  readonly signal: AbortSignal;
  /** See `BackupView.mayRemove`. */
  readonly mayRemove: () => Promise<boolean>;
}

export interface Taken {
  /** They MUST NOT be dropped until the repository has all blocks of the captures that replace them. */
  readonly obsolete: readonly Capture[];
  /** The ids of the volumes and snapshots that could not be captured. */
  readonly failed: readonly string[];
  /** The ids of the others. */
  readonly captured: readonly string[];
}

/** Returns all captures, oldest first. */
export const listCaptures = async (rows: Pick<Rows, 'scan'>): Promise<readonly Capture[]> =>
  (await Array.fromAsync(scanAll(rows, captureTable, ''), ({ value }) => value)).sort(
    (a, b) => a.time - b.time,
  );

export class Captures {
  readonly #parts: CapturesParts;
  readonly #queue = new TaskQueue();

  constructor(parts: CapturesParts) {
    this.#parts = parts;
  }

  /** Captures whatever has no capture, and each volume whose capture is a day old. With `renew`, that is every volume. */
  take(renew: boolean): Promise<Taken> {
    const { rows, clock, log } = this.#parts;
    return this.#queue.run(async () => {
      const all = await listCaptures(rows);
      const byDisk = new Map(all.map((each) => [each.disk, each]));
      const byPool = new Map(all.map((each) => [each.pool, each]));
      const current = new Set<Capture | undefined>();
      const [captured, failed]: [string[], string[]] = [[], []];
      let isHostDown = false;
      const isDue = async ({ kind }: Disk, last: Capture) =>
        kind === 'volume'
          ? renew || clock.now() - last.time >= DAY_MS
          : renew && !isHostDown && !(await this.readManifest(last));
      for (const disk of (await listDisks(rows)).filter(({ hasContent }) => hasContent)) {
        const last = byDisk.get(disk.id);
        try {
          if (last && !(await isDue(disk, last))) current.add(last);
          // Each attempt would wait for the host, and delay the backup of the keys by that much.
          else if (isHostDown) throw new VolumeError('unavailable', 'the volume host does not answer');
          else byPool.set(disk.pool, await this.#capture(disk.id, last ?? byPool.get(disk.pool)));
          captured.push(disk.id);
        } catch (error) {
          this.#parts.signal.throwIfAborted();
          isHostDown ||= error instanceof VolumeError && error.code === 'unavailable';
          if ((await findDisk(rows, accountRegionPrefix(disk) + disk.id)) === undefined) continue;
          // One damaged volume must not stop the backup of the others, or of the keys.
          log.error('a volume or snapshot was not captured for the backup', { id: disk.id, error });
          failed.push(disk.id);
          current.add(last);
        }
      }
      return { obsolete: all.filter((each) => !current.has(each)), failed, captured };
    });
  }

  /** Deletes the rows of these captures, or of all. Their images and manifests follow when no backup reads them. */
  async drop(captures?: readonly Capture[]): Promise<void> {
    const { rows, log } = this.#parts;
    await this.#queue.run(async () => {
      const dropped = captures ?? (await listCaptures(rows));
      if (dropped.length > 0) await retryConflicts(() => this.#deleteRows(dropped));
    });
    // After a failure, the next call finds the manifests again.
    this.#removeUnused().catch((error: unknown) => log.warn('a capture was not removed', { error }));
  }

  /** Returns undefined if the manifest is gone or damaged. Rejects if the volume host does not answer. */
  readManifest(capture: Capture): Promise<Manifest | undefined> {
    return Manifest.readFromHost(this.#parts.host, capture);
  }

  /** Like `readManifest`, for a stored block. */
  async readBlock({ id }: Capture, [index, sha256]: ManifestEntry): Promise<Uint8Array | undefined> {
    const block = await this.#parts.host.call('readStored', { id, index }).catch(ignoreLostOnHost);
    return block && hash('sha256', block.data, 'hex') === sha256 ? block.data : undefined;
  }

  /** The rows of the pools are read first, so that a capture by another node causes a conflict. */
  async #deleteRows(captures: readonly Capture[]): Promise<void> {
    const { rows, clock } = this.#parts;
    const ids = new Set(captures.map(({ id }) => id));
    const pools = await Array.fromAsync(
      new Set(captures.map(({ pool }) => pool)),
      async (pool) => [pool, await rows.get(backedUpPoolTable, pool)] as const,
    );
    const byPool = Map.groupBy(
      await Array.fromAsync(scanAll(rows, captureTable, '')),
      ({ value }) => value.pool,
    );
    for (const [pool, record] of pools) {
      const all = byPool.get(pool) ?? [];
      const dropped = all.filter(({ id }) => ids.has(id));
      const until = dropped.length < all.length ? null : clock.now();
      if (dropped.length > 0)
        await rows.commit(
          joinChanges(dropped.map(captureTable.delete), backedUpPoolTable.upsert(pool, record, { until })),
        );
    }
  }

  async #removeUnused(): Promise<void> {
    const { host, rows, mayRemove } = this.#parts;
    const unused = await this.#queue.run(() => this.#listUnused());
    if (unused.length === 0 || !(await mayRemove())) return;
    // Another node may have completed its capture meanwhile. The commit also fails if this node no longer leads.
    for (const id of unused)
      if (await rows.commit(captureTable.expectAbsent(id)).then(() => true, ignoreConflict))
        await host.call('remove', { id });
  }

  /** Returns the manifests that have no row. A local host is not started just to be asked. */
  async #listUnused(): Promise<readonly string[]> {
    const { host, rows, data } = this.#parts;
    const ids = host.machine === undefined ? await manifestIds(data) : [];
    while (host.machine !== undefined && host.state === 'connected') {
      const page = await host.call('listManifests', { after: ids.at(-1) ?? '' });
      ids.push(...page.ids);
      if (page.ids.length < MAX_PAGE) break;
    }
    const kept = new Set((await listCaptures(rows)).map(({ id }) => id));
    return ids.filter((id) => id.startsWith('backup-') && !kept.has(id));
  }

  async #capture(disk: string, base: Capture | undefined): Promise<Capture> {
    const { host, rows, clock } = this.#parts;
    const id = `backup-${randomUUID()}`;
    // The manifest comes first, so that `drop` finds the image after a crash.
    await host.call('writeManifest', { id, at: 0, data: Buffer.alloc(0) });
    // The newest capture must sort last, even if the clock was set back.
    const time = Math.max(clock.now(), base?.disk === disk ? base.time + 1 : 0);
    await host.call('clone', { id, source: disk, frozen: true, size: undefined });
    const digest = createHash('sha256');
    let at = 0;
    for await (const data of this.#manifestPages(id, base)) {
      digest.update(data);
      await host.call('writeManifest', { id, at, data });
      at += data.length;
    }
    const { pool, size, encrypted } = await host.call('describe', { id });
    const capture = { id, disk, time, pool, size, encrypted, sha256: digest.digest('hex') };
    await retryConflicts(async () => {
      const record = backedUpPoolTable.upsert(pool, await rows.get(backedUpPoolTable, pool), { until: null });
      await rows.commit(joinChanges(captureTable.insert(id, capture), record));
    });
    return capture;
  }

  /** The host hashes only the blocks that the image does not share with `base`. */
  async *#manifestPages(id: string, base: Capture | undefined): AsyncGenerator<Buffer> {
    const { host } = this.#parts;
    const known = base && (await this.readManifest(base));
    for (let from: number | undefined = 0; from !== undefined; ) {
      const range: { from: number; limit: number } = { from, limit: MAX_PAGE };
      const { blocks, next } = await host.call('listBlocks', { id, ...range });
      const before =
        base && (await host.call('listBlocks', { id: base.id, ...range }).catch(() => undefined));
      const versions = new Map(before?.blocks.map(({ index, version }) => [index, version]));
      const entries = await Array.fromAsync(blocks, async ({ index, version }) => {
        this.#parts.signal.throwIfAborted();
        const same = versions.get(index) === version ? known?.get(index) : undefined;
        return encodeEntry([
          index,
          same ?? Buffer.from((await host.call('hashStored', { id, index })).sha256).toString('hex'),
        ]);
      });
      yield Buffer.concat(entries);
      from = next;
    }
  }
}

export type CapturedDisk = Disk & { readonly captured: number | undefined };

/** Returns each volume and snapshot with the time of its oldest capture, since a newer one may still be copied. */
export async function capturedTimes(rows: Rows): Promise<readonly CapturedDisk[]> {
  const times = new Map((await listCaptures(rows)).toReversed().map(({ disk, time }) => [disk, time]));
  return (await listDisks(rows)).flatMap((disk) =>
    disk.hasContent ? { ...disk, captured: times.get(disk.id) } : [],
  );
}

/** Returns infinity if no volume has a capture. */
export const oldestVolumeCapture = (disks: readonly CapturedDisk[]): number =>
  disks.reduce(
    (oldest, { kind, captured = Infinity }) => (kind === 'volume' ? Math.min(oldest, captured) : oldest),
    Infinity,
  );

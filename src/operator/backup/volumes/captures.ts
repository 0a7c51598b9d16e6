/** Captures volumes and snapshots for backups, and drops the captures that are no longer needed. */

import { createHash, hash, randomUUID } from 'node:crypto';
import { mkdir, open, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { type Clock, DAY_MS } from '../../../core/clock.ts';
import { accountRegionPrefix } from '../../../core/ids.ts';
import type { Log } from '../../../core/log.ts';
import { TaskQueue } from '../../../core/task-queue.ts';
import { syncFolder } from '../../../platform/database/durable-file.ts';
import { ignoreMissing } from '../../../platform/database/missing-files.ts';
import type { Rows, RowsChange } from '../../../platform/database/rows-contract.ts';
import { scanAll } from '../../../platform/database/scan-all.ts';
import { joinChanges } from '../../../platform/database/table.ts';
import { backedUpPoolTable, type Disk, findDisk, listDisks } from '../../../services/ec2/index.ts';
import type { VolumeClient } from '../../../volume-host/client.ts';
import { VolumeError } from '../../../volume-host/errors.ts';
import { MAX_PAGE } from '../../../volume-host/messages.ts';
import {
  CAPTURES_FOLDER,
  type Capture,
  captureTable,
  encodeEntry,
  Manifest,
  type ManifestEntry,
  manifestPath,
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
    const { rows, clock, log, data } = this.#parts;
    return this.#queue.run(async () => {
      const all = await listCaptures(rows);
      const byDisk = new Map(all.map((each) => [each.disk, each]));
      const byPool = new Map(all.map((each) => [each.pool, each]));
      const current = new Set<Capture | undefined>();
      const failed: string[] = [];
      let isHostDown = false;
      const isDue = async ({ kind }: Disk, last: Capture) =>
        kind === 'volume'
          ? renew || clock.now() - last.time >= DAY_MS
          : renew && !(await Manifest.read(data, last));
      for (const disk of (await listDisks(rows)).filter(({ hasContent }) => hasContent)) {
        const last = byDisk.get(disk.id);
        try {
          if (last && !(await isDue(disk, last))) current.add(last);
          // Each attempt would wait for the host, and delay the backup of the keys by that much.
          else if (isHostDown) throw new VolumeError('unavailable', 'the volume host does not answer');
          else byPool.set(disk.pool, await this.#capture(disk.id, last ?? byPool.get(disk.pool)));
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
      return { obsolete: all.filter((each) => !current.has(each)), failed };
    });
  }

  /** Deletes the rows of these captures, or of all. Their images and manifests follow when no backup reads them. */
  async drop(captures?: readonly Capture[]): Promise<void> {
    const { rows, data, clock, log } = this.#parts;
    const unused = await this.#queue.run(async () => {
      const kept = new Map((await listCaptures(rows)).map((each) => [each.id, each]));
      for (const { id, pool } of captures ?? [...kept.values()]) {
        kept.delete(id);
        const until = kept.values().some((each) => each.pool === pool) ? null : clock.now();
        const row = await rows.get(captureTable, id);
        if (row)
          await rows.commit(joinChanges(captureTable.delete(row), await this.#recordPool(pool, until)));
      }
      return ((await readdir(join(data, CAPTURES_FOLDER)).catch(ignoreMissing)) ?? []).filter(
        (id) => !kept.has(id),
      );
    });
    // After a failure, the next call finds the manifests again.
    if (unused.length > 0)
      this.#remove(unused).catch((error: unknown) => log.warn('a capture was not removed', { error }));
  }

  /** Returns a stored block, or undefined if it is gone or damaged. Rejects if the volume host does not answer. */
  async readBlock({ id }: Capture, [index, sha256]: ManifestEntry): Promise<Uint8Array | undefined> {
    const block = await this.#parts.host.call('readStored', { id, index }).catch((error: VolumeError) => {
      if (error.code === 'unavailable') throw error;
    });
    return block && hash('sha256', block.data, 'hex') === sha256 ? block.data : undefined;
  }

  async #remove(ids: readonly string[]): Promise<void> {
    const { host, data, mayRemove } = this.#parts;
    if (!(await mayRemove())) return;
    for (const id of ids.filter((each) => each.startsWith('backup-'))) {
      await host.call('remove', { id });
      await rm(join(data, manifestPath(id)), { force: true });
    }
  }

  async #recordPool(pool: string, until: number | null): Promise<RowsChange> {
    return backedUpPoolTable.upsert(pool, await this.#parts.rows.get(backedUpPoolTable, pool), { until });
  }

  async #capture(disk: string, base: Capture | undefined): Promise<Capture> {
    const { host, data, rows, clock } = this.#parts;
    const id = `backup-${randomUUID()}`;
    if (await mkdir(join(data, CAPTURES_FOLDER), { recursive: true, mode: 0o700 })) await syncFolder(data);
    // The manifest comes first, so that `drop` finds the image after a crash.
    await using file = await open(join(data, manifestPath(id)), 'ax', 0o600);
    await syncFolder(join(data, CAPTURES_FOLDER));
    // The newest capture must sort last, even if the clock was set back.
    const time = Math.max(clock.now(), base?.disk === disk ? base.time + 1 : 0);
    await host.call('clone', { id, source: disk, frozen: true, size: undefined });
    const digest = createHash('sha256');
    for await (const page of this.#manifestPages(id, base)) {
      digest.update(page);
      await file.appendFile(page);
    }
    await file.sync();
    const { pool, size, encrypted } = await host.call('describe', { id });
    const capture = { id, disk, time, pool, size, encrypted, sha256: digest.digest('hex') };
    await rows.commit(joinChanges(captureTable.insert(id, capture), await this.#recordPool(pool, null)));
    return capture;
  }

  /** Reads only the blocks that the image does not share with `base`. */
  async *#manifestPages(id: string, base: Capture | undefined): AsyncGenerator<Buffer> {
    const { host, data } = this.#parts;
    const known = base && (await Manifest.read(data, base));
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
          same ?? hash('sha256', (await host.call('readStored', { id, index })).data, 'hex'),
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

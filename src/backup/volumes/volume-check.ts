/**
 * Checks that the volume host still has the data that the database names.
 *
 * A new capture replaces the previous one in the backup. If the host's files were replaced with an older
 * copy, a capture would therefore erase the only copy of the newer writes. The evidence against that is a
 * volume's newest capture. Its image is durable before its row is written, and is removed only after its row
 * is deleted. So a host that lacks the image while the row exists has lost data, whatever crashes happened.
 * Replacing single files leaves that image in place, so two more comparisons are made with it. The host
 * refuses to compare the image with an older block map of the volume. An older slot file lacks the capture's
 * sample, one of the last blocks that were written before the capture.
 *
 * Files are replaced while the host is stopped, so all disks are checked once for each connection to it. A
 * loss is not stored: it is found again for as long as the capture's row remains.
 */

import { accountRegionPrefix } from '@lockholm/base/ids';
import type { Log } from '@lockholm/base/log';
import { type Disk, findDisk, listDisks } from '@lockholm/ebs';
import type { VolumeCalls } from '@lockholm/keys/volume-host/client';
import { VolumeError } from '@lockholm/keys/volume-host/errors';
import { BLOCK_SIZE } from '@lockholm/keys/volume-host/layout';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import {
  type Capture,
  captureTable,
  hashStored,
  ignoreLostOnHost,
  listCaptures,
  savedTime,
} from './capture.ts';
import { IntactRows } from './intact-rows.ts';

export interface VolumeLoss {
  readonly disk: Disk;
  /**
   * `missing`: the image is gone or damaged. `outdated`: the volume can be read, but may lack writes that the
   * backup has. `damaged`: a write has copied damage (stored-blocks.ts), which only `Captures` looks for.
   */
  readonly kind: 'missing' | 'outdated' | 'damaged';
  /** The disk's captures, oldest first. */
  readonly captures: readonly Capture[];
  /** The time of the content in the backup, in milliseconds since the epoch. Undefined if it has none. */
  readonly saved: number | undefined;
}

interface CheckParts {
  readonly rows: Rows;
  readonly log: Log;
  readonly host: VolumeCalls;
  /** Called when a disk that was not known to be lost is found so. */
  onLoss(loss: VolumeLoss): void;
}

/** Returns the sample block, if there is one. Damage to that block alone makes a disk look lost. */
export function samplesOf({ disk, captures }: VolumeLoss) {
  const sample = captures.at(-1)?.sample;
  return sample ? [{ disk: disk.id, index: sample[0] }] : [];
}

/** Finds the volumes and snapshots whose data is missing or outdated on the host. It changes nothing. */
export class VolumeCheck {
  readonly #parts: CheckParts;
  readonly #losses = new Map<string, VolumeLoss>();
  /** The check of all disks on the present connection. Undefined if it has not begun, or has failed. */
  #pass: Promise<void> | undefined;

  constructor(parts: CheckParts) {
    this.#parts = parts;
  }

  /** Whether the check of all disks is still to do. */
  get isDue(): boolean {
    return this.#pass === undefined;
  }

  /** Checks all disks again. Rejects with VolumeError `unavailable` if the host does not answer. */
  checkAll(): Promise<void> {
    const pass: Promise<void> = this.#inspectAll(() => this.#pass === pass);
    this.#pass = pass;
    pass.catch(() => {
      if (this.#pass === pass) this.#pass = undefined;
    });
    return this.checked();
  }

  /** Resolves when all disks have been checked on the present connection. Rejects like `checkAll`. */
  async checked(): Promise<void> {
    const pass = this.#pass;
    if (pass === undefined) return this.checkAll();
    await pass;
    if (this.#pass !== pass) await this.checked();
  }

  /** Returns the losses that were found so far, and that still apply. It does not call the host. */
  async listLosses(): Promise<readonly VolumeLoss[]> {
    for (const loss of [...this.#losses.values()]) await this.#forgetIfEnded(loss);
    return [...this.#losses.values()];
  }

  /** Returns whether a disk of this pool is among `listLosses`. */
  async hasLossIn(pool: string): Promise<boolean> {
    return (await this.listLosses()).some(({ disk }) => disk.pool === pool);
  }

  /**
   * Rejects unless the disk may be captured. If `images` are given, it also confirms that the host still has
   * them, which detects files that were removed under a running host.
   */
  async requireIntact(disk: Disk, images: readonly string[] = []): Promise<void> {
    await this.checked();
    for (const id of images)
      if (!this.#losses.has(disk.id) && !(await this.#describe(id)))
        await this.#inspect(disk, await this.#capturesOf(disk));
    const loss = this.#losses.get(disk.id);
    if (loss !== undefined && !(await this.#forgetIfEnded(loss)))
      throw new VolumeError('not-found', `the data of ${disk.id} is ${loss.kind}: run lockholm status`);
  }

  /** Stops when a later pass has begun, because that pass has a newer list of the captures. */
  async #inspectAll(isLatest: () => boolean): Promise<void> {
    const rows = new IntactRows(this.#parts.rows);
    const byDisk = Map.groupBy(await listCaptures(rows), ({ disk }) => disk);
    for (const disk of await listDisks(rows))
      if (disk.hasContent && isLatest()) await this.#inspect(disk, byDisk.get(disk.id) ?? []);
  }

  async #inspect(disk: Disk, captures: readonly Capture[]): Promise<void> {
    const kind = await this.#findLoss(disk, captures);
    if (kind === undefined) return void this.#losses.delete(disk.id);
    const loss = { disk, kind, captures, saved: savedTime(captures) };
    // Read the rows again, because the disk or its capture may have been deleted since they were listed.
    if (!(await this.#hasDisk(disk))) return;
    if (!(await this.#hasNewestCapture(loss))) return this.#inspect(disk, await this.#capturesOf(disk));
    const isKnown = this.#losses.has(disk.id);
    this.#losses.set(disk.id, loss);
    if (isKnown) return;
    this.#parts.log.error('a volume or snapshot has lost data', { id: disk.id, kind });
    this.#parts.onLoss(loss);
  }

  async #findLoss(disk: Disk, captures: readonly Capture[]): Promise<VolumeLoss['kind'] | undefined> {
    const image = await this.#describe(disk.id);
    if (image === undefined) return 'missing';
    const newest = captures.at(-1);
    // A snapshot lacks blocks until it is frozen, and never changes afterwards.
    if (disk.kind === 'snapshot')
      return image.frozen && (await this.#hasSample(disk.id, newest)) ? undefined : 'missing';
    if (newest === undefined) return undefined;
    return (await this.#descendsFrom(disk, newest)) && (await this.#hasSample(newest.id, newest))
      ? undefined
      : 'outdated';
  }

  /** Returns whether the host has the capture's image, and the volume's block map is not older than it. */
  async #descendsFrom(volume: Disk, capture: Capture): Promise<boolean> {
    // Begin after the last block, because the changes themselves are not needed.
    const request = { first: capture.id, second: volume.id, from: volume.size / BLOCK_SIZE, limit: 1 };
    return (await this.#parts.host.call('listChanges', request).catch(ignoreLostOnHost)) !== undefined;
  }

  /** Returns whether a frozen image has the capture's sample block, if the capture names one. */
  async #hasSample(id: string, capture: Capture | undefined): Promise<boolean> {
    if (capture?.sample === undefined) return true;
    const [index, sha256] = capture.sample;
    return (await hashStored(this.#parts.host, id, index).catch(ignoreLostOnHost)) === sha256;
  }

  /** Forgets a loss if its disk was deleted or its captures were dropped. Returns whether it did. */
  async #forgetIfEnded(loss: VolumeLoss): Promise<boolean> {
    const isLasting =
      (await this.#hasDisk(loss.disk)) && (loss.kind === 'missing' || (await this.#hasNewestCapture(loss)));
    if (!isLasting && this.#losses.get(loss.disk.id) === loss) this.#losses.delete(loss.disk.id);
    return !isLasting;
  }

  /** Returns undefined if the image is missing or damaged. */
  #describe(id: string) {
    return this.#parts.host.call('describe', { id }).catch(ignoreLostOnHost);
  }

  async #hasDisk(disk: Disk): Promise<boolean> {
    return (await findDisk(this.#parts.rows, accountRegionPrefix(disk) + disk.id))?.hasContent === true;
  }

  async #hasNewestCapture({ captures }: VolumeLoss): Promise<boolean> {
    const newest = captures.at(-1);
    return newest === undefined || (await this.#parts.rows.get(captureTable, newest.id)) !== undefined;
  }

  async #capturesOf({ id }: Disk): Promise<readonly Capture[]> {
    return (await listCaptures(new IntactRows(this.#parts.rows))).filter(({ disk }) => disk === id);
  }
}

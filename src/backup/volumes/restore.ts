/**
 * Rebuilds volumes and snapshots from their captures (frozen images) in the backup, without a server and
 * without their keys.
 */

import { hash } from 'node:crypto';
import { isoTime } from '@lockholm/base/aws/operator-shapes';
import { databasePath } from '@lockholm/base/files/data-files';
import { type Disk, listDisks, settleRestoredDisks } from '@lockholm/ebs';
import type { VolumeCalls } from '@lockholm/keys/volume-host/client';
import type { LocalVolumes } from '@lockholm/keys/volume-host/local';
import type { Writer } from '@lockholm/keys/volume-host/messages';
import type { Rows, RowsChange } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { openUnverifiedRows } from '@lockholm/platform/database/sqlite/inspect';
import { ignoreDamage } from '../errors.ts';
import { readCopy } from '../repository/copies.ts';
import type { Repository } from '../repository/repository.ts';
import {
  blockCopy,
  type Capture,
  captureTable,
  isDifferential,
  listCaptures,
  Manifest,
  type ManifestEntry,
  UNMAPPED,
} from './capture.ts';
import { hourlyBefore } from './hourly.ts';
import { IntactRows } from './intact-rows.ts';

export interface RestoredVolumes {
  /** The time of each volume's content, in milliseconds since the epoch. */
  readonly volumeTimes: Readonly<Record<string, number>>;
  readonly losses: readonly string[];
  /**
   * The creation times of the volumes and snapshots that the server had not captured yet. Each is among the
   * losses.
   */
  readonly uncaptured: readonly number[];
  /** The ids of the volumes, snapshots and captures that the host has. */
  readonly images: readonly string[];
  /** The ids of the volumes in `images` that lack blocks. */
  readonly incomplete: readonly string[];
}

interface LoadedCapture extends Capture {
  /** The number of blocks that the repository lacks. */
  readonly missing: number;
}

/** A host in this process has `writeStored`, which is faster than the call of that name. */
type TargetHost = VolumeCalls & Partial<Pick<LocalVolumes, 'writeStored'>>;

/** Writing this unmaps a block. */
const NO_BLOCK = Buffer.alloc(0);

/**
 * Writes the volumes and snapshots into the data folder `target`. The restored database MUST be in the folder
 * `data` already.
 *
 * `isNewest` returns whether the restored recovery point is still the newest. If it is not, a missing
 * differential capture (the changes since a full capture) is not damage: the server may have replaced it.
 */
export async function restoreVolumes(
  repository: Repository,
  data: string,
  target: string,
  isNewest: () => Promise<boolean>,
): Promise<RestoredVolumes> {
  using rows = openUnverifiedRows(databasePath(data));
  if (!(await listDisks(rows)).some(mayHaveContent))
    return { volumeTimes: {}, losses: [], uncaptured: [], images: [], incomplete: [] };
  const { openLocalVolumes } = await import('@lockholm/keys/volume-host/local');
  await using local = await openLocalVolumes(target);
  return await fillHost(
    repository,
    rows,
    { call: local.client.call.bind(local.client), writeStored: local.writeStored },
    isNewest,
  );
}

const mayHaveContent = ({ hasContent, isPending }: Disk): boolean => hasContent || isPending;

/**
 * Like `restoreVolumes`, for a running volume host. The host MUST have none of the volumes, snapshots and
 * captures that the database names.
 */
export async function fillHost(
  repository: Repository,
  rows: Pick<Rows, 'scan'>,
  host: TargetHost,
  isNewest: () => Promise<boolean>,
): Promise<RestoredVolumes> {
  const disks = (await listDisks(rows)).filter(mayHaveContent);
  const volumeTimes: Record<string, number> = {};
  const [losses, images, incomplete]: [string[], string[], string[]] = [[], [], []];
  // Charge the blocks to their accounts, but without a limit, which could stop the restore.
  const writers = new Map(disks.map(({ id, account }) => [id, { account }]));
  const wanted = (await listCaptures(rows)).filter(({ disk }) => writers.has(disk));
  const loaded = await Array.fromAsync(loadCaptures(repository, host, wanted, writers));
  const byDisk = Map.groupBy(loaded, ({ disk }) => disk);
  const saved = new Map(wanted.filter(isDifferential).map(({ disk, time }) => [disk, time]));
  for (const disk of disks) {
    const { id, kind, size } = disk;
    const best = bestCapture(disk, byDisk.get(id) ?? []);
    if (best === undefined) {
      losses.push(`the content of ${id} is not in the backup, so its state will be error`);
      continue;
    }
    await host.call('clone', {
      id,
      source: best.id,
      frozen: kind === 'snapshot',
      size: Math.max(size, best.size),
      writer: writers.get(id),
    });
    images.push(id);
    if (kind === 'volume') volumeTimes[id] = best.time;
    if (best.time < (saved.get(id) ?? 0) && (await isNewest()))
      losses.push(`the changes of ${id} since ${isoTime(best.time)} are missing or damaged in the backup`);
    if (best.missing === 0) continue;
    incomplete.push(id);
    losses.push(`${id} lacks ${best.missing} of its blocks of 512 KiB, which now read as zeros`);
  }
  const rowIds = new Set(wanted.map(({ id }) => id));
  for (const { id, missing } of loaded)
    if (missing > 0 || !rowIds.has(id)) await host.call('remove', { id });
    else images.push(id);
  const captured = new Set(wanted.map(({ disk }) => disk));
  const uncaptured = disks.filter(({ id }) => !captured.has(id)).map(({ created }) => created);
  return { volumeTimes, losses, uncaptured, images, incomplete };
}

export async function hasDisks(data: string): Promise<boolean> {
  using rows = openUnverifiedRows(databasePath(data));
  return (await listDisks(rows)).length > 0;
}

/**
 * Returns the capture with the fewest missing blocks, and the newest of those. Only a volume may use an
 * incomplete capture: its remaining blocks may still be useful, whereas a snapshot must never change.
 */
function bestCapture({ kind }: Disk, captures: readonly LoadedCapture[]): LoadedCapture | undefined {
  const [best] = captures.toSorted((a, b) => a.missing - b.missing || b.time - a.time);
  return kind === 'volume' || best?.missing === 0 ? best : undefined;
}

/**
 * Writes each full capture as its difference from the previous capture in its pool (the images under one data
 * key), so that they share blocks again. Then writes the differential captures that are based on it.
 */
async function* loadCaptures(
  repository: Repository,
  host: TargetHost,
  captures: readonly Capture[],
  writers: ReadonlyMap<string, Writer>,
): AsyncGenerator<LoadedCapture> {
  const byBase = Map.groupBy(captures, ({ base }) => base);
  const fullCaptures = byBase.get(undefined) ?? [];
  for (const inPool of Map.groupBy(fullCaptures, ({ pool }) => pool).values()) {
    let lastComplete: ImageToLoad | undefined;
    // A clone cannot be smaller than its source.
    for (const capture of inPool.sort((a, b) => a.size - b.size)) {
      const manifest = await Manifest.readFromRepository(repository, capture);
      if (manifest === undefined) continue;
      const writer = writers.get(capture.disk);
      const blocks = lastComplete ? changesBetween(lastComplete.manifest, manifest) : manifest;
      const image = { capture, manifest, source: lastComplete?.capture.id, blocks, writer };
      const loaded = { ...capture, missing: await loadImage(repository, host, image) };
      if (loaded.missing === 0) lastComplete = image;
      yield loaded;
      yield* loadDifferentials(repository, host, loaded, byBase.get(capture.id) ?? [], writer);
    }
  }
}

/**
 * Writes differential captures as clones of their base. If one is not completely in the repository, its
 * hourly captures follow, until one is. Each also counts the blocks that its base lacks.
 */
async function* loadDifferentials(
  repository: Repository,
  host: TargetHost,
  base: LoadedCapture,
  differentials: readonly Capture[],
  writer: Writer | undefined,
): AsyncGenerator<LoadedCapture> {
  for (const differential of differentials)
    for (const capture of [differential, ...hourlyBefore(differential)]) {
      const manifest = await Manifest.readFromRepository(repository, capture);
      if (manifest === undefined) continue;
      const image = { capture, manifest, source: base.id, blocks: manifest, writer };
      const missing = await loadImage(repository, host, image);
      yield { ...capture, missing: base.missing + missing };
      if (missing === 0) break;
    }
}

function* changesBetween(before: Manifest, after: Manifest): Generator<ManifestEntry> {
  for (const [index] of before) if (after.get(index) === undefined) yield [index, UNMAPPED];
  for (const [index, sha256] of after) if (before.get(index) !== sha256) yield [index, sha256];
}

interface ImageToLoad {
  readonly capture: Capture;
  readonly manifest: Manifest;
  /** The id of the image to start from, and the blocks that differ from it. */
  readonly source: string | undefined;
  readonly blocks: Iterable<ManifestEntry>;
  readonly writer: Writer | undefined;
}

/** Writes one capture to the host. Returns the number of blocks that the repository lacks. */
async function loadImage(repository: Repository, host: TargetHost, image: ImageToLoad): Promise<number> {
  const { capture, manifest, source, blocks, writer } = image;
  const { id, size } = capture;
  await manifest.writeToHost(host, id);
  await (source
    ? host.call('clone', { id, source, frozen: false, size, writer })
    : host.call('create', capture));
  let missing = 0;
  for (const [index, sha256] of blocks) {
    const block = sha256 === UNMAPPED ? NO_BLOCK : await readBlock(repository, capture, sha256);
    if (block === undefined) missing += 1;
    const request = { id, index, data: block ?? NO_BLOCK, writer };
    await (host.writeStored?.(request) ?? host.call('writeStored', request));
  }
  await host.call('freeze', { id });
  return missing;
}

/**
 * Reads a block and checks its hash. The volumes' cipher mode, XTS, does not detect tampering, so this is the
 * only check. The hash comes from the capture's list of blocks (its manifest), which the MAC of the capture's
 * database row covers.
 */
async function readBlock(
  repository: Repository,
  capture: Capture,
  sha256: string,
): Promise<Buffer | undefined> {
  let block: Buffer = NO_BLOCK;
  // A block fits in one chunk.
  await readCopy(repository, blockCopy(capture, sha256), (chunk) => {
    block = chunk;
  }).catch(ignoreDamage);
  return hash('sha256', block, 'hex') === sha256 ? block : undefined;
}

/**
 * Returns the changes that detach all volumes, mark disks without an image as failed, and delete captures
 * without an image.
 */
export async function reconcileDiskRows(
  rows: Rows,
  exists: (id: string) => Promise<boolean>,
  now: number,
): Promise<readonly RowsChange[]> {
  const changes = await Array.fromAsync(settleRestoredDisks(rows, exists, now));
  for await (const row of scanAll(new IntactRows(rows), captureTable, ''))
    if (!(await exists(row.id))) changes.push(captureTable.delete(row));
  return changes;
}

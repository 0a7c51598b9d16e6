/** Rebuilds volumes and snapshots from their captures, without a server and without their keys. */

import { hash } from 'node:crypto';
import type { Rows, RowsChange } from '../../platform/database/rows-contract.ts';
import { scanAll } from '../../platform/database/scan-all.ts';
import { openUnverifiedRows } from '../../platform/database/sqlite/inspect.ts';
import { storePath } from '../../platform/files/data-files.ts';
import {
  type Disk,
  listDisks,
  replaceHost,
  scheduleFor,
  settleRestoredDisks,
} from '../../services/ec2/index.ts';
import type { VolumeClient } from '../../volume-host/client.ts';
import type { VolumeError } from '../../volume-host/errors.ts';
import { BLOCK_SIZE } from '../../volume-host/layout.ts';
import { ignoreDamage } from '../errors.ts';
import { readCopy } from '../repository/copies.ts';
import { copyName, type Repository } from '../repository/repository.ts';
import type { PendingRestore } from '../restore/pending-restore.ts';
import { blockPath, type Capture, captureTable, Manifest } from './capture.ts';
import { listCaptures } from './captures.ts';

export interface RestoredVolumes {
  /** The time of each volume's content, in milliseconds since the epoch. */
  readonly volumeTimes: Readonly<Record<string, number>>;
  readonly losses: readonly string[];
  /** The ids of the volumes, snapshots and captures that the host has. */
  readonly images: readonly string[];
}

interface Loaded extends Capture {
  /** The number of blocks that the repository lacks. */
  readonly missing: number;
}

const UNMAPPED = Buffer.alloc(0);

/** Fills the data folder `target`. The rows MUST be in the folder `data` already. */
export async function restoreVolumes(
  repository: Repository,
  data: string,
  target: string,
): Promise<RestoredVolumes> {
  using rows = openUnverifiedRows(storePath(data));
  const disks = (await listDisks(rows)).filter(({ hasContent, isPending }) => hasContent || isPending);
  const [volumeTimes, losses, images]: [Record<string, number>, string[], string[]] = [{}, [], []];
  if (disks.length === 0) return { volumeTimes, losses, images };
  const { openLocalVolumes } = await import('../../volume-host/local.ts');
  await using local = await openLocalVolumes(target);
  const ids = new Set(disks.map(({ id }) => id));
  const wanted = (await listCaptures(rows)).filter(({ disk }) => ids.has(disk));
  const loaded = await Array.fromAsync(loadCaptures(repository, local.client, wanted));
  const byDisk = Map.groupBy(loaded, ({ disk }) => disk);
  for (const disk of disks) {
    const { id, kind, size } = disk;
    const best = bestCapture(disk, byDisk.get(id) ?? []);
    if (best === undefined) {
      losses.push(`the content of ${id} is not in the backup, so its state will be error`);
      continue;
    }
    await local.client.call('clone', {
      id,
      source: best.id,
      frozen: kind === 'snapshot',
      size: Math.max(size, best.size),
    });
    images.push(id);
    if (kind === 'volume') volumeTimes[id] = best.time;
    if (best.missing > 0)
      losses.push(`${id} lacks ${best.missing} of its blocks of 512 KiB, which now read as zeros`);
  }
  for (const { id, missing } of loaded)
    if (missing > 0) await local.client.call('remove', { id });
    else images.push(id);
  return { volumeTimes, losses, images };
}

export async function hasDisks(data: string): Promise<boolean> {
  using rows = openUnverifiedRows(storePath(data));
  return (await listDisks(rows)).length > 0;
}

/** The remains of a volume may still be of use, but a snapshot must never change. */
const bestCapture = ({ kind }: Disk, captures: readonly Loaded[]): Loaded | undefined =>
  captures.findLast(({ missing }) => missing === 0) ?? (kind === 'volume' ? captures[0] : undefined);

/** Writes each capture as its difference from the one before it in its pool, so that they share blocks again. */
async function* loadCaptures(
  repository: Repository,
  host: VolumeClient,
  captures: readonly Capture[],
): AsyncGenerator<Loaded> {
  for (const related of Map.groupBy(captures, ({ pool }) => pool).values()) {
    let base: { readonly id: string; readonly manifest: Manifest } | undefined;
    // A clone cannot be smaller than its source.
    for (const capture of related.sort((a, b) => a.size - b.size)) {
      const { id, size } = capture;
      const manifest = await Manifest.readFromRepository(repository, capture);
      if (manifest === undefined) continue;
      for (let at = 0; at === 0 || at < manifest.bytes.length; at += BLOCK_SIZE)
        await host.call('writeManifest', { id, at, data: manifest.bytes.subarray(at, at + BLOCK_SIZE) });
      await (base
        ? host.call('clone', { id, source: base.id, frozen: false, size })
        : host.call('create', capture));
      let missing = 0;
      for (const [index] of base?.manifest ?? [])
        if (manifest.get(index) === undefined) await host.call('writeStored', { id, index, data: UNMAPPED });
      for (const [index, sha256] of manifest) {
        if (base?.manifest.get(index) === sha256) continue;
        const block = await readBlock(repository, sha256);
        if (block === undefined) missing += 1;
        await host.call('writeStored', { id, index, data: block ?? UNMAPPED });
      }
      await host.call('freeze', { id });
      if (missing === 0) base = { id, manifest };
      yield { ...capture, missing };
    }
  }
}

/** XTS detects no tampering, so only this hash, which the row's MAC covers, reveals a replaced block. */
async function readBlock(repository: Repository, sha256: string): Promise<Buffer | undefined> {
  let block: Buffer = UNMAPPED;
  // A block fits in one chunk.
  await readCopy(repository, copyName(blockPath(sha256)), (chunk) => {
    block = chunk;
  }).catch(ignoreDamage);
  return hash('sha256', block, 'hex') === sha256 ? block : undefined;
}

/** Returns the changes that make the rows agree with the images that were restored. */
export async function settleVolumes(
  rows: Rows,
  host: VolumeClient,
  now: number,
): Promise<readonly RowsChange[]> {
  const exists = (id: string): Promise<boolean> =>
    host.call('describe', { id }).then(
      () => true,
      (error: VolumeError) => (error.code === 'not-found' ? false : Promise.reject(error)),
    );
  return [await replaceHost(rows, ''), ...(await settle(rows, exists, now))];
}

/** Like `settleVolumes`, for nodes. No host is asked, because keys must be restored while it is down or serves another database. */
export async function settleHostedVolumes(
  rows: Rows,
  { volumeHost, newestPoint }: PendingRestore,
  now: number,
): Promise<readonly RowsChange[]> {
  const complete = (await listDisks(rows)).filter(({ hasContent }) => hasContent);
  // After a rollback, the earlier host may have dropped any capture.
  const kept = [...complete, ...(newestPoint === null ? [] : await listCaptures(rows))];
  const images = new Set(volumeHost?.images ?? kept.map(({ id }) => id));
  return [
    ...(volumeHost
      ? [await replaceHost(rows, volumeHost.id)]
      : complete.map((disk) => scheduleFor('check-image', disk, now))),
    ...(await settle(rows, async (id) => images.has(id), now)),
  ];
}

async function settle(
  rows: Rows,
  exists: (id: string) => Promise<boolean>,
  now: number,
): Promise<readonly RowsChange[]> {
  const changes = await Array.fromAsync(settleRestoredDisks(rows, exists, now));
  for await (const row of scanAll(rows, captureTable, ''))
    if (!(await exists(row.id))) changes.push(captureTable.delete(row));
  return changes;
}

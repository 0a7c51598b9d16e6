/** Rebuilds volumes and snapshots from their captures, without a server and without their keys. */

import { hash } from 'node:crypto';
import type { Rows, RowsChange } from '../../../platform/database/rows-contract.ts';
import { scanAll } from '../../../platform/database/scan-all.ts';
import { openUnverifiedRows } from '../../../platform/database/sqlite/inspect.ts';
import { type Disk, listDisks, settleRestoredDisks } from '../../../services/ec2/index.ts';
import type { VolumeClient } from '../../../volume-host/client.ts';
import type { VolumeError } from '../../../volume-host/errors.ts';
import { storePath } from '../../data-files.ts';
import { ignoreDamage } from '../errors.ts';
import { readCopy } from '../repository/copies.ts';
import { copyName, type Repository } from '../repository/repository.ts';
import { blockPath, type Capture, captureTable, Manifest } from './capture.ts';
import { listCaptures } from './captures.ts';

export interface RestoredVolumes {
  /** The time of each volume's content, in milliseconds since the epoch. */
  readonly volumeTimes: Readonly<Record<string, number>>;
  readonly losses: readonly string[];
}

interface Loaded extends Capture {
  /** The number of blocks that the repository lacks. */
  readonly missing: number;
}

const UNMAPPED = Buffer.alloc(0);

/** The rows and manifests MUST be in the data folder already. */
export async function restoreVolumes(repository: Repository, data: string): Promise<RestoredVolumes> {
  using rows = openUnverifiedRows(storePath(data));
  const disks = (await listDisks(rows)).filter(({ hasContent, isPending }) => hasContent || isPending);
  const [volumeTimes, losses]: [Record<string, number>, string[]] = [{}, []];
  if (disks.length === 0) return { volumeTimes, losses };
  const { openLocalVolumes } = await import('../../../volume-host/local.ts');
  await using local = await openLocalVolumes(data);
  const ids = new Set(disks.map(({ id }) => id));
  const wanted = (await listCaptures(rows)).filter(({ disk }) => ids.has(disk));
  const loaded = await Array.fromAsync(loadCaptures(repository, local.client, data, wanted));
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
    if (kind === 'volume') volumeTimes[id] = best.time;
    if (best.missing > 0)
      losses.push(`${id} lacks ${best.missing} of its blocks of 512 KiB, which now read as zeros`);
  }
  for (const { id, missing } of loaded) if (missing > 0) await local.client.call('remove', { id });
  return { volumeTimes, losses };
}

/** The remains of a volume may still be of use, but a snapshot must never change. */
const bestCapture = ({ kind }: Disk, captures: readonly Loaded[]): Loaded | undefined =>
  captures.findLast(({ missing }) => missing === 0) ?? (kind === 'volume' ? captures[0] : undefined);

/** Writes each capture as its difference from the one before it in its pool, so that they share blocks again. */
async function* loadCaptures(
  repository: Repository,
  host: VolumeClient,
  data: string,
  captures: readonly Capture[],
): AsyncGenerator<Loaded> {
  for (const related of Map.groupBy(captures, ({ pool }) => pool).values()) {
    let base: { readonly id: string; readonly manifest: Manifest } | undefined;
    // A clone cannot be smaller than its source.
    for (const capture of related.sort((a, b) => a.size - b.size)) {
      const { id, size } = capture;
      const manifest = await Manifest.read(data, capture);
      if (manifest === undefined) continue;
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
  const changes = await Array.fromAsync(settleRestoredDisks(rows, exists, now));
  for await (const row of scanAll(rows, captureTable, ''))
    if (!(await exists(row.id))) changes.push(captureTable.delete(row));
  return changes;
}

/**
 * Like `settleVolumes`, for nodes. Their host is not asked, because keys must be restored while it is down or still serves
 * the earlier database. Complete images are taken to exist.
 */
export async function settleHostedVolumes(rows: Rows, now: number): Promise<readonly RowsChange[]> {
  const complete = new Set((await listDisks(rows)).flatMap(({ id, hasContent }) => (hasContent ? id : [])));
  return Array.fromAsync(settleRestoredDisks(rows, async (id) => complete.has(id), now));
}

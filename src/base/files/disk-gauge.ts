/**
 * Measures the free space of the disks that a server writes to, on its own machine and on the separate
 * machines that host its keys, HSMs or volumes.
 */

import { constants } from 'node:fs';
import { access, statfs } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { checked, type FieldType, list, struct, text, u64 } from '../wire/codec.ts';

export interface NamedFolder {
  /** The name in metrics and alerts. */
  readonly id: string;
  /** An absolute path. */
  readonly folder: string;
}

/** The free bytes and the size of the disk under a folder. */
const diskSpace = struct({
  id: checked(text, 'name of a folder', (id) => /^[a-z-]{1,32}$/.test(id)),
  bytes: u64,
  total: u64,
});
export type DiskSpace = FieldType<typeof diskSpace>;

/** The reply in which a separate host reports its disks. */
export const diskReport = struct({ disks: checked(list(diskSpace), 'disks', ({ length }) => length <= 16) });

/**
 * Returns the disk space under each folder, leaving out folders that do not exist or are on a read-only
 * mount. A disk without free inodes is reported as full. Folders are measured one at a time, so that a hung
 * mount blocks only one thread of the pool.
 */
export async function measureFolders(folders: readonly NamedFolder[]): Promise<DiskSpace[]> {
  const disks: DiskSpace[] = [];
  for (const { id, folder } of folders) {
    const found = await statfs(folder).catch(() => undefined);
    if (found === undefined || (await isReadOnly(folder))) continue;
    const { bavail, blocks, bsize, files, ffree } = found;
    const sizeOf = (count: number): number => Math.min(count * bsize, Number.MAX_SAFE_INTEGER);
    disks.push({ id, bytes: files > 0 && ffree === 0 ? 0 : sizeOf(bavail), total: sizeOf(blocks) });
  }
  return disks;
}

const isReadOnly = (folder: string): Promise<boolean> =>
  access(folder, constants.W_OK).then(
    () => false,
    (error: NodeJS.ErrnoException) => error.code === 'EROFS',
  );

const WAIT_MS = 500;

/**
 * Keeps the last measurement of some disks. A mount or a machine can hang, so callers wait only briefly for a
 * new measurement, and only one measurement runs at a time.
 */
export class DiskGauge {
  /** The last measurement, which is empty if it failed. */
  disks: readonly DiskSpace[] = [];
  readonly #measure: () => Promise<readonly DiskSpace[]>;
  #measuring: Promise<unknown> | undefined;

  constructor(measure: () => Promise<readonly DiskSpace[]>) {
    this.#measure = measure;
  }

  /** Measures again, and returns `disks` after `waitMs` at most. It never rejects. */
  async refresh(waitMs = WAIT_MS): Promise<readonly DiskSpace[]> {
    this.#measuring ??= Promise.race([this.#update(), delay(waitMs, undefined, { ref: false })]);
    await this.#measuring;
    return this.disks;
  }

  async #update(): Promise<void> {
    this.disks = await this.#measure().catch(() => []);
    this.#measuring = undefined;
  }
}

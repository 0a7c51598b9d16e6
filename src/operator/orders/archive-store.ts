/**
 * Stores the encrypted archives that legal orders produce: in the data folder of a single server, or in the
 * database of a high-availability cluster.
 */

import { existsSync } from 'node:fs';
import { mkdir, open, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { orderArchivePath } from '@lockholm/base/files/data-files';
import { type FreeSpace, freeSpace } from '@lockholm/base/files/disk-space';
import { syncFolder } from '@lockholm/base/files/durable-file';
import { ignoreMissing } from '@lockholm/base/files/missing-files';
import { MIB } from '@lockholm/base/lru-cache';
import type { Queryable } from '@lockholm/platform/database/postgres';

/**
 * Identifies one attempt to produce an order's archive. Attempts are kept apart because a former leader may
 * still be writing or removing the archive of its own attempt.
 */
export interface ArchiveName {
  readonly order: string;
  readonly attempt: number;
}

export interface ArchiveStore {
  /** Rejects if the free space is known to be too small for this many bytes. */
  requireSpace(name: ArchiveName, bytes: number): Promise<void>;
  /** Resolves when the archive is durable. After a failure, the caller MUST remove it. */
  save(name: ArchiveName, chunks: AsyncIterable<Uint8Array>): Promise<void>;
  has(name: ArchiveName): Promise<boolean>;
  /**
   * Returns up to 512 KiB from `offset`, an empty buffer at the end, or undefined if there is no such
   * archive.
   */
  read(name: ArchiveName, offset: number): Promise<Buffer | undefined>;
  /** Removes this attempt and the earlier ones. */
  remove(name: ArchiveName): Promise<void>;
}

const PIECE_BYTES = MIB / 2;
/** The disk space that an archive must leave free for the database and the audit log. */
const RESERVE_BYTES = 128 * MIB;
const PIECES_PER_DELETE = 64;

/**
 * Returns a store in the data folder. A single server makes one attempt at a time, so all attempts share a
 * file.
 */
export function archivesInFolder(data: string): ArchiveStore {
  const pathOf = ({ order }: ArchiveName) => orderArchivePath(data, order);
  return {
    async requireSpace(name, bytes) {
      await mkdir(dirname(pathOf(name)), { recursive: true, mode: 0o700 });
      requireSpace(dirname(pathOf(name)), bytes);
    },
    async save(name, chunks) {
      const path = pathOf(name);
      await using file = await open(`${path}.partial`, 'wx', 0o600);
      for await (const chunk of chunks) {
        requireSpace(dirname(path), chunk.length);
        await file.writeFile(chunk);
      }
      await file.sync();
      await rename(`${path}.partial`, path);
      for (const folder of [dirname(path), data]) await syncFolder(folder);
    },
    has: async (name) => existsSync(pathOf(name)),
    async read(name, position) {
      await using file = await open(pathOf(name)).catch(ignoreMissing);
      const found = await file?.read(Buffer.alloc(PIECE_BYTES), { position });
      return found?.buffer.subarray(0, found.bytesRead);
    },
    async remove(name) {
      for (const suffix of ['', '.partial']) await rm(pathOf(name) + suffix, { force: true });
    },
  };
}

function requireSpace(place: string, bytes: number, free = freeSpace(place)): void {
  const missing = bytes + RESERVE_BYTES - free.bytes;
  if (missing > 0)
    throw new Error(`the archive needs at least ${Math.ceil(missing / MIB)} MiB more in ${place}`);
}

const PIECES = 'lockholm.order_archive WHERE lockholm.require_primary() AND order_id = $1';
const INSERT = `INSERT INTO lockholm.order_archive
  SELECT $1::text, $2::integer, $3::bigint, $4::bytea FROM lockholm.require_durability() ON CONFLICT DO NOTHING`;
const READ = `SELECT start::float8, bytes FROM ${PIECES} AND attempt = $2 AND start <= $3 ORDER BY order_archive.start DESC LIMIT 1`;
/**
 * Deletes some pieces of an archive. The last piece goes first, so that an interrupted removal still shows as
 * stored, and can be repeated.
 */
const DELETE = `DELETE FROM lockholm.order_archive WHERE order_id = $1 AND (attempt, start) IN
  (SELECT attempt, start FROM ${PIECES} AND attempt <= $2 ORDER BY attempt DESC, start DESC LIMIT ${PIECES_PER_DELETE})`;

/**
 * Returns a store that keeps archives in PostgreSQL, in pieces. The pieces need no MACs, because the export
 * checks the archive against the hash in the order's row.
 */
export function archivesInDatabase(database: Queryable, measure: () => FreeSpace): ArchiveStore {
  const exists = async (attempts: '=' | '<=', { order, attempt }: ArchiveName) =>
    (await database.query(`SELECT FROM ${PIECES} AND attempt ${attempts} $2 LIMIT 1`, [order, attempt]))
      .length > 0;
  return {
    requireSpace: async (_, bytes) => requireSpace('the database', bytes, measure()),
    async save({ order, attempt }, chunks) {
      let start = 0;
      for await (const piece of inPieces(chunks)) {
        requireSpace('the database', piece.length, measure());
        await database.query(INSERT, [order, attempt, start, piece]);
        start += piece.length;
      }
    },
    has: (name) => exists('=', name),
    async read({ order, attempt }, offset) {
      const [piece] = await database.query<{ start: number; bytes: Buffer }>(READ, [order, attempt, offset]);
      return piece?.bytes.subarray(offset - piece.start);
    },
    async remove(name) {
      while (await exists('<=', name)) await database.query(DELETE, [name.order, name.attempt]);
    },
  };
}

async function* inPieces(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
  let pending = Buffer.alloc(0);
  for await (const chunk of chunks) {
    pending = Buffer.concat([pending, chunk]);
    for (; pending.length >= PIECE_BYTES; pending = pending.subarray(PIECE_BYTES))
      yield pending.subarray(0, PIECE_BYTES);
  }
  if (pending.length > 0) yield pending;
}

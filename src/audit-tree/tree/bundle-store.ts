/**
 * Stores bundles, the files that hold the older hashes of the audit log's Merkle tree: in the data folder of
 * a single server, or in the database of a high-availability cluster.
 */
import { mkdir, open, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { TILES_FOLDER } from '@lockholm/base/files/data-files';
import { replaceFileDurably, syncFolder } from '@lockholm/base/files/durable-file';
import { listIfExists } from '@lockholm/base/files/missing-files';
import type { Queryable } from '@lockholm/platform/database/postgres';

/**
 * Stores bundles by name. A bundle's name is the SHA-256 of its bytes in hexadecimal, which implementations
 * do not check.
 */
export interface BundleStore {
  /** Returns a bundle's location, for messages. */
  place(name: string): string;
  /** Creates or replaces a bundle atomically, and resolves when it is durable. */
  write(name: string, bytes: Buffer): Promise<void>;
  /**
   * Reads `size` bytes at offset `at`. Returns fewer if the bundle ends earlier, and none if it is missing or
   * the disk cannot read it.
   */
  read(name: string, at: number, size: number): Promise<Buffer>;
}

const NONE = Buffer.alloc(0);
const isName = (name: string): boolean => /^[0-9a-f]{64}$/.test(name);

export function bundlesInFolder(data: string): BundleStore {
  const folder = join(data, TILES_FOLDER);
  return {
    place: (name) => join(folder, name),
    async write(name, bytes) {
      if ((await mkdir(folder, { recursive: true, mode: 0o700 })) !== undefined) await syncFolder(data);
      await replaceFileDurably(join(folder, name), bytes, 0o600);
    },
    async read(name, position, size) {
      // Check the name, because CLI commands take it from a database row that they cannot authenticate.
      if (!isName(name)) return NONE;
      try {
        await using file = await open(join(folder, name));
        const { buffer, bytesRead } = await file.read(Buffer.alloc(size), { position });
        return buffer.subarray(0, bytesRead);
      } catch (error) {
        if (!['ENOENT', 'EIO'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
        return NONE;
      }
    },
  };
}

const WRITE = `INSERT INTO lockholm.log_bundle SELECT $1::text, $2::bytea FROM lockholm.require_durability()
  ON CONFLICT (name) DO UPDATE SET bytes = excluded.bytes`;
const READ = `SELECT substring(bytes FROM $2::integer + 1 FOR $3::integer) AS bytes FROM lockholm.log_bundle
  WHERE lockholm.require_primary() AND name = $1`;

export const bundlesInDatabase = (database: Queryable): BundleStore => ({
  place: (name) => `row ${name} of lockholm.log_bundle`,
  write: async (name, bytes) => void (await database.query(WRITE, [name, bytes])),
  read: async (name, at, size) =>
    (await database.query<{ bytes: Buffer }>(READ, [name, at, size]))[0]?.bytes ?? NONE,
});

/** Moves the bundles of a restored folder into a database. */
export async function moveBundles(data: string, database: Queryable): Promise<void> {
  const folder = join(data, TILES_FOLDER);
  for (const name of await listIfExists(folder))
    await bundlesInDatabase(database).write(name, await readFile(join(folder, name)));
  await rm(folder, { recursive: true, force: true });
}

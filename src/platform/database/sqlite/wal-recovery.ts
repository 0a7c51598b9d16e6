/**
 * Makes the SQLite write-ahead log (WAL) of an earlier process durable, before any new commit depends on it.
 *
 * After a failed `fsync`, Linux may mark the unwritten pages as clean (Rebello et al., "Can Applications
 * Recover from fsync Failures?", USENIX ATC 2020). The next process reads those frames from the page cache,
 * and appends its own commits. No later sync writes the clean pages. After a power failure, SQLite's recovery
 * would stop at that gap, and discard every acknowledged commit behind it.
 *
 * So a startup that finds a WAL copies it into the database, and truncates it. Before that, it rewrites the
 * WAL in place. Otherwise a power failure during the checkpoint could leave half of a transaction in the
 * database, with no durable frames to complete it.
 */
import { closeSync, fsyncSync, openSync, readSync, realpathSync, statSync, writeSync } from 'node:fs';
import type { DatabaseSync } from 'node:sqlite';
import { messageOf } from '@lockholm/base/errors';
import { isDiskFull } from '@lockholm/base/outage';
import { diagnose, SQLITE_FULL, SQLITE_IOERR_FSYNC } from './failures.ts';

const CHUNK_BYTES = 1024 * 1024;

/** If the path is a link, SQLite puts the WAL beside its target. */
const walOf = (path: string): string => `${realpathSync(path)}-wal`;

export const hasWal = (path: string): boolean =>
  (statSync(walOf(path), { throwIfNoEntry: false })?.size ?? 0) > 0;

/** Writes the WAL's own bytes to it again, durably. No connection may write meanwhile. */
export function rewriteWal(path: string): void {
  const chunk = Buffer.alloc(CHUNK_BYTES);
  syncWal(path, (file) => {
    for (let at = 0; ; ) {
      const size = readSync(file, chunk, 0, CHUNK_BYTES, at);
      if (size === 0) return;
      at += writeSync(file, chunk, 0, size, at);
    }
  });
}

/**
 * Checkpoints and truncates the WAL, durably. A full disk or a reader in another process may prevent that.
 * Neither is an error, because `rewriteWal` has already made the WAL safe to extend.
 */
export function truncateWal(db: DatabaseSync, path: string): void {
  try {
    db.exec('PRAGMA wal_checkpoint(TRUNCATE)');
  } catch (error) {
    if (diagnose(error, path).error.code !== 'full') throw error;
  }
  syncWal(path);
}

/**
 * Calls `write` on the WAL, if given, and then syncs the WAL. Throws errors with SQLite's result codes.
 * Closing this file is safe, because SQLite does not lock it.
 */
function syncWal(path: string, write?: (file: number) => void): void {
  const file = openSync(walOf(path), 'r+');
  try {
    write?.(file);
    fsyncSync(file);
  } catch (cause) {
    const errcode = isDiskFull(cause) ? SQLITE_FULL : SQLITE_IOERR_FSYNC;
    throw Object.assign(new Error(messageOf(cause), { cause }), { errcode });
  } finally {
    closeSync(file);
  }
}

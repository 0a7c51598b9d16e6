import { CodedError } from './errors.ts';

/** errno(3): no block or inode left, or a quota used up. Store and journal report `full`. */
const FULL_CODES = new Set<unknown>(['ENOSPC', 'EDQUOT', 'full']);
/** SQLITE_FULL (sqlite.org/rescode.html). */
const SQLITE_FULL = 13;

/** Whether the error, or one that caused it, means that a disk is full. */
export function isDiskFull(error: unknown): boolean {
  for (let cause = error; cause instanceof Error; cause = cause.cause) {
    const { code, errcode } = cause as { readonly code?: unknown; readonly errcode?: unknown };
    if (FULL_CODES.has(code) || (typeof errcode === 'number' && (errcode & 0xff) === SQLITE_FULL))
      return true;
  }
  return false;
}

/**
 * Whether the error was caused by a disk, database, bucket or engine that is unavailable or full. Such a
 * cause can pass.
 */
export function isOutage(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const isUnavailable = error instanceof CodedError && error.code === 'unavailable';
  return isUnavailable || isDiskFull(error) || isOutage(error.cause);
}

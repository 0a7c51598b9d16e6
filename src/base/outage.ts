/**
 * Recognizes errors that are caused by a full disk or an unavailable dependency, rather than by a bug or a
 * bad request.
 */
import { CodedError } from './errors.ts';

/**
 * The error codes of a full disk: those of errno(3) for no space and an exceeded quota, and `full`, which the
 * database and the audit log report.
 */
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
 * failure may be temporary.
 */
export function isOutage(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const isUnavailable = error instanceof CodedError && error.code === 'unavailable';
  return isUnavailable || isDiskFull(error) || isOutage(error.cause);
}

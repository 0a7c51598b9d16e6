import { CodedError } from './errors.ts';

/** Whether the error was caused by a disk, database, bucket or engine that is unavailable or full. Such a cause can pass. */
export function isOutage(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  if ('code' in error && (error.code === 'ENOSPC' || error.code === 'EDQUOT')) return true;
  const code: unknown = error instanceof CodedError && error.code;
  return code === 'unavailable' || code === 'full' || isOutage(error.cause);
}

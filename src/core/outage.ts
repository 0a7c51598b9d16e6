import { CodedError } from './errors.ts';

/** Whether the error was caused by a database, bucket or engine that is unavailable or full. Such a cause can pass. */
export function isOutage(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const code: unknown = error instanceof CodedError && error.code;
  return code === 'unavailable' || code === 'full' || isOutage(error.cause);
}

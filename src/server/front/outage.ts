/** Keeps a node alive if its front restarts during an outage. If the node stopped, it might have to be unsealed again. */
import { CodedError } from '../../core/errors.ts';

/** Whether the error was caused by a database or bucket that is unavailable or full. */
export function isOutage(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const code: unknown = error instanceof CodedError && error.code;
  return code === 'unavailable' || code === 'full' || isOutage(error.cause);
}

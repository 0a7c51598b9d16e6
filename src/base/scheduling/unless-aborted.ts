import { addAbortListener } from 'node:events';

/**
 * Settles like `work`, but rejects if the signal aborts first. The work then continues.
 * @param createError Returns the error for an abort. The default is the signal's reason.
 */
export async function unlessAborted<T>(
  work: Promise<T>,
  signal: AbortSignal | undefined,
  createError = (): unknown => signal?.reason,
): Promise<T> {
  const aborted = Promise.withResolvers<never>();
  using _listener = signal && addAbortListener(signal, () => aborted.reject(createError()));
  return await Promise.race([work, aborted.promise]);
}

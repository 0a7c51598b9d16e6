/** Temporary folders that a script removes even if it is interrupted. */
import { mkdtempSync, rmSync } from 'node:fs';
import { exitCode } from './project.mjs';

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/**
 * Creates a folder whose path begins with `prefix`. The folder is removed when it is disposed of, or when the
 * process exits.
 *
 * By default, a signal ends Node without any cleanup. While the folder exists, SIGINT, SIGTERM and SIGHUP
 * therefore call `process.exit`, with the code that a shell would report. A script that handles these
 * signals itself MUST use `mkdtempDisposableSync` instead.
 */
export function createTemporaryFolder(prefix: string): Disposable & { readonly path: string } {
  const exit = (signal: string) => process.exit(exitCode(null, signal));
  for (const signal of SIGNALS) process.on(signal, exit);
  const path = mkdtempSync(prefix);
  // A child process that has received the same signal may still be writing to the folder.
  const remove = () => rmSync(path, { recursive: true, force: true, maxRetries: 3 });
  process.on('exit', remove);
  return {
    path,
    [Symbol.dispose]() {
      remove();
      process.off('exit', remove);
      for (const signal of SIGNALS) process.off(signal, exit);
    },
  };
}

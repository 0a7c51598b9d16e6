/** Access to the C library, for the few system calls that Node lacks. */

/** Runs `work` without Node's warnings about experimental features, which commands would print. */
export function withoutWarnings<T>(work: () => T): T {
  const { emitWarning } = process;
  process.emitWarning = () => undefined;
  try {
    return work();
  } finally {
    process.emitWarning = emitWarning;
  }
}

/** Returns `node:ffi`. */
export const loadFfi = () => withoutWarnings(() => process.getBuiltinModule('node:ffi'));

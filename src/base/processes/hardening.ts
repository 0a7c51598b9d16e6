/**
 * The flags that every Node process gets. `bin/lockholm` passes the same ones to the first process.
 *
 * Without `--disable-sigusr1`, that signal would open a debugger on a port that every user of the machine can
 * connect to.
 */
export const HARDENING_FLAGS = ['--disable-sigusr1'] as const;

/** Returns the arguments for starting Node: the hardening flags, followed by `args`. */
export const hardened = (args: readonly string[]): string[] => [...HARDENING_FLAGS, ...args];

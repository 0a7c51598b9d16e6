/** The times and modes of the files in a package, which must not depend on the builder's clock or umask. */
import type { Stats } from 'node:fs';

/** The time that `npm pack` uses. Some programs treat a time of zero as missing. */
export const FILE_TIME = new Date('1985-10-26T08:15:00Z');

/** Returns 755 for a folder or a program, and 644 for any other file. */
export const normalizeMode = ({ mode }: Stats): number => (mode & 0o100 ? 0o755 : 0o644);

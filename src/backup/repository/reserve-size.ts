const MIB = 1024 * 1024;

/** Returns a folder's reserve in bytes: 5% of its disk, from 64 MiB to 4 GiB, but at most a third. */
export const backupReserveOf = (total: number): number =>
  Math.min(Math.max(total / 20, 64 * MIB), 4096 * MIB, total / 3);

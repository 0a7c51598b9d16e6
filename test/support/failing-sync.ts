/**
 * Fails the syncs of a server's write-ahead log as Linux does: the unsynced bytes stay readable, but no later
 * sync writes them to the disk. It needs Linux and `cc`.
 */
import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { databasePath } from '../../src/base/files/data-files.ts';

/** Builds the library in the data folder, which the sandbox can read. Start the server with `env`. */
export function failingSync(data: string) {
  const [library, wal] = [join(data, 'failing-sync.so'), `${databasePath(data)}-wal`];
  const source = join(import.meta.dirname, 'failing-sync.c');
  execFileSync('cc', [
    '-shared',
    '-fPIC',
    `-DLIBRARY="${library}"`,
    `-DWAL="${wal}"`,
    '-o',
    library,
    source,
    '-ldl',
  ]);
  return {
    env: { LD_PRELOAD: library },
    failOnce: () => writeFileSync(`${wal}.fail-once`, ''),
    failAlways: () => writeFileSync(`${wal}.fail`, ''),
    repair: () => rmSync(`${wal}.fail`),
    /** Zeroes the bytes of the log whose last write was lost in a failed sync. Kill the server first. */
    cutPower(): void {
      const cached = readFileSync(wal);
      const onDisk = Buffer.from(cached);
      const dirty: (readonly [from: number, to: number])[] = [];
      for (const line of readFileSync(`${wal}.trace`, 'utf8').trim().split('\n')) {
        const [event, from, to] = line.split(' ');
        if (event === 'write') dirty.push([Number(from), Number(to)]);
        else
          for (const range of dirty.splice(0))
            if (event === 'failed') onDisk.subarray(...range).fill(0);
            else onDisk.subarray(...range).set(cached.subarray(...range));
      }
      writeFileSync(wal, onDisk);
    },
  };
}

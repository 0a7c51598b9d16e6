/**
 * Preloaded with `--import`, this makes each folder in TEST_DISKS look like a disk of its own, for as long
 * as it exists. Mounting needs root.
 */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';

const { readFileSync } = fs;
const mounts = () =>
  (process.env.TEST_DISKS?.split(':') ?? [])
    .filter((folder) => fs.existsSync(folder))
    .map((folder, i) => `1 1 999:${i} / ${folder} rw - ext4 test rw\n`)
    .join('');

fs.readFileSync = ((path: string, encoding: 'utf8') =>
  path === '/proc/self/mountinfo'
    ? readFileSync(path, 'utf8') + mounts()
    : readFileSync(path, encoding)) as typeof readFileSync;
syncBuiltinESMExports();

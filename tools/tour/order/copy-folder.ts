/** Takes a point-in-time copy of a running server's data folder, like a disk snapshot. */

import { cpSync, lstatSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { databasePath, journalPath } from '../../../src/base/files/data-files.ts';
import { ignoreMissing } from '../../../src/base/files/missing-files.ts';

const TRIES = 50;
const PAUSE_MS = 100;

/**
 * Retries if the store or journal was written or a file was removed, because the copy could be inconsistent.
 */
export async function copyFolder(data: string, to: string): Promise<void> {
  for (let tries = 0; tries < TRIES; tries += 1) {
    const before = written(data);
    try {
      cpSync(data, to, { recursive: true, filter: (source) => !lstatSync(source).isSocket() });
      if (written(data) === before) return;
    } catch (error) {
      ignoreMissing(error);
    }
    rmSync(to, { recursive: true, force: true });
    await wait(PAUSE_MS);
  }
  throw new Error(`${data} changed during every attempt to copy it`);
}

function written(data: string): string {
  const journal = readdirSync(journalPath(data)).map((name) => join(journalPath(data), name));
  const files = [databasePath(data), `${databasePath(data)}-wal`, ...journal];
  return JSON.stringify(
    files.map((path) => {
      const file = lstatSync(path, { throwIfNoEntry: false, bigint: true });
      return [path, String(file?.size), String(file?.mtimeNs)];
    }),
  );
}

/**
 * Copies the store while it is in use. A second connection keeps one snapshot open (SQLite WAL, sqlite.org/wal.html
 * section 2.2) and copies it in steps on Node's thread pool, so that commits continue. A worker then removes from the
 * copy what no backup may contain.
 */
import { existsSync } from 'node:fs';
import { open, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { backup as copy, DatabaseSync } from 'node:sqlite';
import { Worker } from 'node:worker_threads';
import { programFile } from '../../../core/program-file.ts';
import { StoreError } from '../contract.ts';
import { syncFile, syncFolder } from '../durable-file.ts';

/** The number of 4 KiB pages to copy per step. Between steps, other I/O can run and progress is reported. */
const STEP = 1024;

/** Copies the database at `store` to the new file `path`, which appears only when complete. Progress is in pages. */
export async function backup(
  store: string,
  path: string,
  progress: (done: number, total: number) => void,
): Promise<void> {
  const partial = `${path}.partial`;
  for (const name of [path, partial])
    if (existsSync(name))
      throw new StoreError('unavailable', `backup: ${name} exists already; name another file`);
  try {
    await (await open(partial, 'wx', 0o600)).close();
  } catch (error) {
    throw new StoreError('unavailable', `backup: ${(error as Error).message}`, error);
  }
  try {
    await copySnapshot(store, partial, progress);
    await scrub(partial);
    await syncFile(partial);
    await rename(partial, path);
    await syncFolder(dirname(path));
  } finally {
    for (const suffix of ['', '-journal', '-wal', '-shm']) await rm(partial + suffix, { force: true });
  }
}

async function copySnapshot(
  store: string,
  target: string,
  progress: (done: number, total: number) => void,
): Promise<void> {
  const source = new DatabaseSync(store, { readOnly: true });
  try {
    source.exec('BEGIN; SELECT count(*) FROM meta');
    await copy(source, target, {
      rate: STEP,
      progress: ({ totalPages, remainingPages }) => progress(totalPages - remainingPages, totalPages),
    });
  } finally {
    source.close();
  }
}

function scrub(path: string): Promise<void> {
  const worker = new Worker(programFile('platform/database/sqlite/scrub'), {
    workerData: path,
    execArgv: [],
    env: {},
    name: 'scrub',
  });
  return new Promise((resolve, reject) => {
    worker.once('error', reject);
    worker.once('exit', (code) => {
      if (code === 0) resolve();
      else reject(new StoreError('unavailable', `backup: excluded rows could not be removed from ${path}`));
    });
  });
}

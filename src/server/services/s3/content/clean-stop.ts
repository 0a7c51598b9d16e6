/**
 * The record that a stop has left no file without a row, so that the next start needs no sweep
 * (docs/internals/formats/stored-object.md, "Writing and deleting").
 */

import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { readFileIfExists, replaceFileDurably, syncFolder } from '../../../../base/files/durable-file.ts';

/** The state of compaction, in bytes. It only decides when the next one begins. */
export interface PackGarbage {
  /** Unreferenced bytes in packs. */
  readonly garbage: number;
  /** A compaction begins at this much garbage. */
  readonly threshold: number;
}

const pathIn = (folder: string): string => join(folder, 'clean-stop');
const RECORD = /^(\d{1,16}) (\d{1,16})\n$/;

/** Returns the record, if it is there and intact, and removes it durably. Call it before the first write. */
export async function takeCleanStop(folder: string): Promise<PackGarbage | undefined> {
  const text = await readFileIfExists(pathIn(folder));
  if (text === undefined) return undefined;
  await removeCleanStop(folder);
  const [, garbage, threshold] = RECORD.exec(text) ?? [];
  return garbage === undefined ? undefined : { garbage: Number(garbage), threshold: Number(threshold) };
}

export const recordCleanStop = (folder: string, { garbage, threshold }: PackGarbage): Promise<void> =>
  replaceFileDurably(pathIn(folder), `${Math.ceil(garbage)} ${Math.ceil(threshold)}\n`, 0o600);

async function removeCleanStop(folder: string): Promise<void> {
  await rm(pathIn(folder));
  await syncFolder(folder);
}

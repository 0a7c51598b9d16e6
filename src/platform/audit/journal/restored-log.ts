/**
 * Reads the audit log that a restore leaves in the data folder for the first start to import:
 * docs/internals/formats/backups.md#a-restored-folder. The log is one file of frames, each with
 * one compressed block of entries.
 */

import { createReadStream, existsSync } from 'node:fs';
import { join } from 'node:path';
import { readFileIfExists } from '@lockholm/base/files/durable-file';
import type { JournalEntry } from '../contract.ts';
import { entriesOfBlock, type LogFrame, readLogFrames } from './backup-frames.ts';

export const RESTORED_FRAMES = 'restored.frames';
/** The JSON file that contains a `RestoredLog`. */
export const RESTORED_LOG = 'restored.json';

export interface RestoredLog {
  /** The name of the node that began the audit log. */
  readonly name: string;
  /** The oldest retained index. The frames may begin before it. */
  readonly first: number;
}

/** Reads the description of the restored log. Returns undefined if the folder has none. */
export async function findRestoredLog(folder: string): Promise<RestoredLog | undefined> {
  const text = await readFileIfExists(join(folder, RESTORED_LOG));
  return text === undefined ? undefined : JSON.parse(text);
}

export async function* readRestoredFrames(folder: string): AsyncGenerator<LogFrame> {
  const path = join(folder, RESTORED_FRAMES);
  if (existsSync(path)) yield* readLogFrames(createReadStream(path, { highWaterMark: 1024 * 1024 }));
}

/** Yields the retained entries from `from` on. Rejects with JournalError. */
export async function* readRestoredLog(folder: string, from = 0): AsyncGenerator<JournalEntry> {
  const start = Math.max(from, (await findRestoredLog(folder))?.first ?? 0);
  for await (const frame of readRestoredFrames(folder))
    if (frame.first + frame.count > start)
      yield* entriesOfBlock(frame).slice(Math.max(0, start - frame.first));
}

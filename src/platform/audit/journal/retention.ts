/**
 * Removes old segments. Before it does, it writes to `kept.json` the first segment that must exist and the chain value
 * before it. So a missing segment is never mistaken for one that was removed on purpose.
 */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { readFileIfExists, replaceFileDurably, syncFolder } from '../../files/durable-file.ts';
import { JournalError } from '../contract.ts';
import { FIRST_CHAIN, segmentPath } from './segment-file.ts';
import type { SegmentInfo } from './segment-index.ts';

export interface RetentionStart {
  readonly first: number;
  /** Hex. */
  readonly chain: string;
}

const keptPath = (folder: string): string => join(folder, 'kept.json');

/** Returns where the journal must begin: at index 0 if nothing was ever removed. Rejects with JournalError. */
export async function readRetentionStart(folder: string): Promise<RetentionStart> {
  const path = keptPath(folder);
  const text = await readFileIfExists(path).catch((error: NodeJS.ErrnoException) => {
    throw new JournalError('unavailable', `cannot read ${path}: ${error.code}`, error);
  });
  if (text === undefined) return { first: 0, chain: FIRST_CHAIN.toString('hex') };
  const kept = parseKept(text);
  if (kept === undefined) throw new JournalError('corrupt', `${path} is damaged. Restore it from a backup.`);
  return kept;
}

/** Whether retention has removed the segment, or is removing it. A reader asks this when it cannot open one. */
export const isExpired = async (folder: string, first: number): Promise<boolean> =>
  first < (await readRetentionStart(folder)).first;

function parseKept(text: string): RetentionStart | undefined {
  try {
    const { first, chain } = JSON.parse(text) as Partial<RetentionStart>;
    const valid = Number.isSafeInteger(first) && typeof chain === 'string' && /^[0-9a-f]{64}$/.test(chain);
    return valid ? { first: Number(first), chain } : undefined;
  } catch {
    return undefined;
  }
}

/** Records the new start of the journal, then removes `old`, which MUST be the oldest segments in order. */
export async function removeSegments(folder: string, old: readonly SegmentInfo[]): Promise<void> {
  const last = old.at(-1);
  if (last === undefined) return;
  const kept: RetentionStart = { first: last.first + last.count, chain: last.chain };
  await replaceFileDurably(keptPath(folder), `${JSON.stringify(kept)}\n`, 0o600);
  for (const { first } of old) await removeSegment(folder, first);
}

/** Durably deletes a segment's files, ignoring missing ones. It does not update `kept.json`. */
export async function removeSegment(folder: string, first: number): Promise<void> {
  for (const kind of ['accounts', 'log', 'bodies', 'idx'] as const) {
    await rm(segmentPath(folder, first, kind), { force: true });
  }
  await syncFolder(folder);
}

/**
 * Finds and repairs damaged segments in the journal of a stopped single server, for `lockholm audit repair`.
 * A segment is a range of consecutive entries, with a file of compressed blocks and an index file. `folder`
 * is always the journal's folder.
 */
import { mkdir, readdir, readFile } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { ENTRY_LOST } from '@lockholm/audit-verifier/log/entry';
import { replaceFileDurably, syncFolder } from '@lockholm/base/files/durable-file';
import { ignoreMissing } from '@lockholm/base/files/missing-files';
import { HOME_REGION, OPERATOR_ACCOUNT } from '@lockholm/base/ids';
import { createEncoder } from '../event.ts';
import { lockholmEvent } from '../lockholm-event.ts';
import type { Head } from './format.ts';
import { isIntact, repairSegment } from './local/repair.ts';
import { blocksPath, readIndex, replaceSegment, segmentsIn } from './local/segments.ts';

/** The range of entries in a segment. `end` is the index of the first entry of the next segment. */
export interface Span {
  readonly first: number;
  readonly end: number;
}

/** The repair of one segment, which has not changed any file yet. */
export interface SegmentRepair {
  /** The number of entries that the repair replaces with placeholders. */
  readonly lost: number;
  /** Saves the damaged file in the folder `originals`, and then replaces it atomically. */
  apply(originals: string): Promise<void>;
}

const readSegment = async (folder: string, first: number): Promise<Buffer> =>
  (await readFile(blocksPath(folder, first)).catch(ignoreMissing)) ?? Buffer.alloc(0);

/**
 * Returns the damaged segments among `files`, or among all segments if that list is empty. If all files of a
 * segment are missing, its entries are treated as part of the previous segment. `onRead` is called before
 * each segment is read, with its number from 1.
 */
export async function findDamagedSegments(
  folder: string,
  head: Head,
  files: readonly string[],
  onRead: (number: number, total: number) => void,
): Promise<readonly Span[]> {
  // A segment's index file may still exist although its blocks file is missing.
  const names = (await readdir(folder)).map((name) => name.replace(/\.index$/, '.blocks'));
  const firsts = [...new Set([head.first, ...segmentsIn(names), head.segment])].filter(
    (first) => first >= head.first && first <= head.segment,
  );
  const named = segmentsIn(files.map((path) => basename(path)));
  const damaged: Span[] = [];
  for (const [i, first] of firsts.entries()) {
    if (files.length > 0 && !named.includes(first)) continue;
    onRead(i + 1, firsts.length);
    const span = { first, end: firsts[i + 1] ?? head.size };
    if (!isIntact({ ...span, bytes: await readSegment(folder, first) })) damaged.push(span);
  }
  return damaged;
}

/** Reads a damaged segment, and builds its replacement in memory. */
export async function prepareRepair(folder: string, head: Head, span: Span): Promise<SegmentRepair> {
  const { first } = span;
  const original = await readSegment(folder, first);
  const encode = createEncoder(head.name);
  const home = { account: OPERATOR_ACCOUNT, region: HOME_REGION };
  const { bytes, lost } = repairSegment(
    { ...span, bytes: original, index: (await readIndex(folder, first)) ?? [] },
    (time = Date.now()) => encode(lockholmEvent(ENTRY_LOST, home, time, {})),
  );
  return {
    lost,
    async apply(originals) {
      await mkdir(originals, { mode: 0o700, recursive: true });
      await syncFolder(dirname(originals));
      await replaceFileDurably(blocksPath(originals, first), original, 0o600);
      await replaceSegment(folder, first, bytes);
    },
  };
}

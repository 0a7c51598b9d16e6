/**
 * Reads a folder of segment files in order, and checks every hash:
 * docs/internals/formats/journal-segments.md.
 */
import { join } from 'node:path';
import { readFileIfExists } from '../../../base/files/durable-file.ts';
import { listIfExists } from '../../../base/files/missing-files.ts';
import { eventId } from '../../../verify/log/entry.ts';
import { type JournalEntry, JournalError } from '../../platform/audit/contract.ts';
import { type SegmentHeader, segmentPath, segmentsAmong } from './segment-file.ts';
import { isPartlyCreated, SegmentReader } from './segment-reader.ts';
import { isAtEnd, measureTornWrite } from './torn-write.ts';

/** Its member `first` is the index before which retention has removed the segments, or was removing them. */
export const KEPT_FILE = 'kept.json';

/** Returns the first index of each segment, in order. Rejects with JournalError if the oldest is missing. */
export async function listSegments(folder: string): Promise<readonly number[]> {
  const found = segmentsAmong(await listIfExists(folder));
  const last = found.at(-1);
  if (last === undefined) return [];
  const kept = Number(JSON.parse((await readFileIfExists(join(folder, KEPT_FILE))) ?? '{}').first ?? 0);
  const whole = (await isPartlyCreated(folder, last)) ? found.slice(0, -1) : found;
  const segments = whole.filter((first) => first >= kept);
  if ((segments[0] ?? 0) !== kept) throw missingSegment(folder, kept);
  return segments;
}

/** Returns the header of each segment, in order. */
export const readHeaders = async (folder: string): Promise<readonly SegmentHeader[]> =>
  Array.fromAsync(await listSegments(folder), async (first) => {
    const reader = await SegmentReader.open(folder, first);
    await reader.close();
    return reader.header;
  });

/**
 * Yields the entries from `from` on. Only the last segment may end in a torn write. Rejects with
 * JournalError.
 */
export async function* readSegments(folder: string, from = 0): AsyncGenerator<JournalEntry> {
  const segments = await listSegments(folder);
  for (const [i, first] of segments.entries()) {
    const next = segments[i + 1];
    if (next !== undefined && next <= from) continue;
    const reader = await SegmentReader.open(folder, first);
    try {
      for await (const { index, ...record } of reader.records()) {
        if (index < from) continue;
        const envelope = Buffer.from(record.envelope);
        yield { id: eventId(envelope), envelope, body: Buffer.from(record.body), index };
      }
      if (next === undefined) await measureTornWrite(reader);
      else if (!(await isAtEnd(reader))) throw reader.damage();
      else if (reader.mark.index !== next) throw missingSegment(folder, reader.mark.index);
    } finally {
      await reader.close();
    }
  }
}

const missingSegment = (folder: string, first: number): JournalError =>
  new JournalError(
    'corrupt',
    `The audit log is incomplete: ${segmentPath(folder, first, 'log')} is missing. Restore it from a backup.`,
  );

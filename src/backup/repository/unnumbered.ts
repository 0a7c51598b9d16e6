/**
 * Writes and reads the records of unnumbered events: audit events that were committed, but had no index in
 * the audit log yet when a recovery point was taken. The next point has these events again, in its log
 * blocks. A busy server always has some, so they are compressed like blocks.
 */

import type { EncodedEvent } from '@lockholm/platform/audit/contract';
import { BLOCK_MAX, decodeBlock, encodeBlock, recordSize } from '@lockholm/platform/audit/journal/format';
import { BackupError } from '../errors.ts';
import type { ArchiveWriter } from './archive.ts';
import type { RecordHeader } from './recovery-point.ts';

export async function writeUnnumbered(
  archive: ArchiveWriter,
  events: readonly EncodedEvent[],
): Promise<void> {
  let block: EncodedEvent[] = [];
  let bytes = 0;
  for (const event of events) {
    if (bytes + recordSize(event) > BLOCK_MAX) {
      await archive.add(['unnumbered'], encodeBlock(block));
      [block, bytes] = [[], 0];
    }
    block.push(event);
    bytes += recordSize(event);
  }
  if (block.length > 0) await archive.add(['unnumbered'], encodeBlock(block));
}

/**
 * Returns the unnumbered events in an archive's record, or none if the record is of another kind. Throws
 * BackupError `damaged`.
 */
export function unnumberedIn(head: RecordHeader, body: Buffer): readonly EncodedEvent[] {
  if (head[0] !== 'unnumbered') return [];
  try {
    return decodeBlock(body);
  } catch {
    throw new BackupError('damaged', 'a recovery point has a damaged block of the audit log');
  }
}

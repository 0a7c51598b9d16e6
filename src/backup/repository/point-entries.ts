/** Extracts audit log entries from the records of a backup's recovery point. */

import type { EncodedEvent } from '@lockholm/platform/audit/contract';
import { entriesOfBlock, readLogFrames } from '@lockholm/platform/audit/journal/backup-frames';
import { BackupError } from '../errors.ts';
import type { RecordHeader } from './recovery-point.ts';

interface Entries {
  readonly beginsSegment: boolean;
  readonly events: readonly EncodedEvent[];
}

/**
 * Yields the entries in a record, or nothing if it is not an audit log block. Rejects with BackupError
 * `damaged`.
 */
export async function* entriesOfRecord(head: RecordHeader, body: Buffer): AsyncGenerator<Entries> {
  if (head[0] !== 'block') return;
  try {
    for await (const frame of readLogFrames([body]))
      yield { beginsSegment: frame.beginsSegment, events: entriesOfBlock(frame) };
  } catch {
    throw new BackupError('damaged', 'a recovery point has a damaged block of the audit log');
  }
}

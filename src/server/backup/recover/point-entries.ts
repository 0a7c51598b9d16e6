/** Reads the journal's entries out of the records of one point. */

import { decodeRecords } from '../../convert/segments/records.ts';
import type { EncodedEvent } from '../../platform/audit/contract.ts';
import { entriesOfBlock, readLogFrames } from '../repository/log-blocks.ts';
import type { RecordHead } from '../repository/point.ts';

interface Entries {
  readonly beginsSegment: boolean;
  readonly events: readonly EncodedEvent[];
}

/** Returns a function that yields the entries of a record. It MUST be given the point's records in order. */
export function entryReader(): (head: RecordHead, body: Buffer) => AsyncGenerator<Entries> {
  let envelopes: Buffer | undefined;
  return async function* (head, body) {
    if (head[0] === 'block')
      for await (const frame of readLogFrames([body]))
        yield { beginsSegment: frame.beginsSegment, events: entriesOfBlock(frame) };
    if (head[0] !== 'range') return;
    // In a point of 0.3.0, a range of a segment's `.log` file is always followed by the matching range of its
    // `.bodies` file. The ranges at offset 0 are their headers.
    if (head[2] === 0) yield { beginsSegment: true, events: [] };
    else if (head[1].endsWith('.log')) envelopes = body;
    else yield { beginsSegment: false, events: decodeRecords(envelopes, body) };
  };
}

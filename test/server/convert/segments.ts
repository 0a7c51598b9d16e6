/** Writes segment files as a restore leaves them. */
import { writeFile } from 'node:fs/promises';
import { encodeRecords } from '../../../src/server/convert/segments/records.ts';
import {
  chainStart,
  encodeSegmentHeader,
  FIRST_CHAIN,
  KINDS,
  segmentPath,
} from '../../../src/server/convert/segments/segment-file.ts';
import type { EncodedEvent } from '../../../src/server/platform/audit/contract.ts';
import { leafHash } from '../../../src/verify/log/entry.ts';
import { NODE } from '../platform/audit/sample.ts';

/** A segment is a list of writes, and a write is a list of events. */
export async function writeSegments(
  folder: string,
  segments: readonly (readonly (readonly EncodedEvent[])[])[],
) {
  let header = { first: 0, previous: FIRST_CHAIN, node: NODE };
  for (const writes of segments) {
    const records = writes.map((events, i) => encodeRecords(events, writes.slice(0, i).flat().length));
    for (const kind of KINDS) {
      const bytes = [encodeSegmentHeader(kind, header), ...records.map((each) => each[kind])];
      await writeFile(segmentPath(folder, header.first, kind), Buffer.concat(bytes));
    }
    const leaves = writes.flat().map(({ envelope }) => leafHash(envelope));
    const previous = Buffer.from(chainStart(header).update(Buffer.concat(leaves)).digest());
    header = { first: header.first + leaves.length, previous, node: NODE };
  }
}

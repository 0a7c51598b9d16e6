/** Writes segment files as version 0.3.0 did. */
import { writeFile } from 'node:fs/promises';
import { ERASED, FRAME_HEAD } from '../../../src/server/convert/segments/frames.ts';
import {
  chainStart,
  encodeSegmentHeader,
  FIRST_CHAIN,
  type FileKind,
  KINDS,
  segmentPath,
} from '../../../src/server/convert/segments/segment-file.ts';
import { ENVELOPE_AT } from '../../../src/server/convert/segments/segment-reader.ts';
import type { EncodedEvent } from '../../../src/server/platform/audit/contract.ts';
import { leafHash, SALT_SIZE } from '../../../src/verify/log/entry.ts';
import { NODE } from '../platform/audit/sample.ts';

type Event = Pick<EncodedEvent, 'envelope' | 'body'>;

/** An erased body is written as this many zeros, because its length is no longer known. */
const ERASED_SIZE = SALT_SIZE + 1;

/** Returns the bytes that an event takes in each file. */
const recordSizes = ({ envelope, body }: Event): Readonly<Record<FileKind, number>> => ({
  log: FRAME_HEAD + ENVELOPE_AT + envelope.length,
  bodies: FRAME_HEAD + (body.length || ERASED_SIZE),
});

/** Returns the bytes of one write. `write` is the number of its first record in the segment. */
export function encodeRecords(events: readonly Event[], write: number): Readonly<Record<FileKind, Buffer>> {
  const allocate = (kind: FileKind) =>
    Buffer.alloc(events.reduce((sum, event) => sum + recordSizes(event)[kind], 0));
  const log = allocate('log');
  const bodies = allocate('bodies');
  let inLog = 0;
  let inBodies = 0;
  for (const event of events) {
    const { envelope, body } = event;
    const at = log.writeUInt32BE(write, log.writeUInt32BE(ENVELOPE_AT + envelope.length, inLog));
    log.set(leafHash(envelope), at);
    log.set(envelope, at + ENVELOPE_AT);
    const length = body.length || ERASED + ERASED_SIZE;
    bodies.set(body, bodies.writeUInt32BE(write, bodies.writeUInt32BE(length, inBodies)));
    const sizes = recordSizes(event);
    inLog += sizes.log;
    inBodies += sizes.bodies;
  }
  return { log, bodies };
}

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

/**
 * Encodes entries as the records of a segment's two files: docs/internals/formats/journal-segments.md,
 * "Records".
 */

import { eventId, leafHash, SALT_SIZE } from '../../../verify/log/entry.ts';
import type { EncodedEvent } from '../../platform/audit/contract.ts';
import { ERASED, FRAME_HEAD, type Frame, parseFrame } from './frames.ts';
import type { FileKind } from './segment-file.ts';
import { ENVELOPE_AT } from './segment-reader.ts';

type Event = Pick<EncodedEvent, 'envelope' | 'body'>;

/** An erased body is written as this many zeros, because its length is no longer known. */
const ERASED_SIZE = SALT_SIZE + 1;

/** Returns the bytes that an event takes in each file. */
export const recordSizes = ({ envelope, body }: Event): Readonly<Record<FileKind, number>> => ({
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

/** Returns the events of one write, from its bytes in both files. The caller MUST authenticate those. */
export function decodeRecords(log: Buffer | undefined, bodies: Buffer): readonly EncodedEvent[] {
  const envelopes = framesOf(log ?? Buffer.alloc(0));
  const rest = framesOf(bodies);
  return envelopes.slice(0, rest.length).map(({ payload }, i) => {
    const envelope = payload.subarray(ENVELOPE_AT);
    const frame = rest[i];
    return {
      id: eventId(envelope),
      envelope,
      body: frame?.erased === false ? frame.payload : Buffer.alloc(0),
    };
  });
}

function framesOf(bytes: Buffer): readonly Frame[] {
  const frames: Frame[] = [];
  for (let at = 0; ; ) {
    const frame = parseFrame(bytes, at, bytes.length);
    if (typeof frame === 'string') return frames;
    frames.push(frame);
    at += FRAME_HEAD + frame.payload.length;
  }
}

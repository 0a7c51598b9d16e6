/**
 * Decodes the records of a segment's two files: docs/internals/formats/journal-segments.md,
 * "Records".
 */

import { eventId } from '../../../verify/log/entry.ts';
import type { EncodedEvent } from '../../platform/audit/contract.ts';
import { FRAME_HEAD, type Frame, parseFrame } from './frames.ts';
import { ENVELOPE_AT } from './segment-reader.ts';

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

/** Rewrites a damaged closed segment with all that is intact in it: docs/formats/journal.md, "Repair". */
import { hash } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { replaceFileDurably } from '../../files/durable-file.ts';
import type { EncodedEvent } from '../contract.ts';
import { entryTime, eventId } from '../entry.ts';
import { BODY_MAX } from '../event-body.ts';
import { SALT_SIZE } from '../event-buffers.ts';
import { Batch } from './batch.ts';
import { FRAME_HEAD, type Frame, parseFrame, setWriteNumber } from './frames.ts';
import { decodeSegmentHeader, encodeSegmentHeader, type FileKind, segmentPath } from './segment-file.ts';
import { bodyHash, ENVELOPE_AT, LEAF_SIZE } from './segment-reader.ts';

export interface DamagedSegment {
  readonly first: number;
  /** The remaining bytes of each file. */
  readonly bytes: Readonly<Record<FileKind, Buffer>>;
  /** The leaf hashes that the tree has for its entries, in hexadecimal. */
  readonly leaves: readonly string[];
}

/** The remains of a lost entry. `envelope` is present if only the body is gone. */
export type Remains = { readonly leaf: string; readonly envelope?: string };

/**
 * Returns the number of lost entries. Every entry keeps its index: `placeholder` stands for a lost one, and gets the time
 * of a neighbour. The caller MUST hold the data folder's lock. Rejects with JournalError if both headers are damaged.
 */
export async function repairSegment(
  folder: string,
  segment: DamagedSegment,
  placeholder: (time: number | undefined, remains: Remains) => EncodedEvent,
): Promise<number> {
  const { first, bytes, leaves } = segment;
  const header = findHeader(folder, segment);
  const envelopes = findFrames(bytes.log, ENVELOPE_AT, LEAF_SIZE, new Set(leaves));
  const bodies = findFrames(bytes.bodies, SALT_SIZE, 0, new Set(envelopes.values().map(bodyHash)));
  let lost = 0;
  const batch = new Batch();
  let [neighbour] = envelopes.values();
  for (const leaf of leaves) {
    const frame = envelopes.get(leaf);
    neighbour = frame ?? neighbour;
    const [envelope, body] = frame ? [envelopeOf(frame), bodies.get(bodyHash(frame))?.payload] : [];
    // An erased body would need no approval, but would fail its tenant's check for good, and could prevent a start.
    if (envelope && body) void batch.add({ id: eventId(envelope), envelope, body });
    else {
      lost += 1;
      const time = neighbour && entryTime({ envelope: envelopeOf(neighbour) });
      void batch.add(placeholder(time, { leaf, ...(envelope && { envelope: envelope.toString() }) }));
    }
  }
  for (const cache of ['idx', 'accounts'] as const)
    await rm(segmentPath(folder, first, cache), { force: true });
  for (const kind of ['bodies', 'log'] as const) {
    const records = batch.chunk[kind];
    setWriteNumber(records, 0);
    const content = Buffer.concat([encodeSegmentHeader(kind, header), records]);
    await replaceFileDurably(segmentPath(folder, first, kind), content, 0o600);
  }
  return lost;
}

const envelopeOf = ({ payload }: Frame): Buffer => payload.subarray(ENVELOPE_AT);

function findHeader(folder: string, { first, bytes }: DamagedSegment) {
  const decode = (kind: FileKind) => decodeSegmentHeader(kind, bytes[kind], segmentPath(folder, first, kind));
  try {
    const header = decode('log');
    if (header.first === first) return header;
  } catch {
    // The other file has the same header.
  }
  return { ...decode('bodies'), first };
}

const OPENING_BRACE = 0x7b;

/**
 * Returns the frames whose SHA-256 from `hashedAt` on is wanted, by that hash. Their JSON begins at `jsonAt`. Lengths
 * may be damaged, so it tries every offset until the next frame matches.
 */
function findFrames(bytes: Buffer, jsonAt: number, hashedAt: number, wanted: ReadonlySet<string>) {
  const found = new Map<string, Frame>();
  for (let at = 0; at < bytes.length; at++) {
    if (bytes[at + FRAME_HEAD + jsonAt] !== OPENING_BRACE) continue;
    const frame = parseFrame(bytes, at, BODY_MAX);
    if (typeof frame === 'string') continue;
    const digest = hash('sha256', frame.payload.subarray(hashedAt), 'hex');
    if (!wanted.has(digest)) continue;
    found.set(digest, frame);
    at += FRAME_HEAD + frame.payload.length - 1;
  }
  return found;
}

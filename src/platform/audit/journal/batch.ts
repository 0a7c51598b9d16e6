/** A batch of events in the form in which the two files of a segment store them: docs/formats/journal.md, "Records". */
import { hash } from 'node:crypto';
import type { EncodedEvent } from '../contract.ts';
import { ENVELOPE_MAX } from '../event.ts';
import { BODY_MAX } from '../event-body.ts';
import { SALT_SIZE } from '../event-buffers.ts';
import { ERASED, FRAME_HEAD } from './frames.ts';
import { ENVELOPE_AT, LEAF_SIZE } from './segment-reader.ts';
import type { Chunk } from './segment-writer.ts';

const START = 64 * 1024;
/** A buffer that a burst of events made larger than this is not reused. */
const KEEP_MAX = 4 * 1024 * 1024;

/** An erased body is written as this, because its length is no longer known. */
export const ERASED_BODY = Buffer.alloc(SALT_SIZE + 1);

class GrowableBuffer {
  buffer = Buffer.alloc(START);
  size = 0;

  /** Returns the offset at which `more` bytes may be written. */
  reserve(more: number): number {
    const at = this.size;
    this.size += more;
    if (this.size > this.buffer.length) {
      const grown = Buffer.alloc(Math.max(this.buffer.length * 2, this.size));
      this.buffer.copy(grown, 0, 0, at);
      this.buffer = grown;
    }
    return at;
  }
  get filled(): Buffer {
    return this.buffer.subarray(0, this.size);
  }
  clear(): void {
    this.size = 0;
    if (this.buffer.length > KEEP_MAX) this.buffer = Buffer.alloc(START);
  }
}

/** Throws RangeError for an event that no journal can hold. */
export function checkEventSize({ envelope, body }: EncodedEvent): void {
  if (envelope.length === 0 || envelope.length > ENVELOPE_MAX)
    throw new RangeError('an envelope has 1 to 4096 bytes');
  if (body.length <= SALT_SIZE || body.length > BODY_MAX)
    throw new RangeError('a body has 17 to 262144 bytes');
}

/** Collects events for a single write. It can be reused after `clear`. */
export class Batch {
  readonly #log = new GrowableBuffer();
  readonly #bodies = new GrowableBuffer();
  readonly #leaves = new GrowableBuffer();
  #events: EncodedEvent[] = [];
  /** All events share one promise, so that its callbacks run in the order of the events. */
  #done = Promise.withResolvers<void>();

  get events(): readonly EncodedEvent[] {
    return this.#events;
  }

  /** Adds an event and returns the batch's promise. Throws RangeError if the event's size is outside the limits. */
  add(event: EncodedEvent): Promise<void> {
    const { envelope, body } = event;
    checkEventSize(event);
    this.#addEnvelope(envelope);
    const at = frame(this.#bodies, body.length, this.#events.length);
    this.#bodies.buffer.set(body, at);
    this.#events.push(event);
    return this.#done.promise;
  }

  /** Adds an entry that was read from a journal, where its body may have been erased. */
  addStored(entry: EncodedEvent): void {
    const [at, isErased] = [this.#bodies.size, entry.body.length === 0];
    void this.add(isErased ? { ...entry, body: ERASED_BODY } : entry);
    if (isErased) this.#bodies.buffer.writeUInt32BE(ERASED + ERASED_BODY.length, at);
  }

  get chunk(): Chunk {
    return {
      log: this.#log.filled,
      bodies: this.#bodies.filled,
      leaves: this.#leaves.filled,
      events: this.#events,
    };
  }

  resolve(): void {
    this.#done.resolve();
  }
  reject(error: Error): void {
    this.#done.reject(error);
  }
  clear(): void {
    for (const part of [this.#log, this.#bodies, this.#leaves]) part.clear();
    this.#events = [];
    this.#done = Promise.withResolvers<void>();
  }

  /**
   * The byte 0 between leaf hash and envelope is the prefix of a leaf (RFC 6962, section 2.1), so the leaf is hashed in
   * place.
   */
  #addEnvelope(envelope: Uint8Array): void {
    const size = ENVELOPE_AT + envelope.length;
    const at = frame(this.#log, size, this.#events.length);
    const { buffer } = this.#log;
    buffer[at + LEAF_SIZE] = 0;
    buffer.set(envelope, at + ENVELOPE_AT);
    const leaf = hash('sha256', buffer.subarray(at + LEAF_SIZE, at + size), 'latin1');
    buffer.write(leaf, at, 'latin1');
    const leafAt = this.#leaves.reserve(LEAF_SIZE);
    this.#leaves.buffer.write(leaf, leafAt, 'latin1');
  }
}

/** Writes a frame's head and returns where its payload begins. */
function frame(part: GrowableBuffer, size: number, place: number): number {
  const at = part.reserve(FRAME_HEAD + size);
  part.buffer.writeUInt32BE(size, at);
  part.buffer.writeUInt32BE(place, at + 4);
  return at + FRAME_HEAD;
}

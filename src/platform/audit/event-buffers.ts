/**
 * Allocates the buffers that hold encoded audit events until they are written. To keep this cheap, many
 * events share one slab of memory, and the random salts for the hashes of event bodies are generated in bulk.
 *
 * Copy an event's bytes before posting them to another thread. A slab cannot be transferred, because it also
 * contains other events, and a structured clone of one event would copy the whole slab.
 */

import { randomFillSync } from 'node:crypto';
import { markAsUntransferable } from 'node:worker_threads';
import { SALT_SIZE } from '@lockholm/audit-verifier/log/entry';

const SLAB_SIZE = 64 * 1024;
/** Larger texts get memory of their own. */
const SHARED_MAX = 8 * 1024;
/** How many salts are generated at once. */
const SALTS = 512;

let slab = Buffer.alloc(0);
let used = 0;
const salts = Buffer.alloc(SALT_SIZE * SALTS);
let nextSalt = salts.length;

/** Makes sure that the current slab has `size` unused bytes, from `used` on. */
function reserve(size: number): void {
  if (used + size <= slab.length) return;
  // Uninitialized memory is safe here: the slab is not shared with other buffers, and only its written parts
  // are read.
  slab = Buffer.allocUnsafeSlow(Math.max(SLAB_SIZE, size));
  markAsUntransferable(slab.buffer);
  used = 0;
}

/** Encodes a text, which MUST be ASCII. */
export function asciiBytes(text: string): Buffer {
  reserve(text.length);
  const start = used;
  used += slab.write(text, start, 'latin1');
  return slab.subarray(start, used);
}

/** Returns a new salt, followed by the text in UTF-8. */
export function saltedBytes(text: string): Buffer {
  if (nextSalt === salts.length) {
    randomFillSync(salts);
    nextSalt = 0;
  }
  const salt = salts.subarray(nextSalt, nextSalt + SALT_SIZE);
  nextSalt += SALT_SIZE;
  if (text.length > SHARED_MAX) return Buffer.concat([salt, Buffer.from(text)]);
  // A UTF-16 unit takes at most three bytes in UTF-8.
  reserve(SALT_SIZE + text.length * 3);
  const start = used;
  slab.set(salt, start);
  used += SALT_SIZE + slab.write(text, start + SALT_SIZE, 'utf8');
  return slab.subarray(start, used);
}

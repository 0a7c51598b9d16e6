/**
 * Generates the ids of requests and events, in batches, because every API call needs one of each. These ids
 * can repeat after a VM snapshot is reverted, so no key, nonce or resource id may depend on them alone: use
 * `randomUUID` of random.ts for those. Node's `randomUUID` is slower, because it builds each UUID from twenty
 * concatenated strings.
 *
 * An id begins with its time, so that its event can be found in the audit log without an index of ids.
 */
import { randomFillSync } from 'node:crypto';

const UUID_SIZE = 16;
const TIME_SIZE = 6;
const DIGITS = Buffer.from('0123456789abcdef');
/** Where the two digits of each byte are in the text. */
const PLACES = [0, 2, 4, 6, 9, 11, 14, 16, 19, 21, 24, 26, 28, 30, 32, 34];

const text = Buffer.alloc(36, '-');
const random = Buffer.alloc(256 * UUID_SIZE);
let next = random.length;

/** Returns a UUID of version 7 (RFC 9562, section 5.7). `time` is in milliseconds since the epoch. */
export function newUuid(time: number): string {
  if (next === random.length) {
    randomFillSync(random);
    next = 0;
  }
  random.writeUIntBE(time, next, TIME_SIZE);
  // These bits are the version and the variant.
  random[next + 6] = ((random[next + 6] ?? 0) & 0x0f) | 0x70;
  random[next + 8] = ((random[next + 8] ?? 0) & 0x3f) | 0x80;
  for (const place of PLACES) {
    const byte = random[next++] ?? 0;
    text[place] = DIGITS[byte >> 4] ?? 0;
    text[place + 1] = DIGITS[byte & 0x0f] ?? 0;
  }
  return text.toString('latin1');
}

const VERSION_7 = /^([0-9a-f]{8})-([0-9a-f]{4})-7[0-9a-f]{3}-[0-9a-f]{4}-[0-9a-f]{12}$/;

/** Returns the time in an id, in milliseconds since the epoch, or undefined if it is not of version 7. */
export function timeInUuid(id: string): number | undefined {
  const [, high, low] = VERSION_7.exec(id) ?? [];
  return high === undefined ? undefined : Number.parseInt(`${high}${low}`, 16);
}

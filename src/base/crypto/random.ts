/**
 * The source of all random values whose repetition would do harm.
 *
 * OpenSSL keeps its generator in process memory, so a process repeats its output after a VM snapshot is
 * reverted or cloned. A repeated AES-GCM nonce reveals plaintext. The kernel reseeds its own generator when
 * the hypervisor reports such an event, so each call here reads from the kernel. Callers MUST NOT generate
 * values in advance. docs/concepts/cryptographic-design.md lists the values that have another source.
 *
 * Windows has no such device. Only client commands run there, and they use OpenSSL's generator.
 */
import { randomFillSync } from 'node:crypto';
import { openSync, readSync } from 'node:fs';

export const RANDOM_DEVICE = '/dev/urandom';
/** A signal cannot interrupt a read of up to this many bytes (random(4)). */
const MAX_READ = 256;
const UUID_SIZE = 16;
/** The number of random bytes that `randomBelow` reads for each attempt. */
const INT_SIZE = 6;
const INT_VALUES = 2 ** (8 * INT_SIZE);

/** The device is opened when this module loads, because engines and HSMs then drop their access to files. */
const device = process.platform === 'win32' ? undefined : openSync(RANDOM_DEVICE, 'r');

/** Fills `target[start..end)` from the kernel, and returns `target`. Throws if a read fails or is short. */
export function fillRandom<T extends Uint8Array>(target: T, start = 0, end = target.length): T {
  if (device === undefined) return randomFillSync(target, start, end - start);
  for (let at = start; at < end; at += MAX_READ) {
    const size = Math.min(MAX_READ, end - at);
    const read = readSync(device, target, at, size, null);
    if (read !== size) throw new Error(`${RANDOM_DEVICE} returned ${read} of ${size} bytes`);
  }
  return target;
}

/** Returns `size` random bytes in a buffer that shares no memory with other buffers. */
export const randomBytes = (size: number): Buffer<ArrayBuffer> => fillRandom(Buffer.alloc(size));

/** Returns a uniformly distributed integer from 0 to `limit - 1`. `limit` is an integer from 1 to 2^48. */
export function randomBelow(limit: number): number {
  if (!Number.isInteger(limit) || limit < 1 || limit > INT_VALUES)
    throw new RangeError(`${limit} is not an integer from 1 to 2^48`);
  // Values above the last multiple of the limit are rejected, because they would favour small results.
  const accepted = INT_VALUES - (INT_VALUES % limit);
  for (;;) {
    const value = randomBytes(INT_SIZE).readUIntBE(0, INT_SIZE);
    if (value < accepted) return value % limit;
  }
}

/** Returns a UUID of version 4 (RFC 9562, section 5.4). */
export function randomUUID(): string {
  const bytes = randomBytes(UUID_SIZE);
  // These bits are the version and the variant.
  bytes[6] = (bytes.readUInt8(6) & 0x0f) | 0x40;
  bytes[8] = (bytes.readUInt8(8) & 0x3f) | 0x80;
  const hex = bytes.toString('hex');
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20)}`;
}

/**
 * Allocates the buffers for reading encrypted objects, within a memory budget.
 *
 * Large buffers are fast, but a client that stops reading keeps its buffers in use. When the downloads of
 * this process exceed the budget, callers that use more than their fair share read only one chunk at a time.
 */

import { release } from '@lockholm/base/release-buffer';
import { MemoryShares } from '@lockholm/base/scheduling/memory-shares';
import { currentParty } from '@lockholm/base/scheduling/party';
import { HEADER_SIZE, MANIFEST_MAX, SEALED_CHUNK_SIZE } from './layout.ts';

/** The number of encrypted chunks (64 KiB each) per read at full speed. */
const FULL_BATCH = 16;
/** The approximate number of bytes that one download holds at full speed, as ciphertext and plaintext. */
const DOWNLOAD_BYTES = 4 * 1024 * 1024;
const BUDGET_BYTES = 128 * 1024 * 1024;
const MAX_IDLE_BUFFERS = 16;

/**
 * Buffers are reused, because allocating one costs ten times as much as reading into it. They are not
 * cleared, which is safe because bytes in them are used only after their authentication tag is verified.
 */
const idle: Buffer[] = [];
const downloads = new MemoryShares(BUDGET_BYTES);

/** Counts a download of `length` bytes against the budget, until the result is disposed of. */
export function countDownload(length: number): DisposableStack {
  const counted = new DisposableStack();
  counted.defer(downloads.hold(currentParty(), Math.min(length, DOWNLOAD_BYTES)));
  return counted;
}

/** Returns the number of chunks that a new reader may read at once. */
export const batchSize = (): number => (downloads.isOverShare(currentParty()) ? 1 : FULL_BATCH);

/**
 * Returns the buffer size for a whole file. The extra byte makes it possible to detect that the manifest,
 * which ends the file with the object's size and digests, is too long.
 */
const bufferSize = (chunks: number): number => HEADER_SIZE + chunks * SEALED_CHUNK_SIZE + MANIFEST_MAX + 1;

/** Returns a buffer that holds a whole file of this many chunks. */
export const takeBuffer = (chunks: number): Buffer =>
  (chunks === FULL_BATCH ? idle.pop() : undefined) ?? Buffer.allocUnsafeSlow(bufferSize(chunks));

/** Keeps a buffer for reuse, or frees it. The caller MUST NOT use it afterwards. */
export function returnBuffer(buffer: Buffer): void {
  if (buffer.length === bufferSize(FULL_BATCH) && idle.length < MAX_IDLE_BUFFERS) idle.push(buffer);
  else release(buffer);
}

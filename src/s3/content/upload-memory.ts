/**
 * Counts the buffers of uploads against a memory budget.
 *
 * Large buffers are fast, but a client that pauses in the middle of its body keeps them in use. When the
 * uploads of this process exceed the budget, the further uploads of a caller that uses more than its fair
 * share are *unbuffered*: each piece is encrypted and written before the next is read. They are slower, but
 * they are not refused, so a stranger with a presigned URL cannot stop the other uploads of that account.
 *
 * Unbuffered uploads also take turns. Otherwise, if hundreds received data at the same moment, each would
 * hold ciphertext that waits for the disk, and their encryption would occupy the event loop.
 */
import { MIB } from '@lockholm/base/lru-cache';
import { FairQueue } from '@lockholm/base/scheduling/fair-queue';
import { MemoryShares } from '@lockholm/base/scheduling/memory-shares';
import { currentParty } from '@lockholm/base/scheduling/party';
import { CHUNK_SIZE } from '../envelope/layout.ts';
import { PACKED_MAX } from '../envelope/pack-location.ts';

/** The most that an upload holds at full speed: the slots of its worker thread, and two batches. */
const BUFFERED_BYTES = 4 * MIB;
const BUDGET_BYTES = 64 * MIB;
/** The number of unbuffered uploads that encrypt and write at once. One account may have half of them. */
const TURNS = 32;

const uploads = new MemoryShares(BUDGET_BYTES);
const turns = new FairQueue(TURNS, { slots: TURNS / 2 });

/** An upload's part of the budget. Dispose of it when the upload has ended. */
interface UploadMemory extends Disposable {
  readonly isUnbuffered: boolean;
}

/** Counts an upload of about `length` bytes against the current caller's share. */
export function countUpload(length: number): UploadMemory {
  const party = currentParty();
  // A body that may fit in a pack is collected in any case, so it need not wait for a turn.
  const isUnbuffered = length > PACKED_MAX && uploads.isOverShare(party);
  // A small body is held as plaintext and as ciphertext. An unbuffered one keeps at most one chunk.
  const bytes = Math.min(2 * length, isUnbuffered ? CHUNK_SIZE : BUFFERED_BYTES);
  return { isUnbuffered, [Symbol.dispose]: uploads.hold(party, bytes) };
}

/**
 * Yields each piece of an unbuffered upload in its turn. A turn begins when the piece has arrived, and ends
 * when the reader asks for the next one, so a client that pauses has no turn.
 */
export async function* inTurns(pieces: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  for await (const piece of pieces) {
    const leave = await turns.enter(currentParty());
    try {
      yield piece;
    } finally {
      leave();
    }
  }
}

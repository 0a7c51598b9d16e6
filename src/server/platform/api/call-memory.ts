/**
 * Bounds the memory of calls in progress, which may be waiting for their turn, and of large answers that
 * their clients have not read yet. The limit of connections does not bound the former, because a call
 * outlives its connection.
 */
import { ServiceError } from '../../../base/errors.ts';
import { MIB } from '../../../base/lru-cache.ts';
import { MemoryShares } from '../../../base/scheduling/memory-shares.ts';
import { currentParty } from '../../../base/scheduling/party.ts';
import type { AnsweredRequest, Reply } from './protocol.ts';

/** Each of the two budgets is for all parties together. */
const BUDGET_BYTES = 128 * MIB;
/** The estimated memory of a call without its body. */
export const CALL_BYTES = 8 * 1024;
/**
 * Smaller answers are not counted, so a party with unread ones can still call Encrypt. A connection holds
 * only one.
 */
const LARGE_BYTES = 64 * 1024;

const throttled = (what: string) =>
  new ServiceError('ThrottlingException', `Your account has too many ${what}. Try again.`);
const UNREAD = 'large responses that it has not read';

/** Counts the memory of the current party, and throws ThrottlingException if it is over its share. */
export class CallMemory {
  readonly #calls = new MemoryShares(BUDGET_BYTES);
  readonly #answers = new MemoryShares(BUDGET_BYTES);

  /** Returns a function that MUST be called when the call has ended. */
  holdCall(bodyBytes: number): () => void {
    const party = currentParty();
    if (this.#calls.isOverShare(party)) throw throttled('requests in progress');
    // A large change can have a large answer, which cannot be refused once the change is made.
    if (bodyBytes >= LARGE_BYTES && this.#answers.isOverShare(party)) throw throttled(UNREAD);
    return this.#calls.hold(party, CALL_BYTES + bodyBytes);
  }

  /**
   * Returns the reply with its text built and, if it is large, with `release`. It throws only if it
   * `mayRefuse`.
   */
  holdReply(reply: Reply, request: AnsweredRequest, mayRefuse: boolean): Reply {
    const body = typeof reply.body === 'string' ? reply.body : reply.body(request);
    const bytes = body.length + (reply.stream?.heldBytes ?? 0);
    if (bytes < LARGE_BYTES) return body === reply.body ? reply : { ...reply, body };
    const party = currentParty();
    if (mayRefuse && this.#answers.isOverShare(party)) throw throttled(UNREAD);
    return { ...reply, body, release: this.#answers.hold(party, bytes) };
  }
}

/**
 * Limits the memory that each tenant uses for calls in progress, and for large responses that its clients
 * have not read yet. The connection limit is not enough, because a call can outlive its connection.
 */
import { ServiceError } from '@lockholm/base/errors';
import { MIB } from '@lockholm/base/lru-cache';
import { MemoryShares } from '@lockholm/base/scheduling/memory-shares';
import { currentParty } from '@lockholm/base/scheduling/party';
import type { AnsweredRequest, Reply } from './protocol.ts';

/** The size of each of the two budgets, one for calls and one for responses. All tenants share them. */
const BUDGET_BYTES = 128 * MIB;
/** The estimated memory of a call without its body. */
export const CALL_BYTES = 8 * 1024;
/**
 * Smaller responses are not counted, so that a tenant with unread responses can still call Encrypt. The
 * connection limit bounds their memory, because each connection holds only one response.
 */
const LARGE_BYTES = 64 * 1024;

const throttled = (what: string) =>
  new ServiceError('ThrottlingException', `Your account has too many ${what}. Try again.`);
const UNREAD = 'large responses that it has not read';

/** Accounts for the memory of the current tenant, and throws ThrottlingException if it is over its share. */
export class CallMemory {
  readonly #calls = new MemoryShares(BUDGET_BYTES);
  readonly #answers = new MemoryShares(BUDGET_BYTES);

  /** Reserves memory for a call, and returns a function that MUST be called when the call has ended. */
  holdCall(bodyBytes: number): () => void {
    const party = currentParty();
    if (this.#calls.isOverShare(party)) throw throttled('requests in progress');
    // Refuse a large request early if the tenant has too many unread responses. A large request that changes
    // state can have a large response, and it is too late to refuse that response after the commit.
    if (bodyBytes >= LARGE_BYTES && this.#answers.isOverShare(party)) throw throttled(UNREAD);
    return this.#calls.hold(party, CALL_BYTES + bodyBytes);
  }

  /**
   * Builds the reply's text. If the reply is large, reserves memory for it and adds `release`. Throws
   * ThrottlingException only if `mayRefuse` is set.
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

/**
 * Records requests from SSO users who have been removed (offboarded).
 *
 * A request that fails authentication normally has no audit event, because any client can send it under any
 * name. A removed user's identity token or signature is different: it is refused, but it still proves who
 * sent it. The error therefore carries the sender, and the request pipeline writes an event for it. The
 * request itself is never decoded or run.
 */
import type { Caller } from '@lockholm/base/aws/call';
import { ServiceError } from '@lockholm/base/errors';
import type { Region } from '@lockholm/base/ids';
import { LruCache, MIB, smallValue } from '@lockholm/base/lru-cache';
import { TokenBucket } from '@lockholm/base/scheduling/token-bucket';
import { personId } from './people.ts';
import { unrecognized } from './signature-errors.ts';

interface Sender {
  readonly caller: Caller;
  readonly region: Region;
}

/**
 * The error for a removed user's request. Clients see the code and message of `refusal`. The token or
 * signature of `sender` MUST have been verified.
 */
export class RemovedPersonRefusal extends ServiceError {
  readonly sender: Sender;

  constructor(refusal: ServiceError, { caller, region }: Sender) {
    super(refusal.code, refusal.wireMessage);
    this.sender = { caller, region };
  }
}

/**
 * Returns the error for invalid credentials. It is a RemovedPersonRefusal only if a removed user signed the
 * request.
 * @param loading Resolves with the signing key if a removal has ended the credentials, and otherwise with
 *   undefined.
 * @param verify Returns the sender, or throws if that key did not sign the request.
 */
export async function refusalOf<Key>(
  loading: Promise<Key | undefined>,
  verify: (key: Key) => Sender,
): Promise<ServiceError> {
  try {
    const key = await loading;
    if (key !== undefined) return new RemovedPersonRefusal(unrecognized(), verify(key));
  } catch {
    // Ignore the failure, because any other error would reveal that the credentials once were valid.
  }
  return unrecognized();
}

const EVENTS = { burst: 20, perSecond: 1 / 60 } as const;

/**
 * Rate-limits the audit events of each removed user in each account, so that such a user cannot use up the
 * account's rate limit for the audit log.
 */
export class RemovedAttempts {
  readonly #buckets = new LruCache<TokenBucket>({ bytes: MIB, sizeOf: smallValue });

  /** Counts an attempt, and returns whether it gets an event. `now` is in milliseconds. */
  admit({ account, person }: Caller, now: number): boolean {
    const key = `${account} ${person && personId(person)}`;
    return this.#buckets.getOrCreate(key, () => new TokenBucket(EVENTS)).take(now);
  }
}

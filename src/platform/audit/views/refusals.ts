/**
 * Finds the events of refused requests by request id, so that an account's administrators can look up the reason (STS
 * API reference, "DecodeAuthorizationMessage"). Only recent refusals since startup are indexed, because a full index
 * would be too expensive. The operator's `lockholm policy explain` searches the whole journal.
 */
import type { Refusal } from '../../../core/call.ts';
import { accountInArn } from '../../../core/ids.ts';
import { LruCache, MIB, smallValue } from '../../../core/lru-cache.ts';
import { type EventFacts, isOwnerCopy, type Journal, type JournalEntry } from '../contract.ts';

/** The limit is per account, so that one account cannot evict the refusals of others. */
const MAX_REFUSALS = 100;
const ACCOUNT_BYTES = 24 * 1024;

/** A bounded in-memory index that follows the journal from the moment it is constructed. */
export class Refusals {
  readonly #journal: Pick<Journal, 'read' | 'subscribe'>;
  /** Indexes of entries by request id, by account. */
  readonly #accounts = new LruCache<LruCache<number>>({ bytes: 48 * MIB, sizeOf: () => ACCOUNT_BYTES });

  constructor(journal: Pick<Journal, 'read' | 'subscribe'>) {
    this.#journal = journal;
    journal.subscribe((entry) => this.#apply(entry));
  }

  /** Returns the entry of a refused request of this account, or undefined if it is not indexed. */
  async find(account: string, requestId: string): Promise<JournalEntry | undefined> {
    const index = this.#accounts.get(account)?.get(requestId);
    if (index === undefined) return undefined;
    for await (const entry of this.#journal.read(index)) return entry;
    return undefined;
  }

  #apply(entry: JournalEntry & { readonly facts?: EventFacts }): void {
    const { facts } = entry;
    if (facts?.decision === undefined || !('missing' in facts.decision) || isOwnerCopy(facts)) return;
    if (!mayKnow(facts.account, facts.decision)) return;
    let refusals = this.#accounts.get(facts.account);
    if (refusals === undefined) {
      refusals = new LruCache<number>({ entries: MAX_REFUSALS, bytes: ACCOUNT_BYTES, sizeOf: smallValue });
      this.#accounts.set(facts.account, refusals);
    }
    refusals.set(facts.requestId, entry.index);
  }
}

/**
 * Whether the reason for a refusal reveals nothing about another account. Callers must not learn whether another
 * account's key or role exists. A missing permission in the caller's own policies is safe to disclose, because those
 * are checked only after the resource policy has allowed the request.
 */
function mayKnow(account: string, { resource, missing }: Refusal): boolean {
  const owner = accountInArn(resource);
  return owner === '' || owner === account || OWN_KINDS.has(missing[0] ?? '');
}
const OWN_KINDS: ReadonlySet<string> = new Set(['identity', 'boundary', 'session']);

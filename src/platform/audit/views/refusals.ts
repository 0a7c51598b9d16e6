/**
 * Finds the events of refused requests by request id, so that an account's administrators can look up the reason (STS
 * API reference, "DecodeAuthorizationMessage"). Only recent refusals since startup are indexed, because a full index
 * would be too expensive. The operator's `lockholm policy explain` searches the whole journal.
 */
import type { Refusal } from '../../../core/call.ts';
import { FairQueue } from '../../../core/fair-queue.ts';
import { accountInArn } from '../../../core/ids.ts';
import { LruCache, MIB, smallValue } from '../../../core/lru-cache.ts';
import { type AccountLog, type EventFacts, isOwnerCopy, type JournalEntry } from '../contract.ts';
import { envelopeIncludes, parseEvent } from '../entry.ts';
import type { FileJournal } from '../journal/journal.ts';

/** The limit is per account, so that one account cannot evict the refusals of others. */
const MAX_REFUSALS = 100;
const ACCOUNT_BYTES = 24 * 1024;

/** A bounded in-memory index that follows the journal from the moment it is constructed. */
export class Refusals {
  readonly #journal: Pick<FileJournal, 'read' | 'subscribe'>;
  /** Indexes of entries by request id, by account. */
  readonly #accounts = new LruCache<LruCache<number>>({ bytes: 48 * MIB, sizeOf: () => ACCOUNT_BYTES });

  constructor(journal: Pick<FileJournal, 'read' | 'subscribe'>) {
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

/** The limits of one search. A block has at most 1 MiB. */
const SEARCH_ENTRIES = 10_000;
const SEARCH_BLOCKS = 200;

/** Searches an account's recent entries instead, because any node may have refused the request. */
export function searchRefusals(log: AccountLog): Pick<Refusals, 'find'> {
  const queue = new FairQueue(1);
  const search = async (account: string, requestId: string) => {
    const range = { account, from: 0, to: log.size, since: -Infinity, until: Infinity, newestFirst: true };
    let [entries, blocks] = [0, 0];
    for await (const { entry } of log.readAccount(range)) {
      if (entry === undefined ? ++blocks > SEARCH_BLOCKS : ++entries > SEARCH_ENTRIES) break;
      if (entry === undefined || !envelopeIncludes(entry, requestId)) continue;
      const { envelope, body: { decision } = {} } = parseEvent(entry);
      if (envelope.requestId !== requestId || isOwnerCopy(envelope)) continue;
      if (decision !== undefined && 'missing' in decision && mayKnow(account, decision)) return entry;
    }
    return undefined;
  };
  return {
    async find(account, requestId) {
      await log.catchUp();
      return queue.run(account, () => search(account, requestId));
    },
  };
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

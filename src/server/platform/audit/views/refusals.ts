/**
 * Finds refused requests by request id or event id, so that an account's administrators can look up the
 * reason (STS API reference, "DecodeAuthorizationMessage"). Only the account's recent entries are searched,
 * because a full search would be too expensive. The operator's `lockholm policy explain` searches the whole
 * audit log.
 */
import type { Refusal } from '../../../../base/aws/call.ts';
import { accountInArn } from '../../../../base/ids.ts';
import { FairQueue } from '../../../../base/scheduling/fair-queue.ts';
import { envelopeIncludes, parseEvent } from '../../../../verify/log/entry.ts';
import { type AccountLog, isOwnerCopy, type JournalEntry } from '../contract.ts';

/** The limits of one search. Entries are stored in blocks of at most 1 MiB. */
const SEARCH_ENTRIES = 10_000;
const SEARCH_BLOCKS = 200;

export function searchRefusals(log: AccountLog): {
  find(account: string, id: string): Promise<JournalEntry | undefined>;
} {
  const queue = new FairQueue(1);
  const search = async (account: string, id: string) => {
    const range = { account, from: 0, to: log.size, since: -Infinity, until: Infinity, newestFirst: true };
    let entries = 0;
    let blocks = 0;
    for await (const { entry } of log.readAccount(range)) {
      if (entry === undefined ? ++blocks > SEARCH_BLOCKS : ++entries > SEARCH_ENTRIES) break;
      if (entry === undefined || !envelopeIncludes(entry, id)) continue;
      const { envelope, body: { decision } = {} } = parseEvent(entry);
      if ((envelope.requestId !== id && envelope.id !== id) || isOwnerCopy(envelope)) continue;
      if (decision !== undefined && 'missing' in decision && mayKnow(account, decision)) return entry;
    }
    return undefined;
  };
  return {
    async find(account, id) {
      await log.catchUp();
      return queue.run(account, () => search(account, id));
    },
  };
}

/**
 * Whether the reason for a refusal reveals nothing about another account. Callers must not learn whether
 * another account's key or role exists. A missing permission in the caller's own policies is safe to
 * disclose, because those are checked only after the resource policy has allowed the request.
 */
function mayKnow(account: string, { resource, missing }: Refusal): boolean {
  const owner = accountInArn(resource);
  return owner === '' || owner === account || OWN_KINDS.has(missing[0] ?? '');
}
/** The kinds of policy that belong to the caller. */
const OWN_KINDS: ReadonlySet<string> = new Set(['identity', 'boundary', 'session']);

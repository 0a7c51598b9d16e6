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
  return {
    async find(account, id) {
      await log.catchUp();
      return queue.run(account, () => searchRecentEntries(log, account, id));
    },
  };
}

/** Searches an account's entries, newest first, until it finds the refusal or reaches a limit. */
async function searchRecentEntries(
  log: AccountLog,
  account: string,
  id: string,
): Promise<JournalEntry | undefined> {
  const range = { account, from: 0, to: log.size, since: -Infinity, until: Infinity, newestFirst: true };
  let entries = 0;
  let blocks = 0;
  for await (const { entry } of log.readAccount(range)) {
    // A step without an entry reports progress, such as the end of a block.
    if (entry === undefined) blocks += 1;
    else entries += 1;
    if (blocks > SEARCH_BLOCKS || entries > SEARCH_ENTRIES) break;
    if (entry !== undefined && isVisibleRefusal(entry, account, id)) return entry;
  }
  return undefined;
}

/** Whether an entry has this request id or event id, and is a refusal whose reason the account may see. */
function isVisibleRefusal(entry: JournalEntry, account: string, id: string): boolean {
  if (!envelopeIncludes(entry, id)) return false;
  const { envelope, body: { decision } = {} } = parseEvent(entry);
  const hasId = envelope.requestId === id || envelope.id === id;
  if (!hasId || isOwnerCopy(envelope)) return false;
  return decision !== undefined && 'missing' in decision && mayKnow(account, decision);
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

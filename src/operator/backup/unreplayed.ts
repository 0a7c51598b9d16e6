/**
 * Finds the changes that may have taken access away and that a restore does not replay, so that the operator can have
 * them repeated (docs/backup.md, "What you must repeat").
 */
import { isOwnerCopy, type JournalEntry } from '../../platform/audit/contract.ts';
import { type Envelope, parseBody, parseEnvelope } from '../../platform/audit/entry.ts';
import { OPERATOR_EVENTS } from '../service.ts';
import { isAccessKeyChange } from './replay-state.ts';

/**
 * Event names by event source. Additions count too, because a policy can deny, and its conditions can test tags and
 * aliases. The tagging API is absent, because each service journals the changes that are made through it.
 */
const accessChanges: ReadonlyMap<string, RegExp> = new Map([
  // Every change counts, except the creation of something that the restored store does not have.
  ['iam.amazonaws.com', /^(?!Create)|^CreatePolicyVersion$/],
  ['kms.amazonaws.com', /^(?:Tag|Untag)Resource$|Alias$|^(?:Disconnect|Update|Delete)CustomKeyStore$/],
  [
    's3.amazonaws.com',
    /(?:OwnershipControls|Cors|Tagging|Encryption|(?:Tag|Untag)Resource)$|^DeleteBucket$|^PutBucketLifecycle/,
  ],
  ['cloudhsm.amazonaws.com', /^(?:Tag|Untag)Resource$|^Delete/],
  [OPERATOR_EVENTS, /^EnforcePolicies$/],
]);

export interface UnreplayedChange {
  readonly Account: string;
  readonly Event: string;
  /** An ARN, or `*` if the event has none. All objects of a bucket are one resource, which keeps the list short. */
  readonly Resource: string;
  readonly Calls: number;
}

/** Counts the successful changes by account, event and resource, in the order of their first occurrence. */
export async function findUnreplayed(
  entries: AsyncIterable<JournalEntry>,
): Promise<readonly UnreplayedChange[]> {
  const changes = new Map<string, UnreplayedChange>();
  for await (const entry of entries) {
    const envelope = parseEnvelope(entry);
    if (!isUnreplayed(envelope)) continue;
    const [arn = '*'] = parseBody(entry)?.resources ?? envelope.resources;
    const Resource = arn.replace(/^(arn:aws:s3:::[^/]+\/).*/s, '$1*');
    const change = { Account: envelope.account, Event: envelope.name, Resource };
    const id = JSON.stringify(change);
    changes.set(id, { ...change, Calls: (changes.get(id)?.Calls ?? 0) + 1 });
  }
  return [...changes.values()];
}

function isUnreplayed(envelope: Envelope): boolean {
  const { source, name, readOnly, errorCode } = envelope;
  if (readOnly || errorCode !== undefined || isOwnerCopy(envelope) || isAccessKeyChange(envelope))
    return false;
  return accessChanges.get(source)?.test(name) ?? false;
}

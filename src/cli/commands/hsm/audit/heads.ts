/**
 * Compares an HSM's saved audit log with the *heads* that the server has recorded in the tenant's own audit
 * log. A head is the sequence number and hash of the HSM's newest entry at some time. A mismatch shows that
 * the HSM's log was rewritten.
 */
import { lineHash } from '@lockholm/keys/hsm/client/oversight';
import type { ProfileOptions } from '../../../client/api-profile.ts';
import { Failure } from '../../../terminal/failure.ts';
import { TenantLog } from '../../audit/tenant-log.ts';

export interface SavedHead {
  readonly sequence: number;
  readonly hash: string;
}

/** Returns the heads of the HSM with this identity (the fingerprint of its public key), oldest first. */
export async function readHeads(options: ProfileOptions, identity: string): Promise<readonly SavedHead[]> {
  const log = await TenantLog.open({ ...options, event: 'RecordAuditHead' });
  const heads: SavedHead[] = [];
  for await (const { Record } of log.remaining(new AbortController().signal)) {
    const {
      eventType,
      additionalEventData,
      serviceEventDetails: head = additionalEventData,
    } = JSON.parse(Record);
    if (eventType === 'AwsServiceEvent' && head?.identity === identity) heads.push(head);
  }
  return heads;
}

/**
 * Checks `lines`, which begin with entry `first`, against the heads. Returns the sequence numbers of the last
 * confirmed entry and of the last head. Throws a Failure for a mismatch, or if no head confirms any entry.
 */
export function compareHeads(lines: readonly string[], first: number, heads: readonly SavedHead[]) {
  let confirmed = 0;
  let latest = 0;
  for (const { sequence, hash } of heads) {
    if (sequence < latest)
      throw new Failure(
        `Your account's log shows that the HSM's log went back from entry ${latest} to ${sequence}.`,
      );
    latest = sequence;
    const line = lines[sequence - first];
    if (line === undefined) continue;
    if (lineHash(line) !== hash)
      throw new Failure(
        `Entry ${sequence} differs from the head in your account's log: the HSM's log was rewritten.`,
      );
    confirmed = sequence;
  }
  if (confirmed > 0) return { confirmed, latest };
  throw new Failure(
    'Your account’s log has no head of this HSM among these entries. Check the profile, and --first.',
  );
}

/**
 * Derives from the journal when each access key and each role was last used (IAM API reference,
 * "GetAccessKeyLastUsed" and "RoleLastUsed").
 */
import { parseBody } from '../../../../verify/log/entry.ts';
import type { Reducer } from '../follower/fold.ts';

export type AccessKeyUse = {
  /** Milliseconds since the epoch. */
  readonly time: number;
  readonly region: string;
  /** Such as `kms`. */
  readonly service: string;
};

/**
 * The reducer of last uses. Each topic is the id of a long-term access key or the unique id of a role, and
 * has a single value, under the empty name. A refused request counts too, because its signature was valid.
 * Role sessions count as uses of the role. The empty topic has the last gap in the journal, in which any key
 * may have been used.
 */
export const accessKeyUses: Reducer<AccessKeyUse> = {
  name: 'access-key',
  apply(entry, facts, put) {
    const { accessKeyId, principalId } = facts.caller ?? facts;
    const { name, time, region, source } = facts;
    const id =
      accessKeyId?.startsWith('AKIA') || accessKeyId?.startsWith('XKSA') ? accessKeyId : roleOf(principalId);
    if (id !== undefined) put(id, '', { time, region, service: source.replace('.amazonaws.com', '') });
    if (name !== 'DeleteAccessKey' || source !== 'iam.amazonaws.com' || facts.errorCode !== undefined) return;
    const deleted = parseBody(entry)?.requestParameters?.accessKeyId;
    if (typeof deleted === 'string') put(deleted, '', null);
  },
  gap: (time, put) => put('', '', { time, region: 'N/A', service: 'N/A' }),
  merge: (earlier, later) => (earlier.time > later.time ? earlier : later),
};

/** Extracts the role's unique id from the principal id of a role session. */
const roleOf = (principalId = ''): string | undefined =>
  principalId.startsWith('AROA') ? principalId.split(':', 1)[0] : undefined;

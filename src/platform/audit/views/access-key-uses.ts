/**
 * Derives from the audit log when each access key and each role was last used (IAM API reference,
 * "GetAccessKeyLastUsed" and "RoleLastUsed").
 */
import { parseBody } from '@lockholm/audit-verifier/log/entry';
import type { Reducer } from '../follower/fold.ts';

export type AccessKeyUse = {
  /** Milliseconds since the epoch. */
  readonly time: number;
  readonly region: string;
  /** The service that was called, such as `kms`. */
  readonly service: string;
};

/**
 * Computes the last uses from the log's entries. Values are stored with `put(topic, name, value)`. The topic
 * is the id of a long-term access key or the unique id of a role, and the name is always empty. A refused
 * request counts too, because its signature was valid. Role sessions count as uses of the role. The empty
 * topic has the time of the last gap (lost entries) in the log, during which any key may have been used.
 */
export const accessKeyUses: Reducer<AccessKeyUse> = {
  name: 'access-key',
  apply(entry, facts, put) {
    const { accessKeyId, principalId } = facts.caller ?? facts;
    const { name, time, region, source } = facts;
    // The ids of IAM's long-term keys begin with AKIA, and those of XKS proxy credentials with XKSA.
    const id =
      accessKeyId?.startsWith('AKIA') || accessKeyId?.startsWith('XKSA') ? accessKeyId : roleOf(principalId);
    if (id !== undefined) put(id, '', { time, region, service: source.replace('.amazonaws.com', '') });
    // Remove the value when its access key is deleted.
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

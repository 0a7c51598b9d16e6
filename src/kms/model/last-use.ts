import type { Kms } from '../dependencies.ts';
import { arnOf, type KeyRecord } from './key.ts';

/**
 * Returns the key's last use according to the audit log, and the time since which uses are tracked.
 *
 * A use has the time at which its request arrived. The request that creates an AWS managed key therefore uses
 * it before its creation, and that use is moved to the time of the creation. For a multi-Region key, an
 * earlier use is ignored, because it belongs to an earlier replica that had the same ARN.
 */
export async function findLastUse(key: KeyRecord, { lastUsage }: Pick<Kms, 'lastUsage'>) {
  const { last, trackingStart } = await lastUsage(arnOf(key));
  const isOwn = last !== undefined && (last.time >= key.created || !key.multiRegion);
  return { last: isOwn ? { ...last, time: Math.max(last.time, key.created) } : undefined, trackingStart };
}

/**
 * Records where the content of a volume or snapshot came from, and who read it, for the custody report. A
 * "pool" is a group of disk images that share blocks and one data key.
 */
import type { ServiceCall } from '@lockholm/platform/service/operation';
import type { ImageRecord, Provenance } from './rows.ts';

/**
 * The placeholder for sources that were dropped from a long history. It counts as unencrypted and readable by
 * anyone.
 */
export const UNKNOWN_POOL = 'unknown';
const MAX_EARLIER = 64;

/** Returns the history (`ImageRecord.earlier`) of a new image that is made from the given image. */
export function descentFrom({ earlier, pool, account, dataKey }: ImageRecord): readonly Provenance[] {
  const own: Provenance = {
    pool,
    account,
    ...(dataKey && { dataKey: { keyArn: dataKey.keyArn, materialId: dataKey.materialId } }),
  };
  const all = [
    ...new Map(
      [...earlier, own].map((each) => [`${each.pool} ${each.account} ${each.dataKey?.materialId}`, each]),
    ).values(),
  ];
  return all.length > MAX_EARLIER ? [{ pool: UNKNOWN_POOL, account }, ...all.slice(1 - MAX_EARLIER)] : all;
}

type Content = Pick<ImageRecord, 'pool' | 'dataKey'>;

/**
 * Records in the call's audit event that the caller reads this content. If the call copies the content to
 * another pool, `copy` is that destination. Call it before the commit.
 */
export function recordRead({ record }: ServiceCall, { pool, dataKey }: Content, copy?: Content): void {
  record.additionalEventData = {
    ...record.additionalEventData,
    sourcePool: pool,
    ...(dataKey && { sourceKey: dataKey.keyArn }),
    ...(copy && copy.pool !== pool && { targetPool: copy.pool, targetKey: copy.dataKey?.keyArn ?? '' }),
  };
}

/** Records where content came from and who read it, for the custody report. */
import type { ServiceCall } from '../../platform/service/operation.ts';
import type { ImageRecord, Provenance } from './tables.ts';

/**
 * Stands for the sources that a long history had to drop. It counts as unencrypted, and as read by anybody.
 */
export const UNKNOWN_POOL = 'unknown';
const MAX_EARLIER = 64;

/** Returns `earlier` for an image that is made from this one. */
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
 * Notes in the call's event that the caller obtains content, and the `copy` that it makes. Call it before the
 * commit.
 */
export function recordRead({ record }: ServiceCall, { pool, dataKey }: Content, copy?: Content): void {
  record.additionalEventData = {
    ...record.additionalEventData,
    sourcePool: pool,
    ...(dataKey && { sourceKey: dataKey.keyArn }),
    ...(copy && copy.pool !== pool && { targetPool: copy.pool, targetKey: copy.dataKey?.keyArn ?? '' }),
  };
}

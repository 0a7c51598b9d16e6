/** Volumes and snapshots count towards an account's storage limit with their full sizes. */
import { ServiceError } from '../../core/errors.ts';
import type { AccountRegion } from '../../core/ids.ts';
import type { Platform } from '../../platform/service/platform.ts';
import { elsewhere, s3Service } from '../s3/index.ts';
import { listDisks } from './disks.ts';
import { GIB } from './tables.ts';

export async function joinStorageLimits({ use, rows }: Platform): Promise<void> {
  (await use(s3Service)).s3.limits.measureElsewhere = async (account) =>
    (await listDisks(rows, `${account}/`)).reduce((sum, { size }) => sum + size, 0);
}

/** Reserves `size` GiB, or rejects with ResourceLimitExceeded. Dispose of the result after the commit. */
export async function reserveStorage(
  { use }: Platform,
  { account }: AccountRegion,
  size: number,
): Promise<Disposable | undefined> {
  if (size === 0) return undefined;
  const { limits } = (await use(s3Service)).s3;
  try {
    const reservation = await limits.reserve({ value: { account } }, size * GIB);
    await reservation.grow(size * GIB);
    return {
      [Symbol.dispose]() {
        // If the commit failed, the measurement before the next refusal corrects this.
        limits.changed(elsewhere(account), size * GIB);
        reservation[Symbol.dispose]();
      },
    };
  } catch (error) {
    if ((error as ServiceError).code !== 'QuotaExceeded') throw error;
    throw new ServiceError(
      'ResourceLimitExceeded',
      `Another ${size} GiB would exceed the account's storage limit. Delete volumes, snapshots or objects, or ask the operator to raise it.`,
    );
  }
}

import { count, flag, isoTime, structure, text } from '@lockholm/base/aws/operator-shapes';
import { ServiceError } from '@lockholm/base/errors';
import { getLastRestore, type RestoreRecord } from '@lockholm/platform/auth/suspension/restore-record';
import { RowError } from '@lockholm/platform/database/rows-contract';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { restoredStateOf } from '../restore/restored-time.ts';
import type { BackupParts } from '../status.ts';

type Parts = Pick<BackupParts, 'rows' | 'suspension' | 'succession'>;

const restoreShape = structure(
  {
    RestoredTo: text,
    MayBeOlder: flag,
    /** The time of the first start after the restore. */
    Started: text,
    /** Whether the original server is known or likely to have had a later state. */
    IsRollback: flag,
    /** Whether `lockholm recover` has made the restore, to end recovery mode. */
    IsRecovery: flag,
    /** Whether the server was promoted as up to date, or the restore is known to have lost nothing. */
    UpToDate: flag,
    MayLackFacts: flag,
  },
  ['MayBeOlder'],
);

const promotionShape = structure(
  {
    /** Whether the server would continue the old server's repository. */
    IsContinued: flag,
    /** How much longer that repository must stay unchanged. */
    WaitSeconds: count,
    /** Why the promotion would be refused. */
    Obstacle: text,
  },
  ['Obstacle'],
);

/** Describes the last restore, and its promotion unless that is complete. */
export const describeRecovery = (parts: Parts) =>
  operatorOperation({
    name: 'DescribeRecovery',
    input: structure({}),
    output: structure({ Restore: restoreShape, Promotion: promotionShape }, ['Restore', 'Promotion']),
    readOnly: true,
    audit: [],
    async run() {
      const { suspension } = parts;
      const restore = suspension.restore?.value;
      if (restore === undefined) return {};
      // The cache can lack a confirmation of the facts, but it outlasts damage to the row.
      const current = (await getLastRestore(parts.rows).catch(() => undefined))?.value ?? restore;
      const Restore = {
        ...restoredStateOf(restore),
        Started: isoTime(restore.started),
        IsRollback: restore.newestPoint === null,
        IsRecovery: restore.isRecovery === true,
        UpToDate: restore.promoted === 'up-to-date',
        MayLackFacts: current.mayLackFacts === true,
      };
      if (restore.promoted === 'no') {
        const { isHandedOver, ...Promotion } = await describePromotion(restore, parts);
        const UpToDate = isHandedOver || (Restore.IsRecovery && !Restore.IsRollback);
        return { Restore: { ...Restore, UpToDate }, Promotion };
      }
      const isInterrupted = Restore.UpToDate && (await hasAccountsToResume(suspension, restore.id));
      return { Restore, ...(isInterrupted && { Promotion: { IsContinued: true, WaitSeconds: 0 } }) };
    },
  });

/** `lockholm recover` may have to repair rows first, so an obstacle must not make the call fail. */
async function describePromotion(restore: RestoreRecord, { succession }: Parts) {
  try {
    const { follows, isHandedOver, waitSeconds } = await succession.examine(restore);
    return { isHandedOver, IsContinued: follows !== undefined, WaitSeconds: waitSeconds };
  } catch (error) {
    if (!(error instanceof ServiceError)) throw error;
    return { isHandedOver: false, IsContinued: false, WaitSeconds: 0, Obstacle: error.message };
  }
}

/**
 * Whether the restore has left suspended accounts that a promotion would resume, as after an interrupted
 * promotion. Accounts that must first be secured after a compromise do not count.
 */
async function hasAccountsToResume(suspension: BackupParts['suspension'], restore: string): Promise<boolean> {
  // `lockholm recover` calls this before it discards damaged rows, so a damaged row must not make it fail.
  const unsecured = await suspension
    .findUnsecured()
    .catch((error: unknown) => (error instanceof RowError ? new Set<string>() : Promise.reject(error)));
  return suspension.restoredAccounts.some(
    ({ id, suspendedBy }) =>
      suspendedBy === restore && suspension.stateOf(id) === 'restored' && !unsecured.has(id),
  );
}

import { flag, structure, text } from '@lockholm/base/aws/operator-shapes';
import { RowError } from '@lockholm/platform/database/rows-contract';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { restoredStateOf } from '../restore/restored-time.ts';
import type { BackupParts } from '../status.ts';

/**
 * Describes the restore that `lockholm recover` has made after a rollback, if the server is still waiting to
 * be promoted to production, or to have its accounts resumed.
 */
export const describeRecovery = ({ suspension }: Pick<BackupParts, 'suspension'>) =>
  operatorOperation({
    name: 'DescribeRecovery',
    input: structure({}),
    output: structure(
      { Pending: structure({ RestoredTo: text, MayBeOlder: flag, UpToDate: flag }, ['MayBeOlder']) },
      ['Pending'],
    ),
    readOnly: true,
    audit: [],
    async run() {
      const restore = suspension.restore?.value;
      if (!restore?.isRecovery) return {};
      const UpToDate = restore.newestPoint !== null;
      return !suspension.serverAllows('production') ||
        (UpToDate && (await hasAccountsToResume(suspension, restore.id)))
        ? { Pending: { ...restoredStateOf(restore), UpToDate } }
        : {};
    },
  });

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

import { flag, isoTime, structure, text } from '../../../base/aws/operator-shapes.ts';
import { RowError } from '../../platform/database/rows-contract.ts';
import { operatorOperation } from '../../platform/service/operator/operation.ts';
import type { BackupParts } from '../status.ts';

/** Returns the result of `lockholm recover`, if it is still waiting for approval. */
export const describeRecovery = ({ suspension }: Pick<BackupParts, 'suspension'>) =>
  operatorOperation({
    name: 'DescribeRecovery',
    input: structure({}),
    output: structure({ Pending: structure({ RestoredTo: text, UpToDate: flag }) }, ['Pending']),
    readOnly: true,
    audit: [],
    async run() {
      const restore = suspension.restore?.value;
      if (!restore?.isRecovery) return {};
      const UpToDate = restore.newestPoint !== null;
      return suspension.isDrill() || (UpToDate && (await hasAccountsToResume(suspension, restore.id)))
        ? { Pending: { RestoredTo: isoTime(restore.time), UpToDate } }
        : {};
    },
  });

/** A promotion that was interrupted has not resumed the accounts. No promotion resumes an unsecured one. */
async function hasAccountsToResume(suspension: BackupParts['suspension'], restore: string): Promise<boolean> {
  // `lockholm recover` calls this before it gives up damaged rows, so one of those must not make it fail.
  const unsecured = await suspension
    .findUnsecured()
    .catch((error: unknown) => (error instanceof RowError ? new Set<string>() : Promise.reject(error)));
  return suspension.accounts.some(({ id, value }) => value.suspendedBy === restore && !unsecured.has(id));
}

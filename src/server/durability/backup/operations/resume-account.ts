/**
 * The operator operation that resumes an account after a restore has suspended it (../restore/suspension.ts).
 */

import type { ValueOf } from '../../../../base/aws/operator-shapes.ts';
import { accountId, flag, isoTime, listOf, structure, text } from '../../../../base/aws/operator-shapes.ts';
import { ServiceError, validationError } from '../../../../base/errors.ts';
import { rootArn } from '../../../../base/ids.ts';
import type { Rows } from '../../../platform/database/rows-contract.ts';
import { scanSkippingDamage } from '../../../platform/database/scan-all.ts';
import { jobTable } from '../../../platform/jobs/job-record.ts';
import { operatorOperation } from '../../../platform/service/operator/operation.ts';
import { bucketTable } from '../../../services/s3/index.ts';
import { planResumption } from '../restore/suspension.ts';
import type { BackupParts } from '../status.ts';

const output = structure({
  RestoredTo: text,
  /**
   * Whether an earlier restore suspended the account. If so, it may also lack changes from before
   * `RestoredTo`.
   */
  SuspendedEarlier: flag,
  /** The overdue jobs and lifecycle rules, which run as soon as the account is resumed. */
  Overdue: listOf(text),
});

export type ResumeFacts = ValueOf<typeof output>;

/** Resumes an account that a restore has suspended, so that its credentials and scheduled jobs work again. */
export const resumeAccount = ({ rows, suspension }: BackupParts) =>
  operatorOperation({
    name: 'ResumeAccount',
    input: structure({ AccountId: accountId, DryRun: flag }, ['DryRun']),
    output,
    readOnly: false,
    approval: {
      isExempt: ({ DryRun }) => DryRun === true,
      async describe({ AccountId, DryRun }) {
        if (DryRun) throw validationError('A dry run needs no approval.');
        const { account, restore } = await planResume(rows, suspension, AccountId);
        const time = account.value.suspendedBy === restore.id ? isoTime(restore.time) : 'an earlier restore';
        const effects = [
          `Resume account ${AccountId} (${JSON.stringify(account.value.name)}) as it was at ${time}.`,
          'Access that was revoked since then works again, and overdue deletions run at once.',
        ];
        return { effects, accounts: [account.value.id], boundTo: [] };
      },
    },
    audit: ['AccountId', 'DryRun'],
    async run({ AccountId, DryRun }, call) {
      const { account, restore, change } = await planResume(rows, suspension, AccountId);
      const Overdue = await Array.fromAsync(overdue(rows, AccountId, call.time));
      if (!DryRun) {
        call.record.resources.push(rootArn(account.value.id));
        await call.commit(change);
        await suspension.load();
      }
      return {
        RestoredTo: isoTime(restore.time),
        SuspendedEarlier: account.value.suspendedBy !== restore.id,
        Overdue,
      };
    },
  });

/**
 * Prepares the change that resumes the account. Rejects with AccountNotSecuredException if stolen credentials
 * would work again.
 */
async function planResume(rows: Rows, suspension: BackupParts['suspension'], AccountId: string) {
  await suspension.load();
  const account = suspension.accounts.find(({ id }) => id === AccountId);
  const restoreRow = suspension.restore;
  if (account === undefined || restoreRow === undefined)
    throw validationError(`Account ${AccountId} is not suspended.`);
  if (suspension.isDrill())
    throw validationError('Promote this server first: run lockholm backup promote with the same --data.');
  const { change, unsecured } = await planResumption(rows, [account], restoreRow);
  if (unsecured.has(AccountId))
    throw new ServiceError(
      'AccountNotSecuredException',
      `Account ${AccountId} cannot be resumed, because a compromise is recorded. ` +
        'Its owner must first revoke the stolen credentials and review external access, with lockholm account secure.',
    );
  return { account, restore: restoreRow.value, change };
}

async function* overdue(rows: Rows, account: string, now: number): AsyncGenerator<string> {
  for await (const {
    value: { kind, id, due, payload },
  } of scanSkippingDamage(rows, jobTable, ''))
    if (payload.account === account && due <= now) yield `${kind} ${id}, due ${isoTime(due)}`;
  for await (const { id, value } of scanSkippingDamage(rows, bucketTable, ''))
    if (value.account === account && value.lifecycle?.rules.some(({ isEnabled }) => isEnabled))
      yield `the lifecycle rules of bucket ${id}`;
}

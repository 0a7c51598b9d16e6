/**
 * The operator operation that resumes an account that a restore or the operator has suspended
 * (platform/auth/suspension/states.ts). A grace period follows, in which the account's scheduled deletions
 * still wait. Only a restore that has lost nothing needs none.
 */

import type { ValueOf } from '@lockholm/base/aws/operator-shapes';
import { accountId, flag, isoTime, listOf, structure, text } from '@lockholm/base/aws/operator-shapes';
import { type Clock, DAY_MS } from '@lockholm/base/clock';
import { ServiceError, validationError } from '@lockholm/base/errors';
import { rootArn } from '@lockholm/base/ids';
import { type Account, accountTable } from '@lockholm/platform/auth/accounts';
import {
  planResumption,
  type RestoredAccount,
  type RestoreRecord,
} from '@lockholm/platform/auth/suspension/restore-record';
import type { Rows, RowsChange, Stored } from '@lockholm/platform/database/rows-contract';
import { scanSkippingDamage } from '@lockholm/platform/database/scan-all';
import { jobTable } from '@lockholm/platform/jobs/job-record';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import { bucketTable } from '@lockholm/s3';
import { restoredStateOf, restoredTimeText } from '../restore/restored-time.ts';
import type { BackupParts } from '../status.ts';

/** The length of the grace period. It equals the shortest waiting period for the deletion of a KMS key. */
const GRACE_DAYS = 7;

const output = structure(
  {
    AccountId: accountId,
    /** Present if the call ends the operator's suspension: when that suspension began. */
    SuspendedSince: text,
    /** Present if the call ends a restore's suspension. */
    RestoredTo: text,
    /** Set if the database may be older than `RestoredTo`. */
    MayBeOlder: flag,
    /**
     * Whether an earlier restore suspended the account. If so, it may also lack changes from before
     * `RestoredTo`.
     */
    SuspendedEarlier: flag,
    /** Whether a restore's suspension remains after the call. */
    StillSuspended: flag,
    /** The overdue jobs and lifecycle rules. */
    Overdue: listOf(text),
    /** The end of the grace period. Without one, overdue deletions run as soon as the account is resumed. */
    DeletionsHeldUntil: text,
  },
  ['SuspendedSince', 'RestoredTo', 'MayBeOlder', 'DeletionsHeldUntil'],
);

export type ResumeFacts = ValueOf<typeof output>;

/** Resumes a suspended account, so that its credentials and scheduled jobs work again. */
export const resumeAccount = (parts: ResumeParts) =>
  operatorOperation({
    name: 'ResumeAccount',
    input: structure({ AccountId: accountId, DryRun: flag }, ['DryRun']),
    output,
    readOnly: false,
    approval: {
      isExempt: ({ DryRun }) => DryRun === true,
      async describe({ AccountId, DryRun }) {
        if (DryRun) throw validationError('A dry run needs no approval.');
        const { account, effects } = await planResume(parts, AccountId);
        return { effects, accounts: [account.id], boundTo: [] };
      },
    },
    audit: ['AccountId', 'DryRun'],
    async run({ AccountId, DryRun }, call) {
      const { account, facts, change } = await planResume(parts, AccountId);
      const Overdue = await Array.fromAsync(overdue(parts.rows, AccountId, call.time));
      if (!DryRun) {
        const { SuspendedSince: suspendedSince, DeletionsHeldUntil: deletionsHeldUntil } = facts;
        call.record.resources.push(rootArn(account.id));
        if (deletionsHeldUntil !== undefined)
          call.record.responseElements = { ...(suspendedSince && { suspendedSince }), deletionsHeldUntil };
        await call.commit(change).finally(() => parts.suspension.load());
      }
      return { AccountId, ...facts, Overdue };
    },
  });

interface ResumeParts extends Pick<BackupParts, 'rows' | 'suspension'> {
  readonly clock: Clock;
}

interface Plan {
  readonly account: Account;
  readonly change: RowsChange;
  /** The sentences that custodians approve. */
  readonly effects: readonly string[];
  readonly facts: Omit<ResumeFacts, 'AccountId' | 'Overdue'>;
}

const GRACE_EFFECT = `Its scheduled deletions wait for ${GRACE_DAYS} more days, so that it can cancel them.`;

/**
 * Prepares the end of one suspension. If the account has both kinds, the operator's ends first, because the
 * owner may have to secure the account before the restore's can end.
 */
async function planResume({ rows, suspension, clock }: ResumeParts, id: string): Promise<Plan> {
  await suspension.load();
  const stored = await rows.get(accountTable, id);
  if (stored !== undefined && !suspension.allows(id, 'jobs') && !suspension.serverAllows('production'))
    throw validationError('Promote this server first: run lockholm recover with the same --data.');
  const restored = suspension.restoredAccounts.find((account) => account.id === id);
  const deletionsHeldUntil = clock.now() + GRACE_DAYS * DAY_MS;
  if (stored?.value.suspendedSince === undefined) {
    if (restored === undefined || suspension.restore === undefined)
      throw validationError(`Account ${id} is not suspended.`);
    return planAfterRestore(rows, restored, suspension.restore, deletionsHeldUntil);
  }
  const { suspendedSince, ...account } = stored.value;
  const since = isoTime(suspendedSince);
  return {
    account,
    change: accountTable.update(stored, { ...account, deletionsHeldUntil }),
    effects: [
      `Resume account ${id} (${JSON.stringify(account.name)}), which an operator suspended at ${since}.`,
      GRACE_EFFECT,
    ],
    facts: {
      SuspendedSince: since,
      SuspendedEarlier: false,
      StillSuspended: restored !== undefined,
      DeletionsHeldUntil: isoTime(deletionsHeldUntil),
    },
  };
}

/**
 * Prepares the end of a restore's suspension. A grace period follows if the restore may have undone a
 * deletion or its cancellation, or if the suspension overlapped a grace period. Rejects with
 * AccountNotSecuredException if stolen credentials would work again.
 */
async function planAfterRestore(
  rows: Rows,
  stored: RestoredAccount,
  restore: Stored<RestoreRecord>,
  deletionsHeldUntil: number,
): Promise<Plan> {
  const SuspendedEarlier = stored.suspendedBy !== restore.value.id;
  const isUpToDate = restore.value.promoted === 'up-to-date' && !SuspendedEarlier;
  const hasGrace = !isUpToDate || (stored.value.deletionsHeldUntil ?? 0) > restore.value.time;
  const account = stored.value;
  const grace = hasGrace ? { deletionsHeldUntil } : {};
  const { change, unsecured } = await planResumption(rows, [stored], restore, grace);
  if (unsecured.has(account.id))
    throw new ServiceError(
      'AccountNotSecuredException',
      `Account ${account.id} cannot be resumed, because a compromise is recorded. ` +
        'Its owner must first revoke the stolen credentials and review external access, with lockholm account secure.',
    );
  const restored = restoredStateOf(restore.value);
  return {
    account,
    change,
    effects: [
      `Resume account ${account.id} (${JSON.stringify(account.name)}) as it was at ${SuspendedEarlier ? 'an earlier restore' : restoredTimeText(restored)}.`,
      hasGrace
        ? `Access that was revoked since then works again. ${GRACE_EFFECT}`
        : 'Access that was revoked since then works again, and overdue deletions run at once.',
    ],
    facts: {
      ...restored,
      SuspendedEarlier,
      StillSuspended: false,
      ...(hasGrace && { DeletionsHeldUntil: isoTime(deletionsHeldUntil) }),
    },
  };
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

/** The record of a server's last restore, and the change that ends a restore's suspension of an account. */

import type { Rows, RowsChange, Stored } from '../../database/rows-contract.ts';
import { joinChanges, settingTable } from '../../database/table.ts';
import { type Account, accountTable } from '../accounts.ts';
import { findUnsecuredAccounts } from '../theft.ts';

/** The facts about a restore that are known before the server's first start. */
export interface RestoreOrigin {
  /** Unique for this restore. */
  readonly id: string;
  /** The time of the restored state, in milliseconds since the epoch. */
  readonly time: number;
  /**
   * The hash of the restored recovery point. It is null after a rollback, because the server may have had
   * later states.
   */
  readonly newestPoint: string | null;
  /** Set if `lockholm recover` has made the restore, to end recovery mode. */
  readonly isRecovery?: true;
  /** Set for an off-site copy, which is usually restored after a compromise. */
  readonly isCopy?: true;
  /**
   * Set if the restored state is from before a reported theft. The promotion then records the theft again.
   * The first start does not, so that the operator can still copy data out with a new access key.
   */
  readonly predatesTheft?: true;
  /**
   * Set if the original server may have had later declarations for the custody report, which the restore
   * could not read. The record keeps it, also through later restores, until the operator confirms the facts.
   */
  readonly mayLackFacts?: true;
}

export interface RestoreRecord extends RestoreOrigin {
  /** Set if a single server has kept its own database, which may be older than `time`. */
  readonly isKept?: true;
  /** The time of the first start, in milliseconds since the epoch. */
  readonly started: number;
  /** Restored access keys that look newer than `started`, because a clock was wrong. */
  readonly postdatedKeys: readonly string[];
  /**
   * The suspended accounts whose own rows could not be marked, because the rows were damaged at the first
   * start. Each has the id of the restore that suspended it.
   */
  readonly unmarkedAccounts?: Readonly<Record<string, string>>;
  /** The original server's retention periods in days, if the promotion must refuse shorter ones. */
  readonly retention?: Readonly<Record<string, number>>;
  /** Set if the saved settings were damaged. `retention` then has the longest possible periods. */
  readonly isRetentionUnknown?: true;
  /** `rolled-back` means that later changes may be lost, even if the newest recovery point was restored. */
  readonly promoted: 'no' | 'up-to-date' | 'rolled-back';
  /**
   * The hash of the repository's last recovery point at the promotion, if the server continues that repository.
   * Releases up to 0.10.0 did not set it: they continued `newestPoint`, and only if `up-to-date`.
   */
  readonly follows?: string;
}

export const restoreTable = settingTable.as<RestoreRecord>();
export const RESTORE_ROW = 'restore';

/** Reads the record of the server's last restore. Returns undefined if the server was never restored. */
export const getLastRestore = (rows: Pick<Rows, 'get'>): Promise<Stored<RestoreRecord> | undefined> =>
  rows.get(restoreTable, RESTORE_ROW);

/** Returns the id of the restore that keeps an account suspended, if one does. */
export const suspendingRestore = (account: Account, restore: RestoreRecord | undefined): string | undefined =>
  account.suspendedBy ?? restore?.unmarkedAccounts?.[account.id];

/**
 * The row of an account that a restore has suspended, with the id of that restore. The row may lack the id,
 * and MUST stay as it was read, because a commit subtracts its size from the ledger.
 */
export interface RestoredAccount extends Stored<Account> {
  readonly suspendedBy: string;
}

export interface Resumption {
  /** Ends the suspension of every account that is not in `unsecured`. */
  readonly change: RowsChange;
  /** The ids of the accounts that stay suspended, because their stolen credentials would work again. */
  readonly unsecured: ReadonlySet<string>;
}

type Grace = Pick<Account, 'deletionsHeldUntil'>;

/**
 * Prepares to resume suspended accounts, and to set their `grace` period. This is the only way to end a
 * restore's suspension.
 */
export async function planResumption(
  rows: Rows,
  accounts: readonly Stored<Account>[],
  restore: Stored<RestoreRecord>,
  grace: Grace = {},
): Promise<Resumption> {
  const { ids: unsecured, unchanged } = await findUnsecuredAccounts(
    rows,
    accounts.map(({ value }) => value),
  );
  const secured = accounts.filter(({ id }) => !unsecured.has(id));
  return {
    change: secured.length === 0 ? {} : joinChanges(endSuspension(secured, restore, grace), unchanged),
    unsecured,
  };
}

function endSuspension(
  accounts: readonly Stored<Account>[],
  restore: Stored<RestoreRecord>,
  grace: Grace,
): RowsChange {
  const unmarked = Object.entries(restore.value.unmarkedAccounts ?? {});
  const kept = unmarked.filter(([id]) => !accounts.some((account) => account.id === id));
  return joinChanges(
    accounts.map((account) => {
      const { suspendedBy: _, ...value } = account.value;
      return accountTable.update(account, { ...value, ...grace });
    }),
    kept.length < unmarked.length
      ? restoreTable.update(restore, { ...restore.value, unmarkedAccounts: Object.fromEntries(kept) })
      : {},
  );
}

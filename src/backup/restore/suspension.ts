/**
 * Enforces the suspension of accounts, which a restore or the operator can impose.
 *
 * A backup may predate revocations, so every account is suspended until the operator resumes it. Until the
 * operator promotes the server to production, it counts as a restore drill and touches nothing outside its
 * folder.
 *
 * An account whose database row is damaged, or contradicts the audit log, may have been suspended, so it
 * counts as suspended too. If a compromise is recorded, an account stays suspended until its owner has
 * secured it.
 *
 * The operator's suspension is recorded separately, so that a promotion does not end it. It is stricter: it
 * admits no new access key, and it disconnects the clients of volumes and HSMs. It can last indefinitely, so
 * nothing that other accounts depend on may wait for its end.
 */

import type { Call, Caller } from '@lockholm/base/aws/call';
import { accessDenied } from '@lockholm/base/errors';
import { TaskQueue } from '@lockholm/base/scheduling/task-queue';
import { accessKeyTable } from '@lockholm/platform/auth/access-keys';
import { type Account, accountTable } from '@lockholm/platform/auth/accounts';
import type { Authorizer } from '@lockholm/platform/auth/authorizer';
import { findUnsecuredAccounts, getTheft, stolenBefore } from '@lockholm/platform/auth/theft';
import { type DamagedRow, isDamaged } from '@lockholm/platform/database/damage';
import {
  RowError,
  type Rows,
  type RowsChange,
  type Stored,
  type TableChanges,
} from '@lockholm/platform/database/rows-contract';
import { getPastDamage, scanAllPastDamage } from '@lockholm/platform/database/scan-all';
import { joinChanges, settingTable } from '@lockholm/platform/database/table';
import type { RetentionPeriods } from '@lockholm/settings/saved';
import type { PendingRestore } from './pending-restore.ts';

export interface RestoreRecord
  extends Pick<PendingRestore, 'id' | 'time' | 'newestPoint' | 'isRecovery' | 'isCopy' | 'predatesTheft'> {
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
  /** The original server's retention periods, if the promotion must refuse shorter ones. */
  readonly retention?: RetentionPeriods;
  /** Set if the saved settings were damaged. `retention` then has the longest possible periods. */
  readonly isRetentionUnknown?: true;
  readonly promoted: 'no' | 'up-to-date' | 'rolled-back';
}

export const restoreTable = settingTable.as<RestoreRecord>();
export const RESTORE_ROW = 'restore';

/** Like `Suspension.isDrill`, but reads the row now. */
export const isRestoredCopy = async (rows: Rows): Promise<boolean> =>
  (await rows.get(restoreTable, RESTORE_ROW))?.value.promoted === 'no';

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

const suspendedByOperator = () =>
  accessDenied("The account is suspended by the server's operator. Ask the operator to resume the account.");

const isServerOrOperator = ({ type }: Caller): boolean => type === 'Operator' || type === 'AWSService';

/** Caches which accounts are suspended, and refuses the calls that act in them. */
export class Suspension {
  readonly #rows: Rows;
  readonly #loads = new TaskQueue();
  #restore: Stored<RestoreRecord> | undefined;
  /** The accounts that a restore has suspended. */
  #accounts: ReadonlyMap<string, RestoredAccount> = new Map();
  #damaged: ReadonlySet<string> = new Set();
  #byOperator: ReadonlySet<string> = new Set();
  /** `Account.deletionsHeldUntil`, by account. */
  #heldUntil: ReadonlyMap<string, number> = new Map();
  readonly #listeners: ((account: string) => void)[] = [];
  /** Before the first load every account counts as suspended. */
  #isLoaded = false;

  constructor(rows: Rows) {
    this.#rows = rows;
  }

  /** Reads the state. It MUST be called after each change. */
  load(): Promise<void> {
    return this.#loads.run(async () => {
      const restore = await this.#rows.get(restoreTable, RESTORE_ROW);
      const all = await Array.fromAsync(scanAllPastDamage(this.#rows, accountTable, ''));
      const suspended = new Map<string, RestoredAccount>();
      const heldUntil = new Map<string, number>();
      for (const row of all) {
        if (isDamaged(row)) continue;
        if (row.value.deletionsHeldUntil !== undefined) heldUntil.set(row.id, row.value.deletionsHeldUntil);
        const suspendedBy = suspendingRestore(row.value, restore?.value);
        if (suspendedBy !== undefined) suspended.set(row.id, { ...row, suspendedBy });
      }
      const byOperator = new Set(all.filter((row) => this.#hasOperatorMark(row)).map(({ id }) => id));
      const changed = byOperator.symmetricDifference(this.#byOperator);
      this.#byOperator = byOperator;
      this.#heldUntil = heldUntil;
      this.#accounts = suspended;
      this.#damaged = new Set(all.filter(isDamaged).map(({ id }) => id));
      this.#restore = restore;
      this.#isLoaded = true;
      for (const account of changed) for (const listener of this.#listeners) listener(account);
    });
  }

  /**
   * Whether a row records the operator's suspension. Damage must not end that suspension, so a damaged row
   * keeps its last known state, and counts as suspended if it has none.
   */
  #hasOperatorMark(row: Stored<Account> | DamagedRow): boolean {
    return isDamaged(row)
      ? !this.#isLoaded || this.#byOperator.has(row.id)
      : row.value.suspendedSince !== undefined;
  }

  /**
   * Reloads the state if these changes of account rows affect it. Tenants can change their rows at will, so
   * other changes must not cause a scan of all accounts.
   */
  async follow(changes: TableChanges): Promise<void> {
    if (changes === 'unknown') return this.load();
    for (const { id } of changes) if (await this.#loads.run(() => this.#isOutdated(id))) return this.load();
  }

  async #isOutdated(id: string): Promise<boolean> {
    const row = await getPastDamage(this.#rows, accountTable, id);
    if (isDamaged(row)) return true;
    return (
      this.#accounts.has(id) ||
      (row?.value.suspendedSince !== undefined) !== this.#byOperator.has(id) ||
      row?.value.deletionsHeldUntil !== this.#heldUntil.get(id)
    );
  }

  /** Calls `listener` whenever `isSuspendedByOperator` changes for an account. */
  readonly watch = (listener: (account: string) => void): void => void this.#listeners.push(listener);

  /** Ends the suspension of the accounts whose rows have been repaired, unless a restore suspended them. */
  readonly recheckDamaged = async (): Promise<void> => {
    if (this.#damaged.size > 0) await this.load();
  };

  /** The last restore, if there was one. */
  get restore(): Stored<RestoreRecord> | undefined {
    return this.#restore;
  }

  /** The accounts that a restore has suspended, as of the last load. */
  get restoredAccounts(): readonly RestoredAccount[] {
    return [...this.#accounts.values()];
  }

  /** The `restoredAccounts` that wait to be resumed, which excludes those that the operator has suspended. */
  get accounts(): readonly RestoredAccount[] {
    return this.restoredAccounts.filter(({ id }) => !this.#byOperator.has(id));
  }

  /** The ids of the accounts that the operator is known to have suspended. */
  get suspendedByOperator(): readonly string[] {
    return [...this.#byOperator.difference(this.#damaged)];
  }

  /** Returns the ids of the suspended accounts that cannot be resumed before their owners secure them. */
  async findUnsecured(): Promise<ReadonlySet<string>> {
    return (
      await findUnsecuredAccounts(
        this.#rows,
        this.accounts.map(({ value }) => value),
      )
    ).ids;
  }

  /** Whether the server was restored and has not been promoted. */
  readonly isDrill = (): boolean => !this.#isLoaded || this.#restore?.value.promoted === 'no';

  /** Whether any account waits to be resumed after a restore. */
  readonly isAnySuspended = (): boolean => !this.#isLoaded || this.accounts.length > 0;

  readonly isSuspendedByOperator = (account: string): boolean => this.#byOperator.has(account);

  /** Whether the account is suspended because of a restore or a damaged row. */
  awaitsRecovery(account: string): boolean {
    return !this.#isLoaded || this.#accounts.has(account) || this.#damaged.has(account);
  }

  readonly isSuspended = (account: string): boolean =>
    this.awaitsRecovery(account) || this.#byOperator.has(account);

  /** Whether the account is suspended at `now`, or in the grace period after a suspension. */
  areDeletionsHeld(account: string, now: number): boolean {
    return this.isSuspended(account) || now < (this.#heldUntil.get(account) ?? 0);
  }

  /**
   * Whether old entries of the audit log must stay at `now`. All accounts share the log, so it waits for each
   * grace period, but not for the operator's suspension, which can last indefinitely.
   */
  isLogExpiryHeld(now: number): boolean {
    return this.isDrill() || this.isAnySuspended() || this.#heldUntil.values().some((until) => now < until);
  }

  /**
   * Rejects if the call acts in a suspended account. A restore's suspension admits the access keys that were
   * created in the account afterwards. Returns undefined if there is nothing to check.
   */
  readonly check = (
    call: Pick<Call, 'caller' | 'account'>,
    owner: string = call.account,
  ): Promise<void> | undefined => {
    if (this.#isLoaded && this.#accounts.size + this.#damaged.size + this.#byOperator.size === 0)
      return undefined;
    const { caller } = call;
    if (isServerOrOperator(caller)) return undefined;
    const damaged = [owner, call.account].find((id) => this.#damaged.has(id));
    if (damaged !== undefined) return this.#requireRepaired(damaged).then(() => this.check(call, owner));
    if (this.#byOperator.has(owner) || this.#byOperator.has(call.account))
      return Promise.reject(suspendedByOperator());
    if (this.isSuspended(owner)) return this.#requireNewKey(caller, owner);
    return this.isSuspended(call.account) ? this.#requireNewKey(caller, call.account) : undefined;
  };

  /** Throws if the operator has suspended the caller's account, or an owner of the call's resources. */
  readonly checkResponse = ({
    caller,
    account,
    record,
  }: Pick<Call, 'caller' | 'account' | 'record'>): void => {
    if (this.#byOperator.size === 0 || isServerOrOperator(caller)) return;
    if (this.#byOperator.has(account) || record.owners.some(this.isSuspendedByOperator))
      throw suspendedByOperator();
  };

  /** Returns an authorizer that also protects the resources of suspended accounts. */
  guard(policies: Authorizer): Authorizer {
    return {
      authorize: (call, target) => {
        // Apply the policies first, so that a caller without access does not learn of the operator's
        // decision.
        if (this.#byOperator.size > 0 && this.#byOperator.has(target.account))
          return Promise.resolve(policies.authorize(call, target)).then(() =>
            this.check(call, target.account),
          );
        return (
          this.check(call, target.account)?.then(() => policies.authorize(call, target)) ??
          policies.authorize(call, target)
        );
      },
    };
  }

  /** Rejects with RowError while the account's row is damaged or contradicts the audit log. */
  async #requireRepaired(account: string): Promise<void> {
    await this.#rows.get(accountTable, account);
    await this.load();
    if (this.#damaged.has(account)) throw new RowError(`row ${accountTable.name} ${account} is damaged`);
  }

  /**
   * Rejects unless the caller's access key was created in the suspended account after the restore, and after
   * the rotation that followed the latest compromise. A new key of another account is not enough: that
   * account can create keys at will, and its access may have been revoked.
   */
  async #requireNewKey({ account, accessKeyId, session }: Caller, suspended: string): Promise<void> {
    const restore = this.#restore?.value;
    const key =
      account !== suspended || accessKeyId === undefined || session !== undefined
        ? undefined
        : await this.#rows.get(accessKeyTable, accessKeyId);
    if (key && restore && key.value.created >= restore.started && !restore.postdatedKeys.includes(key.id)) {
      const theft = await getTheft(this.#rows);
      if (theft === undefined || key.value.created >= stolenBefore(theft)) return;
    }
    throw accessDenied(
      'The account is suspended because the server was restored from a backup. Ask its operator to resume the account.',
    );
  }
}

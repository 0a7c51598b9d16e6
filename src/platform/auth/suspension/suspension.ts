/** Determines the states of the server and of its accounts (states.ts), and refuses the calls that they forbid. */

import type { Call, Caller } from '@lockholm/base/aws/call';
import type { Clock } from '@lockholm/base/clock';
import { accessDenied } from '@lockholm/base/errors';
import { TaskQueue } from '@lockholm/base/scheduling/task-queue';
import { type DamagedRow, isDamaged } from '../../database/damage.ts';
import { RowError, type Rows, type Stored, type TableChanges } from '../../database/rows-contract.ts';
import { getPastDamage, scanAllPastDamage } from '../../database/scan-all.ts';
import { accessKeyTable } from '../access-keys.ts';
import { type Account, accountTable } from '../accounts.ts';
import type { Authorizer } from '../authorizer.ts';
import { findUnsecuredAccounts, getTheft, stolenBefore } from '../theft.ts';
import {
  getLastRestore,
  type RestoredAccount,
  type RestoreRecord,
  suspendingRestore,
} from './restore-record.ts';
import {
  type AccountRules,
  type AccountState,
  accountStates,
  type ServerRules,
  type ServerState,
  serverStates,
} from './states.ts';

const suspendedByOperator = () =>
  accessDenied("The account is suspended by the server's operator. Ask the operator to resume the account.");

const isServerOrOperator = ({ type }: Caller): boolean => type === 'Operator' || type === 'AWSService';

/** Caches the states. Until the first load, the server is `unpromoted` and every account is `restored`. */
export class Suspension {
  readonly #rows: Rows;
  readonly #clock: Clock;
  readonly #loads = new TaskQueue();
  readonly #listeners: ((account: string) => void)[] = [];
  #server: ServerState = 'unpromoted';
  /** The accounts whose state is neither `active` nor `grace`. It is undefined until the first load. */
  #states: ReadonlyMap<string, AccountState> | undefined;
  /** `Account.deletionsHeldUntil`, by account. */
  #heldUntil: ReadonlyMap<string, number> = new Map();
  #restore: Stored<RestoreRecord> | undefined;
  #restored: readonly RestoredAccount[] = [];

  constructor(rows: Rows, clock: Clock) {
    this.#rows = rows;
    this.#clock = clock;
  }

  /** Reads the states. It MUST be called after each change. */
  load(): Promise<void> {
    return this.#loads.run(async () => {
      const restore = await getLastRestore(this.#rows);
      const all = await Array.fromAsync(scanAllPastDamage(this.#rows, accountTable, ''));
      const states = new Map<string, AccountState>();
      const heldUntil = new Map<string, number>();
      const restored: RestoredAccount[] = [];
      for (const row of all) {
        const state = this.#stateOfRow(row, restore?.value);
        if (state !== 'active') states.set(row.id, state);
        if (isDamaged(row)) continue;
        if (row.value.deletionsHeldUntil !== undefined) heldUntil.set(row.id, row.value.deletionsHeldUntil);
        const suspendedBy = suspendingRestore(row.value, restore?.value);
        if (suspendedBy !== undefined) restored.push({ ...row, suspendedBy });
      }
      const changed = disconnectedIn(states).symmetricDifference(disconnectedIn(this.#states));
      this.#server = stateOfServer(restore?.value, states, all.length);
      this.#states = states;
      this.#heldUntil = heldUntil;
      this.#restore = restore;
      this.#restored = restored;
      for (const account of changed) for (const listener of this.#listeners) listener(account);
    });
  }

  #stateOfRow(row: Stored<Account> | DamagedRow, restore: RestoreRecord | undefined): AccountState {
    // Damage must not end the operator's suspension, so a damaged row keeps the last known one.
    if (isDamaged(row))
      return this.#states !== undefined && this.#rulesOf(row.id).connections
        ? 'damaged'
        : 'suspended-damaged';
    const isRestored = suspendingRestore(row.value, restore) !== undefined;
    if (row.value.suspendedSince !== undefined) return isRestored ? 'suspended-restored' : 'suspended';
    return isRestored ? 'restored' : 'active';
  }

  /**
   * Reloads the states if these changes of account rows affect them. Tenants can change their rows at will,
   * so other changes must not cause a scan of all accounts.
   */
  async follow(changes: TableChanges): Promise<void> {
    if (changes === 'unknown') return this.load();
    for (const { id } of changes) if (await this.#loads.run(() => this.#isOutdated(id))) return this.load();
  }

  async #isOutdated(id: string): Promise<boolean> {
    const row = await getPastDamage(this.#rows, accountTable, id);
    if (isDamaged(row)) return true;
    return (
      this.#restored.some((account) => account.id === id) ||
      (row?.value.suspendedSince === undefined) !== this.#rulesOf(id).connections ||
      row?.value.deletionsHeldUntil !== this.#heldUntil.get(id)
    );
  }

  /** Calls `listener` whenever an account loses or regains its `connections`. */
  readonly watch = (listener: (account: string) => void): void => void this.#listeners.push(listener);

  /** Ends the suspension of the accounts whose rows have been repaired, unless a restore suspended them. */
  readonly recheckDamaged = async (): Promise<void> => {
    if (this.accountsIn('damaged', 'suspended-damaged').length > 0) await this.load();
  };

  get serverState(): ServerState {
    return this.#server;
  }

  stateOf(account: string): AccountState {
    if (this.#states === undefined) return 'restored';
    const state = this.#states.get(account);
    if (state !== undefined) return state;
    const heldUntil = this.#heldUntil.get(account);
    return heldUntil !== undefined && this.#clock.now() < heldUntil ? 'grace' : 'active';
  }

  /** The audit log also waits for the grace period of each account. */
  serverAllows(what: keyof ServerRules): boolean {
    if (!serverStates[this.#server][what]) return false;
    return what !== 'logExpiry' || this.#heldUntil.values().every((until) => until <= this.#clock.now());
  }

  allows(account: string, what: Exclude<keyof AccountRules, 'calls'>): boolean {
    return this.#rulesOf(account)[what];
  }

  #rulesOf(account: string): AccountRules {
    return accountStates[this.stateOf(account)];
  }

  /** Returns the ids of the accounts that are in one of these states. */
  accountsIn(...states: readonly Exclude<AccountState, 'active' | 'grace'>[]): readonly string[] {
    return [...(this.#states ?? [])].flatMap(([id, state]) =>
      states.some((each) => each === state) ? id : [],
    );
  }

  /** The last restore, if there was one. */
  get restore(): Stored<RestoreRecord> | undefined {
    return this.#restore;
  }

  /** The rows of the accounts that are `restored` or `suspended-restored`, as of the last load. */
  get restoredAccounts(): readonly RestoredAccount[] {
    return this.#restored;
  }

  /** Returns the ids of the `restored` accounts that cannot be resumed before their owners secure them. */
  async findUnsecured(): Promise<ReadonlySet<string>> {
    const waiting = this.#restored.flatMap(({ id, value }) => (this.stateOf(id) === 'restored' ? value : []));
    return (await findUnsecuredAccounts(this.#rows, waiting)).ids;
  }

  /**
   * Rejects unless the states of the call's account and of the resource's `owner` both admit the call.
   * Returns undefined if there is nothing to check.
   */
  readonly check = (
    call: Pick<Call, 'caller' | 'account'>,
    owner: string = call.account,
  ): Promise<void> | undefined => {
    if (this.#states?.size === 0 || isServerOrOperator(call.caller)) return undefined;
    const admitting = (calls: AccountRules['calls']) =>
      [owner, call.account].find((id) => this.#rulesOf(id).calls === calls);
    const damaged = admitting('after-repair');
    if (damaged !== undefined) return this.#requireRepaired(damaged).then(() => this.check(call, owner));
    if (admitting('none') !== undefined) return Promise.reject(suspendedByOperator());
    const restored = admitting('new-keys');
    return restored === undefined ? undefined : this.#requireNewKey(call.caller, restored);
  };

  /** Throws if the operator has suspended the caller's account, or an owner of the call's resources. */
  readonly checkResponse = ({
    caller,
    account,
    record,
  }: Pick<Call, 'caller' | 'account' | 'record'>): void => {
    if (this.#states?.size === 0 || isServerOrOperator(caller)) return;
    if (![account, ...record.owners].every((id) => this.allows(id, 'connections')))
      throw suspendedByOperator();
  };

  /** Returns an authorizer that also protects the resources of suspended accounts. */
  guard(policies: Authorizer): Authorizer {
    return {
      authorize: (call, target) => {
        // Apply the policies first, so that a caller without access does not learn of the operator's
        // decision.
        if (this.#states?.size !== 0 && !this.allows(target.account, 'connections'))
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
    if (this.#rulesOf(account).calls === 'after-repair')
      throw new RowError(`row ${accountTable.name} ${account} is damaged`);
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

type AccountStates = ReadonlyMap<string, AccountState>;

const disconnectedIn = (states: AccountStates = new Map()): ReadonlySet<string> =>
  new Set(states.entries().flatMap(([id, state]) => (accountStates[state].connections ? [] : [id])));

/** `states` lacks the accounts that are served, and `count` is the number of all accounts. */
function stateOfServer(
  restore: RestoreRecord | undefined,
  states: AccountStates,
  count: number,
): ServerState {
  if (restore?.promoted === 'no') return 'unpromoted';
  if (!states.values().some((state) => state === 'restored')) return 'serving';
  return states.size === count ? 'suspended' : 'resuming';
}

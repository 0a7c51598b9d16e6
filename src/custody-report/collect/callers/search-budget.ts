/**
 * Limits the work and the memory that the custody report's search of the graph of IAM principals (reach.ts)
 * spends on each account's users and roles. Each account has its own budget, so that a tenant with many roles
 * cannot degrade the results for other tenants. Whatever exceeds a budget counts as possible access.
 */
import type { AccountId } from '@lockholm/base/ids';
import { MIB } from '@lockholm/base/lru-cache';
import { permissionsOf } from '@lockholm/platform/auth/caller-sets';
import type { Role, User } from '@lockholm/platform/auth/directory/entity';
import { type CallerPermissions, compile, type Permissions } from '@lockholm/platform/auth/permissions';
import type { CompiledPolicy } from '@lockholm/policy/compile';
import { compiledSize } from '@lockholm/policy/compiled-size';
import type { AccessStep } from './access-path.ts';

export interface SearchLimits {
  /** How many steps may be tried or stored for the users and roles of one account. */
  readonly steps: number;
  /**
   * The size of one account's compiled policies, in bytes as `compiledSize` estimates them. Once all accounts
   * together have taken twice as much, each gets only `RESERVED_SHARE` of it.
   */
  readonly policyBytes: number;
  /** The size of one account's compiled trust policies, estimated in the same way. */
  readonly trustBytes: number;
}

export const SEARCH_LIMITS: SearchLimits = { steps: 50_000, policyBytes: 128 * MIB, trustBytes: 64 * MIB };

/** The part of `policyBytes` that an account gets regardless of the others. A usual account needs less. */
const RESERVED_SHARE = 1 / 32;

/** A node of the graph, as far as the budgets need it. */
interface Charged {
  readonly kind: string;
  readonly name: string;
  readonly account: AccountId | undefined;
}

/** Counts the search steps that have been spent on each account. */
export class SearchBudget {
  readonly #limit: number;
  readonly #spent = new Map<string | undefined, number>();

  constructor(limit: number) {
    this.#limit = limit;
  }

  /**
   * Charges the account of a user or role. Accounts and issuers are not charged, because their number is
   * limited.
   */
  spend({ kind, account }: Charged, steps: number): void {
    if (kind === 'entity') this.#spent.set(account, (this.#spent.get(account) ?? 0) + steps);
  }

  isSpent({ kind, account }: Charged): boolean {
    return kind === 'entity' && (this.#spent.get(account) ?? 0) >= this.#limit;
  }
}

export const unexaminedCondition = (account: AccountId | undefined): string =>
  `if the policies of account ${account}, which are too many to analyse, allow it`;

/** Returns an edge that assumes that `from` may act as `to`. It is used once the budget is spent. */
export const unexaminedStep = (from: Charged, to: Charged): AccessStep => ({
  from: from.name,
  to: to.name,
  action: '',
  effect: 'becomes',
  permits: [],
  conditions: [unexaminedCondition(from.account)],
  isCertain: false,
  unexamined: from.account,
});

/** The identity policies and the permissions boundary of a user or role. */
export interface EntityPolicies extends Pick<Permissions, 'identity' | 'boundary'> {
  /** Set if the real policies were not loaded, and are assumed to allow everything. */
  readonly isAssumed?: true;
}

const ALLOW_ALL = { Version: '2012-10-17', Statement: [{ Effect: 'Allow', Action: '*', Resource: '*' }] };
const ASSUMED: EntityPolicies = { identity: [compile(JSON.stringify(ALLOW_ALL), '')], isAssumed: true };

/** Replaces a trust policy that is not kept. No real one equals it, because IAM refuses its `Action`. */
export const ASSUMED_TRUST = JSON.stringify({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Allow', Principal: { AWS: '*' }, Action: '*' }],
});

/** Returns a function that gives a role's trust policy, or ASSUMED_TRUST beyond its account's limit. */
export function trustLimiter({ trustBytes }: SearchLimits): (role: Role) => string {
  const spent = new Map<AccountId, number>();
  return ({ account, trust }) => {
    const bytes = (spent.get(account) ?? 0) + compiledSize({ text: trust });
    if (bytes > trustBytes) return ASSUMED_TRUST;
    spent.set(account, bytes);
    return trust;
  };
}

/** Loads the policies of users and roles, each once, until their account has used up its memory. */
export class PolicyLoader {
  readonly #permissions: CallerPermissions;
  readonly #limit: number;
  readonly #loaded = new Map<string, Promise<EntityPolicies>>();
  /** The policies that have been charged. Users and roles can share a policy. */
  readonly #charged = new Set<CompiledPolicy>();
  readonly #bytes = new Map<AccountId, number>();
  #totalBytes = 0;

  constructor(permissions: CallerPermissions, { policyBytes }: SearchLimits) {
    this.#permissions = permissions;
    this.#limit = policyBytes;
  }

  load(entity: User | Role): Promise<EntityPolicies> {
    return this.#loaded.getOrInsertComputed(entity.id, () => this.#load(entity));
  }

  async #load(entity: User | Role): Promise<EntityPolicies> {
    const { account } = entity;
    const share = this.#totalBytes < 2 * this.#limit ? 1 : RESERVED_SHARE;
    if ((this.#bytes.get(account) ?? 0) >= share * this.#limit) return ASSUMED;
    const policies = await permissionsOf(entity, this.#permissions);
    for (const policy of [...(policies.identity ?? []), ...(policies.boundary ?? [])]) {
      const bytes = this.#charged.has(policy) ? 0 : compiledSize(policy);
      this.#charged.add(policy);
      this.#bytes.set(account, (this.#bytes.get(account) ?? 0) + bytes);
      this.#totalBytes += bytes;
    }
    return policies;
  }
}

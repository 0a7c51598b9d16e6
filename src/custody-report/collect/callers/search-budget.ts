/**
 * Limits the work that the custody report's search of the graph of IAM principals (reach.ts) spends on each
 * account's users and roles. Each account has its own budget, so that a tenant with many roles cannot degrade
 * the results for other tenants.
 */
import type { AccessStep } from './access-path.ts';
import type { PrincipalNode } from './steps.ts';

/** How many steps may be tried or stored for the users and roles of one account. */
export const MAX_STEPS = 50_000;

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
  spend({ kind, account }: PrincipalNode, steps: number): void {
    if (kind === 'entity') this.#spent.set(account, (this.#spent.get(account) ?? 0) + steps);
  }

  isSpent({ kind, account }: PrincipalNode): boolean {
    return kind === 'entity' && (this.#spent.get(account) ?? 0) >= this.#limit;
  }
}

/** Returns an edge that assumes that `from` may act as `to`. It is used once the budget is spent. */
export const unexaminedStep = (from: PrincipalNode, to: PrincipalNode): AccessStep => ({
  from: from.name,
  to: to.name,
  action: '',
  effect: 'becomes',
  permits: [],
  conditions: [`if the roles of account ${from.account}, which are too many to analyse, allow it`],
  isCertain: false,
});

/**
 * Decides which entries of the audit log may expire. That depends on the Merkle tree, the backup and the
 * accounts, which all open after the audit log. So nothing expires until `begin` has been called with their
 * rules.
 */

import { assertDefined } from '@lockholm/base/ids';

export interface RetentionRules {
  /** Resolves with the days for which entries are kept, or with undefined while nothing may be removed. */
  days(): Promise<number | undefined>;
  /** Returns the index from which entries are still needed. */
  neededIndex(): number;
  /** Records that the entries before `first` expire. They are removed only once the promise has resolved. */
  announce(first: number, days: number): Promise<void>;
}

/** Forwards to the rules that `begin` receives, and allows no removal before that. */
export class JournalRetention implements RetentionRules {
  #rules: RetentionRules | undefined;

  begin(rules: RetentionRules): void {
    this.#rules = rules;
  }

  async days(): Promise<number | undefined> {
    return this.#rules?.days();
  }

  neededIndex(): number {
    return this.#rules?.neededIndex() ?? 0;
  }

  announce(first: number, days: number): Promise<void> {
    return assertDefined(this.#rules, 'rules of retention').announce(first, days);
  }
}

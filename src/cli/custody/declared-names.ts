/** Checks the names in a declaration against the settings file and, if it is running, the server. */

import { parseAccountId } from '../../base/ids.ts';
import { didYouMean } from '../../base/text/did-you-mean.ts';
import { TENANT } from '../../custody/facts.ts';
import { builtInParties, OWNER } from '../../custody/names.ts';
import type { Custodians } from '../../server/operator/custodians/operations/describe-custodians.ts';
import { EXIT_USAGE, Failure } from '../failure.ts';
import { askServer } from '../operator-client.ts';
import type { DeclaredItem } from './declarations-file.ts';

interface ServerNames {
  readonly accounts: readonly { readonly AccountId: string; readonly Name: string }[];
  readonly custodians: readonly string[];
}

export class DeclaredNames {
  /** Undefined if no server is running. */
  readonly #server: ServerNames | undefined;

  constructor(server?: ServerNames) {
    this.#server = server;
  }

  /** `data` is the server's data folder. */
  static async open(data: string): Promise<DeclaredNames> {
    const [listed, described] = await Promise.all([
      askServer(data, 'ListAccounts', {}),
      askServer(data, 'DescribeCustodians', {}),
    ]);
    const custodians = JSON.parse(described?.Custodians ?? 'null') as Custodians | null;
    const people = custodians?.rules.people ?? [];
    return new DeclaredNames(
      listed && { accounts: listed.Accounts, custodians: people.map(({ name }) => name) },
    );
  }

  /** Returns the id of the account with this id or name. Throws Failure if there is none. */
  accountId(name: string): string {
    const accounts = this.#server?.accounts;
    if (accounts === undefined && parseAccountId(name)) return name;
    const found = accounts?.find(({ AccountId, Name }) => AccountId === name || Name === name);
    if (found === undefined) throw this.#unknown('account', name, this.#accountNames);
    return found.AccountId;
  }

  /**
   * Whether the name is that of an account or a declared tenant. Throws Failure for a word that means every
   * tenant.
   */
  isTenant(name: string, facts: readonly DeclaredItem[]): boolean {
    // An account may share its name with a declared person. Earlier versions declared an account with the
    // kind `root`.
    const kind = facts.find(({ fact, party }) => fact === 'party' && party === name)?.kind;
    if (kind !== undefined && kind !== 'root') return kind === TENANT;
    if (parseAccountId(name) || this.#accountNames.includes(name)) return Boolean(this.accountId(name));
    if (name !== TENANT && name !== OWNER) return false;
    throw new Failure(
      `Instead of ${name}, give the name or id of its account: lockholm account list`,
      EXIT_USAGE,
    );
  }

  /** Returns the name if it is that of a party or group. Throws Failure otherwise. */
  party(name: string, facts: readonly DeclaredItem[]): string {
    const declared = facts.flatMap(({ party }) => party ?? []);
    const known = [
      ...builtInParties,
      ...declared,
      ...(this.#server?.custodians ?? []),
      ...this.#accountNames,
    ];
    if (known.includes(name) || (this.#server === undefined && parseAccountId(name))) return name;
    throw this.#unknown('party', name, known);
  }

  get #accountNames(): readonly string[] {
    return this.#server?.accounts.flatMap(({ AccountId, Name }) => [Name, AccountId]) ?? [];
  }

  #unknown(what: string, name: string, known: readonly string[]): Failure {
    const hint = didYouMean(name, known);
    const stopped =
      this.#server === undefined && hint === ''
        ? ' To name an account or a custodian, start the server and name its folder with --data, or use the account’s id.'
        : '';
    return new Failure(`There is no ${what} ${JSON.stringify(name)}${hint}.${stopped}`, EXIT_USAGE);
  }
}

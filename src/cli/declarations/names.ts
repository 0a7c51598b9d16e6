/**
 * Resolves the names of accounts and parties (the people and companies in the custody report) in `lockholm
 * custody declare`, using the configuration file and, if it is running, the server.
 */

import { hostname } from 'node:os';
import { providerName } from '@lockholm/base/aws/issuers';
import { parseAccountId } from '@lockholm/base/ids';
import { didYouMean } from '@lockholm/base/text/did-you-mean';
import { OPERATOR, TENANT } from '@lockholm/custody-rules/facts';
import { builtInParties, issuerOfParty, issuerParty, OWNER, THIS } from '@lockholm/custody-rules/names';
import { partyText } from '@lockholm/custody-rules/party-names';
import { canHaveJurisdiction, isPlaceholder } from '@lockholm/custody-rules/placeholders';
import type { Custodians } from '@lockholm/operator/custodians/operations/describe-custodians';
import { fetchReport } from '../client/custody-report.ts';
import { callOperatorIfRunning } from '../client/operator-client.ts';
import type { DeclaredItem } from '../installation/declarations-file.ts';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';

/** The answer that means the operator itself, as the owner of an identity provider or an off-site backup. */
export const OURSELVES = 'us';

interface ServerNames {
  readonly accounts: readonly { readonly AccountId: string; readonly Name: string }[];
  /** The names of the approvers in multi-party approval. */
  readonly custodians: readonly string[];
  /** Whether the custodians' rules allow legal orders. */
  readonly allowsOrders?: boolean;
  /** The names that the server's machine had before its present one. */
  readonly earlierHostNames?: readonly string[];
  /** The parties that the report names, if it has been fetched. */
  readonly reported?: readonly string[];
}

/**
 * Returns the name of the OpenID Connect issuer that the text refers to, either as a URL or as `issuer NAME`,
 * the form in the custody report. Returns undefined for any other text.
 */
export const issuerNamed = (text: string): string | undefined =>
  text.startsWith('https://') || text.startsWith('http://') ? providerName(text) : issuerOfParty(text);

/** A declaration names a party that is not known. */
export class UnknownParty extends Failure {}

/**
 * Returns the built-in party that the custody report calls by these words, such as `the hosting provider`.
 */
function builtInCalled(words: string): string | undefined {
  const plain = (text: string) => text.toLowerCase().replaceAll('’', "'").replace('the ', '');
  if (plain(words) === plain(partyText('provider'))) return OPERATOR;
  return builtInParties.find((party) => plain(partyText(party)) === plain(words));
}

/** The names that a declaration may use. */
export class DeclaredNames {
  /** Undefined if no server is running. */
  readonly #server: ServerNames | undefined;

  constructor(server?: ServerNames) {
    this.#server = server;
  }

  /** `data` is the server's data folder. */
  static async open(data: string): Promise<DeclaredNames> {
    const [listed, described, earlier] = await Promise.all([
      callOperatorIfRunning(data, 'ListAccounts', {}),
      callOperatorIfRunning(data, 'DescribeCustodians', {}),
      callOperatorIfRunning(data, 'ListEarlierHostNames', {}),
    ]);
    const custodians = JSON.parse(described?.Custodians ?? 'null') as Custodians | null;
    const people = custodians?.rules.people ?? [];
    return new DeclaredNames(
      listed && {
        accounts: listed.Accounts,
        custodians: people.map(({ name }) => name),
        allowsOrders: custodians?.rules.actions.disclose !== undefined,
        earlierHostNames: earlier?.Names ?? [],
      },
    );
  }

  /**
   * Returns all names under which a machine can be declared. The server's machine also has the name `this`,
   * and the names that it had before.
   */
  namesOfHost(host: string): readonly string[] {
    const own = [THIS, hostname()];
    return own.includes(host) ? [...own, ...(this.#server?.earlierHostNames ?? [])] : [host];
  }

  /** Whether the server is running and accepts legal orders. */
  get allowsOrders(): boolean {
    return this.#server?.allowsOrders === true;
  }

  /**
   * Returns a copy that also has the parties from the custody report, such as issuers and former
   * administrators. Fetching the report is slow on a large server. Returns undefined if no server is running.
   */
  async withReported(data: string): Promise<DeclaredNames | undefined> {
    if (this.#server === undefined) return undefined;
    const { subjects } = await fetchReport({ data }, undefined);
    const parties = subjects.flatMap(({ rows }) => rows.flatMap(({ actor }) => actor.parties));
    return new DeclaredNames({
      ...this.#server,
      reported: [...new Set(parties)].filter(canHaveJurisdiction),
    });
  }

  /**
   * Returns the id of the account with this id or name. If there is none, throws a Failure whose message
   * begins with `lead`.
   */
  accountId(name: string, lead = ''): string {
    const accounts = this.#server?.accounts;
    if (accounts === undefined && parseAccountId(name)) return name;
    const found = accounts?.find(({ AccountId, Name }) => AccountId === name || Name === name);
    if (found === undefined) throw this.#unknown('account', name, this.#accountNames, lead);
    return found.AccountId;
  }

  /**
   * Whether the name is that of an account or a declared tenant. Throws Failure for a word that means every
   * tenant.
   */
  isTenant(name: string, facts: readonly DeclaredItem[]): boolean {
    // A declared kind takes precedence, because an account may share its name with a declared person. The
    // kind `root` does not, because `--root` gives that kind to an account's name while no server is running.
    const kind = facts.find(({ fact, party }) => fact === 'party' && party === name)?.kind;
    if (kind !== undefined && kind !== 'root') return kind === TENANT;
    if (parseAccountId(name) || this.#accountNames.includes(name)) return Boolean(this.accountId(name));
    if (name !== TENANT && name !== OWNER) return false;
    throw new Failure(
      `Instead of ${name}, give the name or id of its account: lockholm account list`,
      EXIT_USAGE,
    );
  }

  /**
   * Resolves a name to a party or group. An issuer resolves to the party that runs it. Throws UnknownParty
   * for an unknown name.
   */
  party(name: string, facts: readonly DeclaredItem[]): string {
    const declared = facts.flatMap(({ party }) => party ?? []);
    if (declared.includes(name)) return name;
    const issuer = issuerNamed(name);
    const runner = facts.find((fact) => fact.fact === 'issuer' && fact.issuer === (issuer ?? name))?.party;
    if (runner !== undefined) return runner;
    if (issuer !== undefined) return issuerParty(issuer);
    const known = [
      ...builtInParties,
      ...declared,
      ...(this.#server?.custodians ?? []),
      ...(this.#server?.reported ?? []),
      ...this.#accountNames,
    ];
    if (known.includes(name) || isPlaceholder(name)) return name;
    if (parseAccountId(name) && this.#server === undefined) return name;
    const meant =
      [issuerParty(name), `account ${name}`].find((each) => known.includes(each)) ?? builtInCalled(name);
    if (meant !== undefined) return meant;
    throw new UnknownParty(this.#unknown('party', name, known).message, EXIT_USAGE);
  }

  get #accountNames(): readonly string[] {
    return this.#server?.accounts.flatMap(({ AccountId, Name }) => [Name, AccountId]) ?? [];
  }

  #unknown(what: string, name: string, known: readonly string[], lead = ''): Failure {
    const hint = didYouMean(name, known);
    const stopped =
      this.#server === undefined && hint === ''
        ? ' To name an account or a custodian, start the server and name its folder with --data, or use the account’s id.'
        : '';
    return new Failure(`${lead}There is no ${what} ${JSON.stringify(name)}${hint}.${stopped}`, EXIT_USAGE);
  }
}

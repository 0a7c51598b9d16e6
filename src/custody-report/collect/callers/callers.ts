/**
 * Translates between the API's principals and the custody report's parties (people, companies and roles). It
 * produces the facts (inputs of the custody rules) about who can read a subject, such as a key or bucket,
 * through the API now, and who has done so in the past.
 *
 * reach.ts finds access paths from "origins": accounts, OIDC issuers, and anonymous callers. The custody
 * rules reason about parties, which have owners and jurisdictions. If the two were not matched, a partner
 * that is declared by name would get a "No" while its account can read the data.
 *
 * So an origin belongs to the party that is declared under its ID or name, or else to a placeholder such as
 * `account 111122223333`. Current access makes that party a `holder` of the origin's credentials.
 * Past access becomes a "doubt": an `unproven` fact, which limits the answer to "Not known" at best.
 */

import { parseAccountId } from '@lockholm/base/ids';
import { assumed, recorded, withBasis } from '@lockholm/custody-rules/basis';
import { partiesIn } from '@lockholm/custody-rules/defaults';
import { ASK_OPERATOR, type Doubt } from '@lockholm/custody-rules/doubts';
import type { Fact, FactWithoutBasis, PartyKind } from '@lockholm/custody-rules/facts';
import {
  ANY_ACCOUNT,
  ANYBODY,
  accountAliases,
  credentialName,
  externalParty,
  HIDDEN_ACCOUNT,
  IDENTITY_PROVIDER,
  issuerOfParty,
  issuerParty,
  XKS_PROVIDER,
} from '@lockholm/custody-rules/names';
import { bucketArn } from '@lockholm/s3';
import type { AccessPeriod } from '../shared/exposures.ts';
import type { KeyHistory } from '../shared/key-history.ts';
import type { Note } from '../shared/notes.ts';
import type { Question } from '../shared/question.ts';
import type { RelatedPlaces } from '../shared/related.ts';
import type { RemovedPermits } from './access-path.ts';
import { bucketGate, keyGate, newKeyGate } from './gates.ts';
import { gatesOfKey } from './key-gates.ts';
import type { AccountsWithAccess } from './key-use.ts';
import { pastReadNotes, type ReadResource } from './past-reads.ts';
import { isCertain, type Path } from './path-order.ts';
import type { Reach } from './reach.ts';
import { findRecipients, type RecipientParts } from './recipients.ts';

interface CallersParts extends RecipientParts {
  readonly accountNames: ReadonlyMap<string, string>;
}

/**
 * The kinds of party whose access follows from their role alone. If no fact mentions such a party, it has no
 * access. Other roles, such as `root`, give access only until a declaration names who has it.
 */
const kindsWithOwnFacts: readonly string[] = [
  'staff',
  'service-account',
  'hsm-administrator',
  'crypto-user',
  'root-credential',
  XKS_PROVIDER,
] satisfies readonly PartyKind[];

const SUPPLIER_CAN_SIGN =
  'whoever ran the issuer or supplied its file of web-identity-keys could sign tokens; the supplier is staff, unless supplied-by has a declared name';

/** Produces the facts about API callers. One instance serves all subjects on a page of the report. */
export class Callers {
  readonly #parts: CallersParts;
  /** The accounts and issuers for which the operator has declared a party. */
  readonly #declared: readonly string[];

  constructor(parts: CallersParts) {
    this.#parts = parts;
    this.#declared = parts.reach.registered.filter((origin) => this.#declaredAs(origin).length > 0);
  }

  get reach(): Reach {
    return this.#parts.reach;
  }

  /**
   * Returns the party that an origin belongs to: the one that is declared under its id or name, or a
   * placeholder.
   */
  partyOf(origin: string): string {
    const placeholder =
      origin === ANY_ACCOUNT
        ? 'any account'
        : isAccount(origin)
          ? `account ${origin}`
          : this.reach.issuers.issuerOf(origin);
    return this.#declaredAs(origin)[0] ?? placeholder;
  }

  #declaredAs(origin: string): readonly string[] {
    const { people, accountNames } = this.#parts;
    if (origin === XKS_PROVIDER) return people.isDeclared(origin) ? people.of(origin) : [];
    const issuer = issuerOfParty(this.reach.issuers.issuerOf(origin));
    const names =
      issuer === undefined
        ? accountAliases(origin, accountNames.get(origin))
        : [
            issuer,
            `https://${issuer}`,
            issuerParty(issuer),
            ...people.each('issuer').flatMap((fact) => (fact.issuer === issuer ? fact.party : [])),
          ];
    return people.named.filter((party) => names.includes(party));
  }

  /**
   * Returns the callers that can use the key on the subject's data, as if the permissions in `cuts` were
   * removed.
   */
  async accessTo(key: KeyHistory, question: Question, cuts: RemovedPermits): Promise<AccountsWithAccess> {
    const { people, accountNames } = this.#parts;
    const { caller } = question;
    const found = await this.#findPaths(key, question, cuts);
    // If all accounts have access, the undeclared ones form one party.
    const wildcard = [ANYBODY, ANY_ACCOUNT].find((origin) => found.has(origin));
    const isCoveredByWildcard = (origin: string) =>
      wildcard !== undefined &&
      origin !== wildcard &&
      origin !== caller?.origin &&
      origin !== XKS_PROVIDER &&
      !origin.startsWith('issuer ') &&
      this.#declaredAs(origin).length === 0;
    const owner = isOwner(question, key.account) ? [key.account as string] : [];
    const others = [...found.keys()].filter(
      (origin) => !owner.includes(origin) && !isCoveredByWildcard(origin),
    );
    const tenant = people.tenantOf(key.account, accountNames.get(key.account) ?? '');
    const paths = [...owner, ...others].flatMap((origin) => {
      const steps = found.get(origin);
      const party = owner.includes(origin) ? tenant : this.partyOf(origin);
      return steps === undefined
        ? []
        : { party, origin, steps, isCertain: origin !== HIDDEN_ACCOUNT && isCertain(steps) };
    });
    return {
      own:
        key.record === undefined ||
        (question.disk !== undefined && key.record.manager === 'AWS') ||
        found.has(key.account),
      others,
      paths,
    };
  }

  /** Returns the best path to the key from each origin that has one, and from the question's caller. */
  async #findPaths(key: KeyHistory, question: Question, cuts: RemovedPermits): Promise<Map<string, Path>> {
    const { reach, sources, proxies } = this.#parts;
    const { caller } = question;
    const graph = reach.without(cuts);
    const isNew = key.isSupposed && key.record === undefined;
    const gates = [...(await gatesOfKey(sources.rows, key, question)), ...(isNew ? [newKeyGate(key)] : [])];
    const found = new Map<string, Path>(await graph.originsOf(gates, parseAccountId(caller?.origin ?? '')));
    // A user or role is not an origin, so search backwards from the gates to find its path.
    const callersPath = caller?.holder && (await graph.whoCan(gates)).get(caller.origin);
    if (callersPath) found.set(caller.origin, callersPath);
    const [byProxy] = key.record && 'key' in question.subject ? proxies.steps(key.record, cuts) : [];
    if (byProxy !== undefined) found.set(XKS_PROVIDER, [byProxy]);
    if (sources.checksNoSignatures()) found.set(ANYBODY, []);
    return found;
  }

  /**
   * Returns the facts about who holds the origins' credentials. Every party that is declared under an
   * account's name has that account's credentials. A party that supplied an issuer's signing keys has the
   * issuer's credentials, and needs no approval to use them.
   */
  credentialHolderFacts(origins: readonly string[]): readonly Fact[] {
    return origins.flatMap((origin) => {
      const holder = (party: string) => ({ fact: 'holder', party, secret: credentialName(origin) }) as const;
      return [
        ...withBasis(recorded('store'), ...this.#declaredAs(origin).map(holder)),
        ...withBasis(assumed(SUPPLIER_CAN_SIGN), ...this.#suppliersOf(origin).map(holder)),
      ];
    });
  }

  #suppliersOf(origin: string): readonly string[] {
    return this.reach.issuers.suppliersOf(origin, this.#parts.people);
  }

  /** The parties that once supplied an issuer's keys, and are no longer declared. */
  get undeclaredSuppliers(): readonly string[] {
    const { people } = this.#parts;
    const present = [...people.named, ...people.of('staff')];
    return this.reach.issuers.formerSuppliers.filter((party) => !present.includes(party));
  }

  /**
   * Returns doubts about the parties, other than the owner, that may have received plaintext or data keys.
   * `others` are the origins that have access now.
   */
  async receivedFacts(related: RelatedPlaces, others: ReadonlySet<string>): Promise<readonly Fact[]> {
    const { question } = related;
    const found = await findRecipients(this.#parts, related, others);
    return found.flatMap(({ origin, ...doubt }) =>
      isOwner(question, origin) ? [] : this.doubtFacts(origin, doubt),
    );
  }

  /** Returns notes on the recorded reads of the subject's keys and buckets. */
  async readNotes({
    question: { bucketKeys = [], earlier = [] },
    keys,
  }: RelatedPlaces): Promise<readonly Note[]> {
    const { sources, reach } = this.#parts;
    const resources = new Map<string, Omit<ReadResource, 'arn'>>();
    for (const { nameInFacts, record } of keys)
      if (record)
        resources.set(nameInFacts, {
          ...record,
          loadGate: () => keyGate(sources.rows, record),
        });
    const buckets = [
      ...bucketKeys.map(({ bucket }) => bucket),
      ...earlier.flatMap(({ servedBy }) => servedBy ?? []),
    ];
    for (const bucket of buckets)
      resources.set(bucketArn(bucket.id), {
        ...bucket.value,
        loadGate: () => bucketGate(sources.rows, bucket),
      });
    const notes = Array.fromAsync(resources, ([arn, each]) =>
      pastReadNotes(sources, reach, { ...each, arn }),
    );
    return (await notes).flat();
  }

  /** Returns the facts that give an external origin's party a secret. */
  holderFacts(origin: string, secret: string): readonly FactWithoutBasis[] {
    const party = this.partyOf(origin);
    const isDeclared = this.#declaredAs(origin).length > 0;
    return [...(isDeclared ? [] : [externalParty(party)]), { fact: 'holder', party, secret }];
  }

  /** Returns facts that limit the answer for an origin to "Not known" at best. */
  doubtFacts(origin: string, doubt: Doubt): readonly Fact[] {
    return withBasis(recorded('journal'), ...this.#unproven(origin, doubt));
  }

  #unproven(origin: string, doubt: Doubt): readonly FactWithoutBasis[] {
    const declared = this.#declaredAs(origin);
    const placeholders = declared.length > 0 ? [] : [this.partyOf(origin)];
    const parties = [...declared, ...placeholders, ...this.#suppliersOf(origin)];
    return [
      ...placeholders.map(externalParty),
      ...parties.map((party) => ({ fact: 'unproven', party, ...doubt }) as const),
    ];
  }

  /** Returns the party of the caller that a question names. The owner's account is the tenant. */
  askedParty(question: Question): string | undefined {
    const { caller } = question;
    const { people, accountNames } = this.#parts;
    if (caller === undefined) return undefined;
    const { origin } = caller;
    return isOwner(question, origin)
      ? people.tenantOf(origin, accountNames.get(origin) ?? '')
      : this.partyOf(origin);
  }

  /**
   * Renames the subject's owner to the tenant in the doubts about a copy. This is needed because the facts of
   * a copy in another account treat that owner as an external party.
   */
  withOwnerAsTenant(question: Question, account: string, doubts: readonly Fact[]): readonly Fact[] {
    if (!isOwner(question, account) || this.#declaredAs(account).length > 0) return doubts;
    const { people, accountNames } = this.#parts;
    const outsider = this.partyOf(account);
    const tenant = people.tenantOf(account, accountNames.get(account) ?? '');
    return doubts.flatMap((fact): readonly Fact[] => {
      if (fact.fact === 'party' && fact.party === outsider) return [];
      return [fact.fact === 'unproven' && fact.party === outsider ? { ...fact, party: tenant } : fact];
    });
  }

  /**
   * Adds the caller that the question names as a party. In a tenant's report, it also adds a doubt if another
   * account has access, because that account may have passed its access on.
   */
  questionFacts(question: Question, facts: readonly Fact[]): readonly Fact[] {
    const party = this.askedParty(question);
    const isNew = party !== undefined && !facts.some((fact) => fact.fact === 'party' && fact.party === party);
    const hidden = [HIDDEN_ACCOUNT, ANY_ACCOUNT].map(credentialName);
    const isShared = (fact: Fact) =>
      fact.fact === 'accepts'
        ? hidden.includes(fact.credential)
        : fact.fact === 'unproven' && fact.party === HIDDEN_ACCOUNT;
    const because = 'may have got it through another account, which only the operator’s report can rule out';
    return withBasis(
      assumed('the question'),
      ...(isNew ? [{ fact: 'party', party, kind: 'other-account', owner: party } as const] : []),
      ...(this.#parts.sources.viewer && facts.some(isShared)
        ? [{ fact: 'unproven', party: ANYBODY, because, settle: ASK_OPERATOR } as const]
        : []),
    );
  }

  /**
   * Returns a doubt for each declared party that no other fact mentions. Such a name may be a misspelled
   * account, so the party must not get a "No". An unmatched identity provider gets a doubt only if some
   * issuer is undeclared, because it may have been meant for that issuer.
   *
   * @param periods The history of declarations. A former administrator keeps the role, and needs no doubt.
   */
  untiedFacts(facts: readonly Fact[], periods: readonly AccessPeriod[]): readonly Fact[] {
    const hasUndeclaredIssuer = this.reach.registered.some(
      (origin) => issuerOfParty(origin) !== undefined && !this.#declared.includes(origin),
    );
    const candidates = this.#parts.people
      .each('party')
      .filter(({ kind }) =>
        kind === IDENTITY_PROVIDER ? hasUndeclaredIssuer : !kindsWithOwnFacts.includes(kind),
      );
    if (candidates.length === 0) return [];
    const tied = new Set([
      ...this.#declared.flatMap((origin) => this.#declaredAs(origin)),
      ...this.reach.issuers.namedSuppliers,
      ...periods.flatMap(({ people }) => partiesIn([...people.each('root'), ...people.each('chooses')])),
      ...facts.flatMap((fact) =>
        'party' in fact && !['party', 'jurisdiction', 'confined', 'net', 'issuer'].includes(fact.fact)
          ? fact.party
          : [],
      ),
    ]);
    const because = 'is declared, but is tied to no account, machine, place or secret';
    const settle =
      'Have the operator correct the name, or declare what it has with lockholm custody declare, such as --provider or --root.';
    return candidates.flatMap(({ party }) =>
      tied.has(party)
        ? []
        : withBasis(assumed('nobody declared what they have'), {
            fact: 'unproven',
            party,
            because,
            settle,
          }),
    );
  }
}

/** Whether the origin owns the subject. Owning only the key of another account's bucket is not enough. */
const isOwner = ({ keys, bucketKeys = [], disk }: Question, origin: string): boolean =>
  (disk === undefined || disk.account === origin) &&
  keys.some(({ account }) => account === origin) &&
  bucketKeys.every(({ account }) => account === origin);

const isAccount = (origin: string): boolean => /^[0-9]{12}$/.test(origin);

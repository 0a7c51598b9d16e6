/**
 * Applies the deployment that the operator has declared to the facts (the input of the custody report's
 * rules) about one key or bucket (the "subject"). It determines which parties (people, companies and roles)
 * work for the data's owner, who hosts each machine, and which jurisdiction each party is subject to.
 * It runs last, so that it covers every party and machine that other collectors add.
 *
 * Only a declaration narrows a party's jurisdictions. A party inherits those of the operator or the owner
 * only if it is known to work for them, as custodians and the holders of a quorum's shares do. But a PKCS#11
 * token or a program that unseals the server may belong to another company. So its holders stay subject to
 * every jurisdiction until their jurisdiction is declared. The same holds for parties of unknown owner or
 * role.
 */

import { assumed, recorded, withBasis } from '@lockholm/custody-rules/basis';
import { UNKNOWN_ROLE } from '@lockholm/custody-rules/defaults';
import {
  type Fact,
  type FactOf,
  type FactWithoutBasis,
  factsOfKind,
  OPERATOR,
  TENANT,
} from '@lockholm/custody-rules/facts';
import { accountAliases, externalParty, OWNER, SLOT_HOLDERS } from '@lockholm/custody-rules/names';
import type { People } from '@lockholm/custody-rules/people';
import { deviceWith, isQuorum } from '@lockholm/custody-rules/server-vocabulary';
import type { Account, FormerJurisdiction } from '@lockholm/platform/auth/accounts';
import type { Machine } from '../../sources/index.ts';
import type { AccessPeriod } from '../shared/exposures.ts';
import { machinesOf } from '../shared/nodes.ts';
import { earlierJurisdictionFacts, earlierOperatorFacts } from './former-parties.ts';

export interface Owners {
  /** The accounts of the subject and of its keys. */
  readonly accounts: readonly Pick<Account, 'id' | 'name' | 'jurisdictions' | 'formerJurisdictions'>[];
  /** The parties that stand for the owners of these accounts. */
  readonly tenants: readonly string[];
}

interface Context {
  readonly accessPeriods: readonly AccessPeriod[];
  readonly people: People;
  readonly machine: Machine;
  readonly accounts: ReadonlyMap<string, Owners['accounts'][number]>;
}

const HOLDERS_ARE_YOURS = 'you run the server, so the holders of its device’s backups work for you';

/** Returns the facts with owners, hosting companies and inherited jurisdictions filled in. */
export function applyDeployment(given: readonly Fact[], context: Context, owners: Owners): readonly Fact[] {
  const { people } = context;
  // The subject counts as self-hosted only if all its accounts are declared as such.
  const selfHostingOf = (account: Owners['accounts'][number]) => declarationOf(people, account);
  const selfHosted = owners.accounts.every(selfHostingOf) ? owners.accounts.map(selfHostingOf)[0] : undefined;
  // 1. Make the subject's owner the tenant, and any other tenant an external party.
  const facts = withOwnerAsTenant(given, people, owners)
    .filter(({ fact }) => fact !== 'selfhosted' && fact !== 'hosted')
    .map((fact) => (isOtherTenant(fact, owners) ? { ...fact, ...externalParty(fact.party) } : fact));
  // 2. If the owner runs the server, give it the operator's people and the other self-hosted accounts.
  const owned = selfHosted ? withOwnAccounts(runByOwner(facts, context, owners, selfHosted), context) : facts;
  // 3. Assume the missing hosting companies, and let parties inherit their group's jurisdictions.
  const withJurisdictions = withInheritedJurisdictions(
    [...owned, ...hostingFacts(owned, context), ...separateFacts(owned, people)],
    context,
    owners,
  );
  // 4. Add the parties that stand for earlier jurisdictions, and for a former operator.
  const { accessPeriods } = context;
  const isSelfHostedIn = ({ people: declared }: AccessPeriod) =>
    owners.accounts.every((account) => declarationOf(declared, account));
  return [
    ...withJurisdictions,
    ...earlierJurisdictionFacts(
      accessPeriods,
      withJurisdictions,
      formerJurisdictionsByParty(owned, context, owners),
    ),
    ...(selfHosted ? earlierOperatorFacts(accessPeriods, withJurisdictions, isSelfHostedIn) : []),
  ];
}

/**
 * Returns the jurisdictions that accounts have removed from their own declarations. Those of the subject's
 * accounts are listed under `OWNER`, and those of the owner's other accounts under each account's party.
 */
function formerJurisdictionsByParty(
  facts: readonly Fact[],
  { accounts }: Context,
  owners: Owners,
): ReadonlyMap<string, readonly FormerJurisdiction[]> {
  const formerOf = (selected: Owners['accounts']) =>
    selected.flatMap(({ formerJurisdictions = [] }) => formerJurisdictions);
  const byParty = new Map<string, readonly FormerJurisdiction[]>();
  for (const { party, kind, owner } of factsOfKind(facts, 'party')) {
    if (kind !== 'other-account' || owner !== TENANT) continue;
    const named = [...accounts.values()].filter(({ id, name }) => accountAliases(id, name).includes(party));
    byParty.set(party, formerOf(named));
  }
  return byParty.set(OWNER, formerOf(owners.accounts));
}

/** Returns the declaration that the owners of the account run the server, if there is one. */
const declarationOf = (people: People, { id, name }: Owners['accounts'][number]) =>
  people.each('selfhosted').find(({ account }) => accountAliases(id, name).includes(account));

/**
 * Whether the fact describes a tenant other than the subject's owner. Such a tenant counts as an external
 * party.
 */
const isOtherTenant = (fact: Fact, { tenants }: Owners): fact is FactOf<'party'> =>
  fact.fact === 'party' && fact.kind === 'tenant' && !tenants.includes(fact.party);

/** If the subject's own account is declared as an external party, replaces that party with the tenant. */
function withOwnerAsTenant(facts: readonly Fact[], people: People, owners: Owners): readonly Fact[] {
  const [account, ...others] = owners.accounts;
  const [tenant] = owners.tenants;
  const aliases = account && others.length === 0 ? accountAliases(account.id, account.name) : [];
  const own = people
    .each('party')
    .find(({ party, kind }) => kind === 'other-account' && aliases.includes(party));
  if (own === undefined || tenant === undefined) return facts;
  return facts.flatMap((fact) => {
    if (!('party' in fact) || fact.party !== own.party) return fact;
    return fact.fact === 'party' ? [] : { ...fact, party: tenant };
  });
}

/**
 * Whether the party approves the operator's actions, or stands only for people who hold shares of the seal.
 */
const isCustodian = ({ party, kind }: Pick<FactOf<'party'>, 'party' | 'kind'>, machine: Machine): boolean =>
  kind === 'approver' ||
  (party === SLOT_HOLDERS && machinesOf(machine).every(({ seal }) => (seal.heldSlots ?? []).every(isQuorum)));

/**
 * Applies the declaration "we run this server". The operator's people then belong to the owner, and the owner
 * is root on the machines. The exceptions can be compelled without the owner: a name with a jurisdiction of
 * its own, and the unnamed custodians or seal holders if their jurisdiction is foreign. The holders of a
 * hardware HSM's backups inherit no jurisdiction, so they count as the owner's people unless theirs is
 * foreign.
 */
function runByOwner(
  facts: readonly Fact[],
  { people, machine }: Context,
  { accounts, tenants }: Owners,
  declaration: FactOf<'selfhosted'>,
): readonly Fact[] {
  const jurisdictionsOf = (parties: readonly string[]) =>
    factsOfKind(facts, 'jurisdiction').flatMap(({ party, jurisdiction }) =>
      parties.includes(party) ? jurisdiction : [],
    );
  const homeJurisdictions = [
    ...jurisdictionsOf([OPERATOR, OWNER, ...tenants, ...people.serversUser]),
    ...accounts.flatMap(({ jurisdictions = [] }) => jurisdictions),
  ];
  const hasForeignJurisdiction = (party: string) =>
    jurisdictionsOf([party]).some((jurisdiction) => !homeJurisdictions.includes(jurisdiction));
  const isAbroad = ({ party, kind }: FactOf<'party'>) =>
    (kind === 'approver' || kind === 'seal-holder') && hasForeignJurisdiction(party);
  const holders = plainBackupHolders(facts)
    .filter((party) => !hasForeignJurisdiction(party))
    .map((party): FactWithoutBasis => ({ fact: 'party', party, kind: UNKNOWN_ROLE, owner: TENANT }));
  const worksForOwner = (fact: FactOf<'party'>) =>
    fact.owner === OPERATOR &&
    (isCustodian(fact, machine) || people.worksForOperator(fact.party)) &&
    !isAbroad(fact) &&
    !people.isSeparate(fact.party);
  const roots = machinesOf(machine).flatMap(({ host }) =>
    tenants.map((party): FactWithoutBasis => ({ fact: 'root', party, host })),
  );
  return [
    ...facts.map((fact) =>
      fact.fact === 'party' && worksForOwner(fact) ? { ...fact, owner: TENANT } : fact,
    ),
    ...withBasis(assumed(HOLDERS_ARE_YOURS, 'holders-are-yours'), ...holders),
    declaration,
    ...withBasis(declaration.basis, ...roots),
  ];
}

/**
 * Marks the parties that have a role on the owner's side, such as an HSM user, but may be other companies.
 */
const separateFacts = (facts: readonly Fact[], people: People): readonly Fact[] =>
  factsOfKind(facts, 'party').flatMap(({ party, kind, owner, basis }) =>
    owner === TENANT && kind !== TENANT && kind !== 'other-account' && people.isSeparate(party)
      ? { fact: 'separate', party, basis }
      : [],
  );

/**
 * Treats all accounts that are declared as self-hosted as having the same owner. Each keeps its own
 * jurisdictions.
 */
function withOwnAccounts(facts: readonly Fact[], { people, accounts }: Context): readonly Fact[] {
  const declared = people.each('selfhosted').map(({ account }) => account);
  const own = [...accounts.values()].filter(({ id, name }) =>
    accountAliases(id, name).some((alias) => declared.includes(alias)),
  );
  return facts.flatMap((fact): readonly Fact[] => {
    if (fact.fact !== 'party' || fact.kind !== 'other-account') return [fact];
    const account = own.find(({ id, name }) => accountAliases(id, name).includes(fact.party));
    if (account === undefined) return [fact];
    const jurisdictions = (account.jurisdictions ?? []).map(
      (jurisdiction) => ({ fact: 'jurisdiction', party: fact.party, jurisdiction }) as const,
    );
    return [{ ...fact, owner: TENANT }, ...withBasis(recorded('store'), ...jurisdictions)];
  });
}

/**
 * Assumes a hosting company for each machine that has none declared. There is one exception: the operator's
 * machines, while no jurisdiction is declared. The operator is then subject to every jurisdiction and has the
 * same access, so the company would change no answer.
 */
function hostingFacts(facts: readonly Fact[], { people, machine }: Context): readonly Fact[] {
  const kind = 'host-provider';
  const ownersParties = factsOfKind(facts, 'party').flatMap(({ party, owner }) =>
    owner === TENANT ? party : [],
  );
  const ownersHosts = factsOfKind(facts, 'root').flatMap(({ party, host }) =>
    ownersParties.includes(party) ? host : [],
  );
  const known = [
    // A declaration about an unknown machine, such as the one before a move, says nothing about the server's
    // machine.
    ...people.each('provider'),
    ...factsOfKind(facts, 'provider').filter(({ host }) => host !== machine.host),
  ];
  const undeclaredHosts = new Set(
    [...factsOfKind(facts, 'proc'), ...factsOfKind(facts, 'place')]
      .flatMap(({ host }) => host ?? [])
      .filter((host) => people.each('jurisdiction').length > 0 || ownersHosts.includes(host)),
  ).difference(new Set(known.map(({ host }) => host)));
  if (undeclaredHosts.size === 0) return [];
  // A hosting company that is declared without a machine may provide any of these machines.
  const companiesWithoutMachine = people
    .of(kind)
    .filter((name) => known.every(({ party }) => party !== name));
  const parties = [...new Set([kind, ...companiesWithoutMachine])];
  return withBasis(
    assumed('nobody declared whose machine this is, so it counts as rented'),
    { fact: 'party', party: kind, kind, owner: kind },
    ...[...undeclaredHosts].flatMap((host) =>
      parties.map((party) => ({ fact: 'provider', party, host }) as const),
    ),
  );
}

/**
 * Gives the jurisdictions that are declared for the groups `operator` and `owner` to the members of those
 * groups.
 */
function withInheritedJurisdictions(
  facts: readonly Fact[],
  { people, machine }: Context,
  owners: Owners,
): readonly Fact[] {
  const jurisdictions = Map.groupBy(factsOfKind(facts, 'jurisdiction'), ({ party }) => party);
  const ofGroup = (name: string) => jurisdictions.get(name) ?? [];
  // Owners who run the server themselves are its operator, so one declaration is enough for both.
  const asOperator = factsOfKind(facts, 'selfhosted').length > 0 ? ofGroup(OPERATOR) : [];
  const ofAccounts = owners.accounts
    .map(({ jurisdictions: own = [] }) => [
      ...ofGroup(OWNER),
      ...own.map((jurisdiction) => ({ jurisdiction, basis: recorded('store') })),
    ])
    .map((declared) => (declared.length > 0 ? declared : asOperator));
  // If any account has no jurisdiction, the owner gets none, and so is subject to every jurisdiction.
  const ofOwner = ofAccounts.every((each) => each.length > 0) ? ofAccounts.flat() : [];
  const ofOwnersPeople = [
    ...ofOwner,
    ...(owners.accounts.length === 1 ? owners.tenants.flatMap(ofGroup) : []),
  ];
  const inheritedBy = ({ party, kind, owner }: FactOf<'party'>) => {
    if (owners.tenants.includes(party)) return ofOwner;
    // An administrator may be declared under the name of the group.
    const hasOwn = jurisdictions.has(party) && party !== OPERATOR;
    if (hasOwn || kind === UNKNOWN_ROLE || people.isUnnamed(party)) return [];
    const worksForOperator =
      (isCustodian({ party, kind }, machine) || people.worksForOperator(party)) &&
      (owner === OPERATOR || owner === TENANT);
    return [...(worksForOperator ? ofGroup(OPERATOR) : []), ...(owner === TENANT ? ofOwnersPeople : [])];
  };
  return [
    ...facts.filter(
      (fact) => fact.fact !== 'jurisdiction' || (fact.party !== OPERATOR && fact.party !== OWNER),
    ),
    ...factsOfKind(facts, 'party').flatMap((fact) =>
      inheritedBy(fact).map(
        ({ jurisdiction, basis }): Fact => ({ fact: 'jurisdiction', party: fact.party, jurisdiction, basis }),
      ),
    ),
  ];
}

/**
 * Returns the declared holders of hardware backups about whom nothing else is known, except perhaps their
 * jurisdiction.
 */
function plainBackupHolders(facts: readonly Fact[]): readonly string[] {
  const holders = new Set(factsOfKind(facts, 'hardware').map(({ party }) => party));
  if (holders.size === 0) return [];
  const stored = factsOfKind(facts, 'stored');
  for (const fact of facts) {
    const isBackup = fact.fact === 'holder' && deviceWith(stored, fact.secret) !== undefined;
    if ('party' in fact && fact.fact !== 'hardware' && fact.fact !== 'jurisdiction' && !isBackup)
      holders.delete(fact.party);
  }
  return [...holders];
}

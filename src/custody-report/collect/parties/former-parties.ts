/**
 * Produces the custody report's facts (the input of its rules) about the past: parties (people, companies and
 * roles) that the operator no longer declares, and jurisdictions that no longer apply to a party.
 * They still count, because a secret that was copied cannot be taken back. An "exposure" (an `ever` fact)
 * records that a party could have copied a secret in a period.
 */

import { recorded, toIsoTime, withBasis } from '@lockholm/custody-rules/basis';
import { partiesIn } from '@lockholm/custody-rules/defaults';
import {
  distinctFacts,
  type Fact,
  type FactOf,
  type FactWithoutBasis,
  factsOfKind,
  OPERATOR,
  TENANT,
} from '@lockholm/custody-rules/facts';
import { parseJurisdiction } from '@lockholm/custody-rules/jurisdictions';
import {
  COMMAND,
  credentialName,
  earlierPartyName,
  OWNER,
  TLS_ENDPOINT,
} from '@lockholm/custody-rules/names';
import type { People } from '@lockholm/custody-rules/people';
import { SERVER_ROLES } from '@lockholm/custody-rules/placeholders';
import type { FormerJurisdiction } from '@lockholm/platform/auth/accounts';
import { type AccessPeriod, accessSpans, fillFromNext, secretHolders } from '../shared/exposures.ts';

/** A former party of these kinds keeps its kind, so that a question about the provider includes it. */
const PROVIDER_KINDS: readonly string[] = [
  'host-provider',
  'backup-provider',
  'database-provider',
  TLS_ENDPOINT,
];

const formerKind = (kind = ''): string => (PROVIDER_KINDS.includes(kind) ? kind : 'former-administrator');

const isServerRole = (party: string): boolean => SERVER_ROLES.some((role) => role === party);

/**
 * Returns facts about parties that once had access but have been removed or replaced. A former holder of a
 * secret, such as the seal, still counts as having it, because it cannot be proved that no copy is left. The
 * same applies to shares and earlier quorums: splitting a secret again does not invalidate its old shares.
 *
 * @param suppliers The former suppliers of the signing keys of OIDC issuers. They are no longer declared,
 *   although `facts` may name them as holders of sessions.
 */
export function formerFacts(
  accessPeriods: readonly AccessPeriod[],
  facts: readonly Fact[],
  suppliers: readonly string[],
): readonly Fact[] {
  const before = accessPeriods.slice(0, -1);
  const formerHolders = before.flatMap(({ people, holdersAtWorst }) => [
    ...secretHolders(people),
    ...holdersAtWorst,
  ]);
  const quorums = before.flatMap(({ people }) => people.each('quorum'));
  const present = new Set(partiesIn(facts.filter(({ fact }) => fact !== 'ever')));
  const known = [
    ...before.flatMap(({ partiesWithAccess }) => partiesWithAccess),
    ...[...formerHolders, ...factsOfKind(facts, 'ever')].map(({ party }) => party),
  ];
  const formerParties = new Set([
    ...known.filter((party) => !present.has(party)),
    ...suppliers.filter((party) => present.has(party)),
  ]);
  const jurisdictions = before
    .flatMap(({ people }) => people.each('jurisdiction'))
    .filter(({ party }) => formerParties.has(party));
  const kinds = new Map(
    before.flatMap(({ people }) => people.each('party').map(({ party, kind }) => [party, kind])),
  );
  const former = [...formerParties].map(
    (party): FactWithoutBasis => ({
      fact: 'party',
      party,
      // A placeholder is named after its kind.
      kind: formerKind(kinds.get(party) ?? party),
      // The placeholder of a role still belongs to the operator after the role's people are declared by name.
      owner: isServerRole(party) ? OPERATOR : party,
    }),
  );
  return [...withBasis(recorded('store'), ...former), ...jurisdictions, ...formerHolders, ...quorums];
}

/**
 * Returns facts about parties whose jurisdiction has changed since an exposure. The earlier government may
 * have obtained the secret at the time, but cannot compel the party now. So the exposure is repeated for a
 * separate party that has the earlier jurisdiction and no other access. That separate party also gets the
 * secrets and shares that the party was declared to hold at the time. Facts without a date are copied too:
 * the doubts about the party, and its shares as an HSM administrator or custodian.
 *
 * `facts` MUST have the current jurisdictions of all parties, including inherited ones.
 *
 * @param removed The jurisdictions that accounts have removed from their own declarations, by party or
 *   `OWNER`.
 */
export function earlierJurisdictionFacts(
  accessPeriods: readonly AccessPeriod[],
  facts: readonly Fact[],
  removed: ReadonlyMap<string, readonly FormerJurisdiction[]>,
): readonly Fact[] {
  const presentJurisdictions = Map.groupBy(factsOfKind(facts, 'jurisdiction'), ({ party }) => party);
  const exposures = Map.groupBy(factsOfKind(facts, 'ever'), ({ party }) => party);
  const [selfHosted] = factsOfKind(facts, 'selfhosted');
  const kinds = new Map(factsOfKind(facts, 'party').map(({ party, kind }) => [party, kind]));
  // A party without a jurisdiction is already subject to every jurisdiction.
  return [...presentJurisdictions].flatMap(([name, jurisdictions]) => {
    const history = jurisdictionHistory(accessPeriods, name, kinds.get(name), selfHosted?.account, removed);
    // For each access period, the jurisdictions that applied to the party then, and no longer do.
    const ended = history.map((each) =>
      each.filter(
        ({ fact }) => !jurisdictions.some(({ jurisdiction }) => jurisdiction === fact.jurisdiction),
      ),
    );
    const distinctJurisdictions = new Map(ended.flat().map((each) => [jurisdictionKey(each), each]));
    return [...distinctJurisdictions].flatMap(([key, jurisdiction]) => {
      const applies = (_: AccessPeriod, index: number) =>
        ended[index]?.map(jurisdictionKey).includes(key) === true;
      const held = accessPeriods
        .filter(applies)
        .flatMap(({ people, holdersAtWorst }) => [...secretHolders(people), ...holdersAtWorst])
        .filter(({ party }) => party === name);
      const exposed = [
        ...(exposures.get(name) ?? []),
        ...undatedExposures(accessPeriods, facts, name, kinds.get(name)),
      ].flatMap((each) => (jurisdiction.until === undefined ? each : clip(each, 0, jurisdiction.until)));
      const doubts = factsOfKind(facts, 'unproven').filter(({ party }) => party === name);
      // Copy shares only if the jurisdiction was the party's own. If it was inherited from a group, such as
      // the operator, the group's exposures already include the secrets that a quorum yields.
      const shares = factsOfKind(facts, 'share').filter(
        ({ party, basis }) =>
          party === name && party === jurisdiction.fact.party && basis.basis === 'enforced',
      );
      const kept = [...during(accessPeriods, applies, exposed), ...held, ...doubts, ...shares];
      return distinctFacts(underEarlierJurisdiction(kinds.get(name), jurisdiction, kept));
    });
  });
}

/** A jurisdiction that applied to a party in an access period. */
interface PastJurisdiction {
  readonly fact: FactOf<'jurisdiction'>;
  /** Whether it applied to the party as the data's owner, or as one of those who ran the owner's server. */
  readonly isOwners: boolean;
  /** When an account removed it, which can be within a period. In milliseconds since the epoch. */
  readonly until?: number;
}

/**
 * Returns a party's jurisdictions in each access period. The first declaration of a jurisdiction also applies
 * to the periods before it.
 *
 * @param ownAccount The owner's account, if the owner now runs the server.
 */
function jurisdictionHistory(
  accessPeriods: readonly AccessPeriod[],
  party: string,
  kind: string | undefined,
  ownAccount: string | undefined,
  removed: ReadonlyMap<string, readonly FormerJurisdiction[]>,
): readonly (readonly PastJurisdiction[])[] {
  const isTenant = kind === TENANT;
  const isSelfHosted = (people: People) =>
    people.each('selfhosted').some(({ account }) => account === ownAccount);
  const ofParty = accessPeriods.map(({ people }) =>
    jurisdictionsOf(people, party).map((fact) => ({
      fact,
      isOwners: isTenant || (isSelfHosted(people) && (fact.party === OPERATOR || isServerRole(fact.party))),
    })),
  );
  const ofOwner = accessPeriods.map(({ people }) => {
    const declared = jurisdictionsOf(people, OWNER);
    return declared.length === 0 && isSelfHosted(people) ? jurisdictionsOf(people, OPERATOR) : declared;
  });
  const [filledOfParty, filledOfOwner] = [fillFromNext(ofParty), fillFromNext(ofOwner)];
  return accessPeriods.map(({ people, from }, index) => {
    const declared = filledOfParty[index] ?? [];
    const runsOwnServer = isSelfHosted(people) && people.worksForOperator(party);
    const inherits = isTenant || (runsOwnServer && declared.every(({ fact }) => fact.party !== party));
    const inherited = inherits ? (filledOfOwner[index] ?? []) : [];
    const name = inherits ? OWNER : party;
    const ofAccounts = (removed.get(name) ?? [])
      .filter(({ until }) => index === 0 || from < until)
      .map(
        ({ jurisdiction, until }): PastJurisdiction => ({
          fact: { fact: 'jurisdiction', party: name, jurisdiction, basis: recorded('store') },
          isOwners: true,
          until,
        }),
      );
    return [...declared, ...inherited.map((fact) => ({ fact, isOwners: true })), ...ofAccounts];
  });
}

/**
 * Returns exposures for the secrets that a party holds because of its role, such as the credentials of a
 * partner account or of an HSM user. Nothing records when the party got them, so it counts as always having
 * had them. The operator's people and the holders of the owner's access keys get their secrets from the
 * server, so their exposures are limited to the time in which the server has had each secret.
 */
function undatedExposures(
  accessPeriods: readonly AccessPeriod[],
  facts: readonly Fact[],
  party: string,
  kind: string | undefined,
): readonly FactOf<'ever'>[] {
  const people = accessPeriods.at(-1)?.people;
  const isDeclared = (secret: string) =>
    people?.each('holder').some((fact) => fact.party === party && fact.secret === secret);
  const isFromServer = (secret: string) =>
    kind === 'root-credential' ||
    (kind === TENANT && secret.startsWith(credentialName(''))) ||
    people?.worksForOperator(party);
  return [
    ...factsOfKind(facts, 'holder'),
    ...factsOfKind(facts, 'sole').map((fact) => ({ ...fact, secret: fact.material })),
  ]
    .filter((fact) => fact.party === party && fact.secret !== COMMAND && !isDeclared(fact.secret))
    .flatMap(({ secret, basis }): readonly FactOf<'ever'>[] =>
      isFromServer(secret)
        ? factsOfKind(facts, 'ever').flatMap((fact) => (fact.material === secret ? { ...fact, party } : []))
        : [{ fact: 'ever', party, material: secret, basis }],
    );
}

const jurisdictionKey = ({ fact, isOwners, until = Infinity }: PastJurisdiction): string =>
  `${fact.jurisdiction} ${isOwners ? OWNER : fact.party} ${until}`;

/**
 * Returns the parts of the exposures that lie in the selected periods. The first period includes the time
 * before it. Consecutive periods are joined, so that a long history does not add facts.
 */
function during(
  accessPeriods: readonly AccessPeriod[],
  isSelected: (period: AccessPeriod, index: number) => boolean,
  exposures: readonly FactOf<'ever'>[],
): readonly FactOf<'ever'>[] {
  const start = accessPeriods[0]?.from;
  return accessSpans(accessPeriods, (period, index) =>
    isSelected(period, index) ? ['selected'] : [],
  ).flatMap(({ from, to }) => exposures.flatMap((each) => clip(each, from === start ? 0 : from, to)));
}

/**
 * Returns facts about the time in which the owner, who now runs the server, was the operator's customer. The
 * operator's people count as the owner's now. So their exposures of that time are repeated for a separate
 * party, which belongs to the operator and has the jurisdictions of that time.
 *
 * That time consists of the periods that are declared as `hosted`, and of those after the owner's
 * `selfhosted` declaration was removed. The first declaration of either kind also applies to the periods
 * before it.
 */
export function earlierOperatorFacts(
  accessPeriods: readonly AccessPeriod[],
  facts: readonly Fact[],
  isSelfHostedIn: (period: AccessPeriod) => boolean,
): readonly Fact[] {
  const first = accessPeriods.find((each) => isSelfHostedIn(each) || each.people.each('hosted').length > 0);
  if (first === undefined) return [];
  const wasCustomer = (period: AccessPeriod) => !isSelfHostedIn(period.from < first.from ? first : period);
  const exposed = Map.groupBy(factsOfKind(facts, 'ever'), ({ party }) => party);
  const asCustomer = accessPeriods.filter(wasCustomer);
  return factsOfKind(facts, 'party').flatMap(({ party: name, owner }) => {
    const periods = asCustomer.filter(({ people }) => people.worksForOperator(name));
    if (owner !== TENANT || periods.length === 0) return [];
    const exposures = during(accessPeriods, wasCustomer, exposed.get(name) ?? []);
    if (exposures.length === 0) return [];
    // If no jurisdiction was declared in that time, the party is subject to every jurisdiction.
    const jurisdictions = new Map(
      periods.flatMap(({ people }) => jurisdictionsOf(people, name).map((each) => [each.jurisdiction, each])),
    );
    const party = `the former operator’s ${name}`;
    return [
      ...withBasis(recorded('store'), { fact: 'party', party, kind: formerKind(), owner: OPERATOR }),
      ...[...jurisdictions.values(), ...exposures].map((fact) => ({ ...fact, party })),
    ];
  });
}

/**
 * Returns the valid jurisdictions that were declared for a party. The operator's people inherit the
 * operator's jurisdictions.
 */
function jurisdictionsOf(people: People, party: string): readonly FactOf<'jurisdiction'>[] {
  const declaredFor = (name: string) =>
    people
      .each('jurisdiction')
      .filter((fact) => fact.party === name && parseJurisdiction(fact.jurisdiction) !== undefined);
  const own = declaredFor(party);
  return own.length === 0 && people.worksForOperator(party) ? declaredFor(OPERATOR) : own;
}

/** Returns the part of an exposure between two times, in milliseconds since the epoch, if there is one. */
function clip(exposure: FactOf<'ever'>, from: number, to: number): readonly FactOf<'ever'>[] {
  const first = Math.max(from, exposure.from === undefined ? 0 : Date.parse(exposure.from));
  const last = Math.min(to, exposure.to === undefined ? Infinity : Date.parse(exposure.to));
  if (first >= last) return [];
  return [
    {
      ...exposure,
      ...(first > 0 && { from: toIsoTime(first) }),
      ...(last !== Infinity && { to: toIsoTime(last) }),
    },
  ];
}

/** Creates the separate party for an earlier jurisdiction, and copies the facts in `kept` to it. */
function underEarlierJurisdiction(
  kind: string | undefined,
  { fact: jurisdiction, isOwners }: PastJurisdiction,
  kept: readonly (FactOf<'ever'> | FactOf<'holder'> | FactOf<'share'> | FactOf<'unproven'>)[],
): readonly Fact[] {
  if (kept.length === 0) return [];
  const isOperator = jurisdiction.party === OPERATOR;
  const name = isOwners ? 'the owner' : isOperator ? 'the operator' : jurisdiction.party;
  const party = earlierPartyName(name, jurisdiction.jurisdiction);
  return [
    ...withBasis(recorded('store'), {
      fact: 'party',
      party,
      kind: formerKind(kind),
      owner: isOwners ? TENANT : isOperator ? OPERATOR : party,
    }),
    ...[jurisdiction, ...kept].map((fact) => ({ ...fact, party })),
  ];
}

/**
 * Validates declarations against what the server observes. A declaration is a statement by the operator about
 * something that the server cannot see, such as who is root on a machine, or which jurisdiction a party (a
 * person, company or role) is subject to.
 */

import { didYouMean } from '@lockholm/base/text/did-you-mean';
import { partiesIn } from '@lockholm/custody-rules/defaults';
import { type Fact, type FactName, OPERATOR, TENANT } from '@lockholm/custody-rules/facts';
import { parseJurisdiction, unknownJurisdiction } from '@lockholm/custody-rules/jurisdictions';
import {
  API_PROCESS,
  backupName,
  builtInParties,
  DATA_FOLDER,
  DATABASE,
  type Names,
  OFF_SITE_BACKUP,
  OWNER,
  RECOVERY_FOLDER,
  SEAL,
  THIS,
  TLS_ENDPOINT,
} from '@lockholm/custody-rules/names';
import { isPlaceholder } from '@lockholm/custody-rules/placeholders';
import type { Machine } from '../../sources/index.ts';
import { presentName } from './nodes.ts';
import type { InvalidDeclaration } from './notes.ts';

/** The names that exist on the server, against which declarations are checked. */
export interface KnownNames extends Names {
  /** The name of the server's machine. */
  readonly host: string;
  /** The names that it had before, unless another machine has them now. */
  readonly earlierNames?: readonly string[];
  readonly user: string;
  /** The hosts and users of a high-availability cluster's current and former nodes. */
  readonly nodes?: Pick<NonNullable<Machine['nodes']>, 'present' | 'ever'> | undefined;
  /** The machines that are or were key hosts. */
  readonly keyHosts?: readonly string[];
  /** The names of each account. */
  readonly accounts: readonly (readonly string[])[];
  readonly custodians: readonly string[];
  /** The parties of all declarations so far. A former party still counts for the keys of its time. */
  readonly earlierParties?: readonly string[];
  /** The places that still exist at their original location. */
  readonly present: readonly string[];
}

export interface CheckedDeclarations {
  readonly facts: readonly Fact[];
  /** Worst-case readings of invalid declarations. They do not replace any default assumption. */
  readonly atWorst: readonly Fact[];
  /** One warning for each invalid declaration, with the reason. */
  readonly warnings: readonly InvalidDeclaration[];
}

/**
 * Validates declarations, which never override what the server observes. If a declaration gives a party
 * access to something unknown, it is read as access to the server itself, so that a typo cannot hide that
 * access.
 */
export function checkDeclarations(given: readonly Fact[], known: KnownNames): CheckedDeclarations {
  const declared = withOneNameForAccounts(given, known);
  // In a declaration, the host name `this` means the server's machine.
  const resolved = declared.map((fact) =>
    'host' in fact && fact.host !== undefined
      ? { ...fact, host: fact.host === THIS ? known.host : presentName(known, fact.host) }
      : fact,
  );
  const parties = new Set([
    ...builtInParties,
    ...known.custodians,
    ...partiesIn(resolved.filter(({ fact }) => fact !== 'jurisdiction' && fact !== 'confined')),
  ]);
  // Declaring a jurisdiction for an account also declares that account as a party.
  for (const fact of declared) {
    if (fact.fact !== 'jurisdiction' || parties.has(fact.party)) continue;
    const { party, basis } = fact;
    if (!known.accounts.flat().includes(party)) continue;
    parties.add(party);
    resolved.push({ fact: 'party', party, kind: 'other-account', owner: party, basis });
  }
  // Declaring that a known place is on a host makes that host a valid name.
  const declaredHosts = resolved.flatMap((fact) =>
    fact.fact === 'place' && known.places.includes(fact.place) ? [fact.host ?? known.host] : [],
  );
  const nodes = known.nodes?.present ?? [];
  const names = {
    ...known,
    hosts: [known.host, ...known.hosts, ...declaredHosts, ...nodes.map(({ host }) => host)],
    users: [...known.users, ...nodes.map(({ user }) => user)],
  };
  // In a high-availability cluster, a declaration about `this` also applies to the other nodes.
  const onEachNode = declared.flatMap((fact) =>
    'host' in fact && fact.host === THIS && fact.fact !== 'place'
      ? nodes.flatMap(({ host }) => (host === known.host ? [] : { ...fact, host }))
      : [],
  );
  const checked = resolved.map((fact) => checkedFact(fact, names, parties, declared));
  return {
    facts: [
      ...checked.flatMap(({ effectiveFact, because }) =>
        because === undefined ? (effectiveFact ?? []) : [],
      ),
      ...onEachNode,
    ],
    atWorst: checked.flatMap(({ effectiveFact, because }) =>
      because === undefined ? [] : (effectiveFact ?? []),
    ),
    warnings: checked.flatMap(({ effectiveFact, because }, index) => {
      const written = given[index];
      if (because === undefined || written === undefined) return [];
      return { kind: 'invalid-declaration', written, because, effectiveFact } as const;
    }),
  };
}

/**
 * Gives each account one name in all declarations: its ID or its name, whichever a declaration uses first.
 */
function withOneNameForAccounts(declared: readonly Fact[], { accounts }: KnownNames): readonly Fact[] {
  const used = declared.flatMap((fact) =>
    'party' in fact && !builtInParties.includes(fact.party) ? fact.party : [],
  );
  const first = new Map<string, string>();
  for (const aliases of accounts) {
    const names = used.filter((name) => aliases.includes(name));
    for (const name of names) first.set(name, names[0] ?? name);
  }
  return declared.map((fact) => {
    if (!('party' in fact)) return fact;
    const party = first.get(fact.party) ?? fact.party;
    return fact.fact === 'party' && fact.owner === fact.party
      ? { ...fact, party, owner: party }
      : { ...fact, party };
  });
}

interface CheckedFact {
  /** The fact to use, or undefined if the declaration is ignored. */
  readonly effectiveFact?: Fact;
  /** Why the declaration is invalid. Undefined if it is valid. */
  readonly because?: string;
}

function checkedFact(
  fact: Fact,
  known: KnownNames,
  parties: ReadonlySet<string>,
  all: readonly Fact[],
): CheckedFact {
  switch (fact.fact) {
    case 'party':
      return checkedOwner(fact, parties);
    case 'jurisdiction':
      return parties.has(fact.party) ||
        isPlaceholder(fact.party) ||
        known.earlierParties?.includes(fact.party)
        ? checkedJurisdiction(fact)
        : unknownParty(fact.party, parties);
    case 'confined':
      return parties.has(fact.party) ? { effectiveFact: fact } : unknownParty(fact.party, parties);
    case 'selfhosted':
      return known.accounts.flat().includes(fact.account)
        ? { effectiveFact: fact }
        : { because: `there is no account ${fact.account}` };
    case 'place':
      return checkedPlace(fact, known);
    case 'retention':
      return fact.place === DATABASE ? checkedNames(fact, known) : { because: `only ${DATABASE} has one` };
    case 'pruned':
      return fact.place === backupName(OFF_SITE_BACKUP)
        ? checkedNames(fact, known)
        : { because: `it applies only to ${backupName(OFF_SITE_BACKUP)}` };
    case 'reader':
      // The folder has a copy of the seal, and ../secrets/recovery-folder.ts gives its holder the rest.
      return fact.place === RECOVERY_FOLDER
        ? { effectiveFact: { fact: 'holder', party: fact.party, secret: SEAL, basis: fact.basis } }
        : checkedNames(fact, known);
    case 'share':
      return checkedShare(fact, known, all);
    default:
      return checkedNames(fact, known);
  }
}

const unknownParty = (name: string, parties: ReadonlySet<string>): CheckedFact => ({
  because: `nobody is called ${name}${didYouMean(name, [...parties])}`,
});

/**
 * Checks a jurisdiction. An unrecognised one is kept as written, and custody-rules/rules/authority.ts treats
 * it as every jurisdiction.
 */
function checkedJurisdiction(fact: Fact & { readonly fact: 'jurisdiction' }): CheckedFact {
  const jurisdiction = parseJurisdiction(fact.jurisdiction);
  return jurisdiction === undefined
    ? { effectiveFact: fact, because: unknownJurisdiction(fact.jurisdiction) }
    : { effectiveFact: { ...fact, jurisdiction } };
}

/**
 * Checks a party's owner. If the owner is unknown, the party belongs to the operator. A named party that
 * terminates TLS is a company of its own, and so never inherits the operator's jurisdictions.
 */
function checkedOwner(fact: Fact & { readonly fact: 'party' }, parties: ReadonlySet<string>): CheckedFact {
  const { party, kind, owner } = fact;
  if (kind === TLS_ENDPOINT && party !== kind) return { effectiveFact: { ...fact, owner: party } };
  if (owner !== OWNER && parties.has(owner)) return { effectiveFact: fact };
  return {
    effectiveFact: { ...fact, owner: OPERATOR },
    because: `an owner must be ${OPERATOR}, ${TENANT} or a declared name, and ${owner} is none of these`,
  };
}

function checkedPlace(fact: Fact & { readonly fact: 'place' }, known: KnownNames): CheckedFact {
  if (!known.places.includes(fact.place)) return { because: `there is no place ${fact.place}` };
  if (fact.until === undefined || !known.present.includes(fact.place)) return { effectiveFact: fact };
  const { until: _, ...there } = fact;
  return { effectiveFact: there, because: `${fact.place} is still where it was` };
}

/**
 * Checks a share of a split secret. If no quorum is declared, one share may be enough, so it counts as the
 * whole secret.
 */
function checkedShare(
  fact: Fact & { readonly fact: 'share' },
  known: KnownNames,
  all: readonly Fact[],
): CheckedFact {
  if (all.some((other) => other.fact === 'quorum' && other.secret === fact.secret))
    return checkedNames(fact, known);
  return {
    because: `no quorum is declared for ${fact.secret}`,
    ...checkedNames({ ...fact, fact: 'holder' }, known),
  };
}

/** A field of a declaration that names something on the server, with the valid names (`all`). */
interface NameField {
  readonly kind: string;
  readonly all: (known: KnownNames) => readonly string[];
  /** Returns the worst-case replacement for an unknown name. */
  readonly worst: (known: KnownNames) => string;
}
const fields: Readonly<Record<string, NameField>> = {
  host: { kind: 'machine', all: ({ hosts }) => hosts, worst: ({ host }) => host },
  user: { kind: 'user of the server', all: ({ users }) => users, worst: ({ user }) => user },
  process: { kind: 'process', all: ({ processes }) => processes, worst: () => API_PROCESS },
  place: { kind: 'place', all: ({ places }) => places, worst: () => DATA_FOLDER },
  secret: { kind: 'secret', all: ({ secrets }) => secrets, worst: () => SEAL },
};
/**
 * Facts that give a party access. All others restrict access, and are ignored if they name something unknown.
 */
const grantingFacts: readonly FactName[] = [
  'root',
  'provider',
  'account',
  'net',
  'holder',
  'share',
  'reader',
];
/** Material ids are too many to look up, so only their format is checked. */
const MATERIAL = /^(?:[0-9a-f]{64}$|hsm-keys?:)/;

function checkedNames(fact: Fact, known: KnownNames): CheckedFact {
  const values: Readonly<Record<string, unknown>> = { ...fact };
  const wrong = Object.entries(fields).find(([field, { all }]) => {
    const name = values[field];
    return typeof name === 'string' && !all(known).includes(name) && !MATERIAL.test(name);
  });
  if (wrong === undefined) return { effectiveFact: fact };
  const [field, { kind, worst }] = wrong;
  const hint = field === 'host' ? `: this one is called ${known.host}, or ${THIS}` : '';
  const because = `there is no ${kind} ${String(values[field])}${hint}`;
  if (!grantingFacts.includes(fact.fact)) return { because };
  // A share of an unknown secret has no known quorum, so treat it as the whole secret.
  const name = fact.fact === 'share' ? 'holder' : fact.fact;
  return { effectiveFact: { ...fact, fact: name, [field]: worst(known) } as Fact, because };
}

/**
 * Lists the worst-case assumptions that a custody report had to make, because the operator has not declared
 * something that the server cannot observe, such as who hosts the machine. Each comes with the
 * `lockholm custody declare` command that would replace it.
 *
 * The input is the report's facts: statements such as "this person is root on that host", each marked as
 * declared, assumed or otherwise established.
 */
import { quoteForShell } from '../../../../base/text/printable.ts';
import { OPERATORS_HOST, withDefaults } from '../../../../custody/defaults.ts';
import type { Fact, Facts } from '../../../../custody/facts.ts';
import { factsOfKind, isAttacker, partyKinds } from '../../../../custody/facts.ts';
import { API_PROCESS, credentialName, issuerParty, SLOT_HOLDERS } from '../../../../custody/names.ts';
import { tenantKinds } from '../../../../custody/party-names.ts';
import { canHaveJurisdiction, SERVER_ROLES, undeclaredIssuers } from '../../../../custody/placeholders.ts';

export interface Assumption {
  /** The topic, such as `who is root on the machine`. */
  readonly about: string;
  readonly assumed: string;
  /** The names of the people, companies, machines or secrets concerned. */
  readonly names: readonly string[];
  /** The command that declares it for one of the names. Words in capitals are placeholders. */
  readonly declare: string;
}

export type DeclareOption = '--jurisdiction COUNTRY' | '--provider NAME' | '--jurisdiction owner=COUNTRY';

interface Topic extends Omit<Assumption, 'names' | 'declare'> {
  readonly names: (facts: readonly Fact[]) => readonly string[];
  readonly declare: (name: string) => string;
}

const ABOUT_JURISDICTIONS = 'who is under which jurisdiction';
const ABOUT_HOSTING = 'who rents the machine out';

const displayedTopics = new Map([
  [ABOUT_JURISDICTIONS, 'which jurisdictions apply'],
  [ABOUT_HOSTING, 'who the hosting provider is'],
  ['who the people are', 'who holds each role'],
]);

/** Returns the displayed text for an `about`, whose value identifies the topic in saved reports. */
export const topicText = (about: string): string => displayedTopics.get(about) ?? about;

/** Whether a report had to assume the hosting provider of `host`, because none is declared. */
export const isHostingAssumed = (all: readonly Assumption[], host: string): boolean =>
  all.some(({ about, names }) => about === ABOUT_HOSTING && names.includes(host));

/**
 * Returns the options of `lockholm custody declare` that are still needed for the operator, the hosting
 * provider and the data's owner, the most important first.
 */
export function missingOptions(all: readonly Assumption[]): readonly DeclareOption[] {
  const withoutJurisdiction = all.find(({ about }) => about === ABOUT_JURISDICTIONS)?.names ?? [];
  const options = [
    // Skip `root`. Once administrators are named, the placeholder `root` stands for their predecessors, to
    // whom a new jurisdiction does not apply.
    ['--jurisdiction COUNTRY', SERVER_ROLES.filter((role) => role !== 'root')],
    ['--provider NAME', ['host-provider']],
    ['--jurisdiction owner=COUNTRY', tenantKinds],
  ] as const;
  return options.flatMap(([option, parties]) =>
    parties.some((party) => withoutJurisdiction.includes(party)) ? option : [],
  );
}

/** Returns the command with these options. */
export const declareCommand = (...options: readonly string[]): string =>
  ['lockholm custody declare', ...options.map(quoteForShell)].join(' ');
/** Returns the command that declares a party's jurisdiction. */
export const declareJurisdiction = (party: string): string =>
  declareCommand('--jurisdiction', `${party}=COUNTRY`);
/** Returns the command that declares who runs an OIDC issuer. */
export const declareIssuer = (issuer: string): string => declareCommand('--issuer', `https://${issuer}=NAME`);
/** Returns the command that declares the only outside holder of a material. */
export const soleHolderAdvice = (material: string, party = 'NAME'): string =>
  declareCommand('--only-copy', `${material}=${party}`);

/**
 * Whether a host is a real machine. Places without a machine, such as buckets, get a default host that cannot
 * be declared.
 */
const isMachine = (host: string): boolean => host !== OPERATORS_HOST;
const hostsIn = (facts: readonly Fact[]): readonly string[] =>
  [...factsOfKind(facts, 'proc'), ...factsOfKind(facts, 'place')]
    .flatMap(({ host }) => host ?? [])
    .filter(isMachine);

/** Finds the facts that were assumed because nothing was declared. */
const assumedOf = <Name extends Fact['fact']>(facts: readonly Fact[], name: Name) =>
  factsOfKind(facts, name).filter(({ basis }) => basis.basis === 'assumed');

const topics: readonly Topic[] = [
  {
    about: 'who runs an identity provider',
    assumed: 'an external principal, who can sign in as any of its users',
    names: (facts) => undeclaredIssuers(facts),
    declare: declareIssuer,
  },
  {
    about: ABOUT_JURISDICTIONS,
    assumed: 'subject to every jurisdiction, so any government can order them',
    names: (facts) => {
      const known = new Set(factsOfKind(facts, 'jurisdiction').map(({ party }) => party));
      return factsOfKind(facts, 'party').flatMap(({ party }) =>
        known.has(party) || isAttacker(party) || !canHaveJurisdiction(party) ? [] : [party],
      );
    },
    declare: declareJurisdiction,
  },
  {
    about: 'who is root on the machine',
    assumed: 'the operator, in no other jurisdiction',
    names: (facts) =>
      assumedOf(facts, 'root').flatMap(({ party, host }) =>
        isAttacker(party) || !isMachine(host) ? [] : [host],
      ),
    declare: (host) => declareCommand('--machine', host, '--root', 'NAME'),
  },
  {
    about: ABOUT_HOSTING,
    assumed: 'a hosting provider that is subject to every jurisdiction',
    names: (facts) => {
      const declared = factsOfKind(facts, 'provider').filter(({ basis }) => basis.basis !== 'assumed');
      const known = new Set(declared.map(({ host }) => host));
      return hostsIn(facts).filter((host) => !known.has(host));
    },
    declare: (host) => declareCommand('--machine', host, '--provider', 'NAME'),
  },
  {
    about: 'who the people are',
    assumed: 'one of the operator’s people or yours for each role, in no other jurisdiction',
    names: (facts) =>
      assumedOf(facts, 'party').flatMap(({ party, kind }) =>
        // The hosting company is declared with its machine.
        party === kind &&
        kind !== 'host-provider' &&
        !isAttacker(party) &&
        partyKinds.some((known) => known === kind)
          ? [party]
          : [],
      ),
    declare: (kind) => declareCommand('--role', `NAME=${kind}`),
  },
  {
    about: 'whether staff are confined to the lockholm command',
    assumed: 'no: anyone who can open the operator’s socket is the server’s user, and can read the seal',
    names: (facts) => {
      const accounts = new Set(factsOfKind(facts, 'account').map(({ party }) => party));
      return factsOfKind(facts, 'party').flatMap(({ party, kind }) =>
        kind === 'staff' && accounts.has(party) ? [party] : [],
      );
    },
    declare: (party) => declareCommand('--confined', party),
  },
  {
    about: 'who keeps the secrets',
    assumed: 'one of the operator’s people',
    names: (facts) => {
      const declared = factsOfKind(facts, 'holder').filter(({ basis }) => basis.basis === 'declared');
      // Everyone who can unseal the server, and the suppliers of an issuer's keys, always count, whatever is
      // declared.
      return assumedOf(facts, 'holder')
        .filter(
          ({ party, secret }) =>
            party !== SLOT_HOLDERS && !secret.startsWith(credentialName(issuerParty(''))),
        )
        .flatMap(({ secret }) => (declared.some((fact) => fact.secret === secret) ? [] : secret));
    },
    declare: (secret) => declareCommand('--holder', `${secret}=NAME`),
  },
  {
    about: 'who chooses the software that runs next',
    assumed: 'someone who needs no one’s consent',
    names: (facts) =>
      assumedOf(facts, 'chooses').flatMap(({ process }) => (process === API_PROCESS ? process : [])),
    declare: () => declareCommand('--releases', 'NAME'),
  },
  {
    about: 'whether calls are encrypted in transit',
    assumed: 'no: whoever is on the network sees them',
    names: (facts) =>
      assumedOf(facts, 'proc').flatMap(({ process, role, state }) =>
        role === 'network' && state === 'run' ? [process.replace(/^network before /, '')] : [],
      ),
    declare: () => declareCommand('--tls-proxy', 'yes'),
  },
  {
    about: 'who else has the key material',
    assumed: 'an unknown person, who needs no help',
    names: (facts) => {
      const known = new Set(factsOfKind(facts, 'sole').map(({ material }) => material));
      return factsOfKind(facts, 'came').flatMap(({ material, from }) =>
        from === 'outside' && !known.has(material) ? [material] : [],
      );
    },
    declare: soleHolderAdvice,
  },
];

/** Returns the assumptions in several lists of facts, including those that the worst-case defaults add. */
export const assumptionsOf = (of: readonly Facts[]): readonly Assumption[] =>
  mergedAssumptions(
    of.flatMap((given) => {
      const { facts } = withDefaults(given);
      return topics.flatMap((topic) => {
        const names = topic.names(facts);
        const [first] = names;
        return first === undefined ? [] : [{ ...topic, names, declare: topic.declare(first) }];
      });
    }),
  );

/** Merges the assumptions of several subjects or pages, so that each topic occurs once. */
export function mergedAssumptions(all: readonly Assumption[]): readonly Assumption[] {
  const merged = new Map<string, Assumption>();
  for (const { about, assumed, names, declare } of all) {
    const known = merged.get(about);
    const together = [...new Set([...(known?.names ?? []), ...names])];
    merged.set(about, { about, assumed, names: together, declare: known?.declare ?? declare });
  }
  return [...merged.values()];
}

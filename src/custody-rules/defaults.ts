/**
 * Adds worst-case defaults to a list of facts. A fact is one statement about the system, such as "this party
 * (a person, company or role) is root on that host": see facts.ts.
 *
 * The rules derive access only from facts, so a missing fact would look like safety. For example, if no fact
 * names the root user of a host, no party could read its memory, and the answer would be a false "No".
 *
 * Each function below fills one kind of gap. The facts that it adds have the basis `assumed`, so the report
 * can list them, and the operator's declarations can replace them. The order of the functions matters: for
 * example, `assumeRoots` needs the hosts that `assumeHosts` has filled in.
 */
import { assumed, withBasis } from './basis.ts';
import {
  CLEAR,
  type Fact,
  type Facts,
  type FactWithoutBasis,
  factsOfKind,
  OPERATOR,
  TENANT,
} from './facts.ts';
import { customerKeysName, TLS_PROXY } from './names.ts';

/** The default host of processes and storage places. */
export const OPERATORS_HOST = "operator's host";
export const OPERATORS_ROOT = "operator's root";
/** The party that stands for any eavesdropper on the network. */
export const NETWORK = 'whoever is on the network path';
/** The kind of a party whose role is not declared. */
export const UNKNOWN_ROLE = 'party';

/** Returns the facts with all defaults added, in a deterministic order. */
export function withDefaults({ at, facts }: Facts): Facts {
  const steps = [
    assumeHosts,
    assumeRoots,
    assumeUsers,
    assumeExtractable,
    assumeOrigins,
    addSoleHolders,
    assumeWeakPassphrases,
    assumeOpenNetwork,
    assumeOwners,
  ];
  return { at, facts: steps.reduce<readonly Fact[]>((known, step) => step(known), facts) };
}

const assume = (because: string, ...facts: readonly FactWithoutBasis[]): readonly Fact[] =>
  withBasis(assumed(because), ...facts);

/** If a process (`proc`) or a storage place has no host, it is assumed to be on the operator's host. */
const assumeHosts = (facts: readonly Fact[]): readonly Fact[] =>
  facts.map((fact) =>
    (fact.fact === 'proc' || fact.fact === 'place') && fact.host === undefined
      ? { ...fact, host: OPERATORS_HOST }
      : fact,
  );

/** A host without a known root user is administered by the operator. */
function assumeRoots(facts: readonly Fact[]): readonly Fact[] {
  const rooted = new Set(factsOfKind(facts, 'root').map(({ host }) => host));
  const used = [...factsOfKind(facts, 'proc'), ...factsOfKind(facts, 'place')].map(({ host }) => host);
  const bare = [...new Set(used)].filter((host) => host !== undefined && !rooted.has(host));
  const operator = factsOfKind(facts, 'selfhosted').length > 0 ? TENANT : OPERATOR;
  const known = factsOfKind(facts, 'party').find(({ kind, owner }) => kind === 'root' && owner === operator);
  const party = known?.party ?? OPERATORS_ROOT;
  return [
    ...facts,
    ...(bare.length > 0 && known === undefined
      ? assume('the operator has a root', { fact: 'party', party, kind: 'root', owner: OPERATOR })
      : []),
    ...bare.flatMap((host = '') =>
      assume('nobody declared who is root here, so that is the operator', {
        fact: 'root',
        party,
        host,
      }),
    ),
  ];
}

/**
 * If a process's operating system user is not known, every party that has a login is assumed to be able to
 * act as that user.
 */
function assumeUsers(facts: readonly Fact[]): readonly Fact[] {
  const shared = (process: string) => `shared user of ${process}`;
  const open = factsOfKind(facts, 'proc').filter(({ user }) => user === undefined);
  const holders = new Set([
    // Running the TLS proxy needs no login on the server.
    ...factsOfKind(facts, 'account').flatMap(({ party, user }) => (user === TLS_PROXY ? [] : party)),
    ...factsOfKind(facts, 'party').flatMap(({ party, kind }) => (kind === 'service-account' ? [party] : [])),
  ]);
  return [
    ...facts.map((fact) =>
      fact.fact === 'proc' && fact.user === undefined ? { ...fact, user: shared(fact.process) } : fact,
    ),
    ...open.flatMap(({ process }) =>
      [...holders].flatMap((party) =>
        assume('nobody declared that the process has a user of its own', {
          fact: 'account',
          party,
          user: shared(process),
        }),
      ),
    ),
  ];
}

/** Material is extractable by default, so a caller that can use a key in a process can also export it. */
function assumeExtractable(facts: readonly Fact[]): readonly Fact[] {
  const answers = factsOfKind(facts, 'extractable');
  const materials = factsOfKind(facts, 'material');
  return [
    ...facts,
    ...factsOfKind(facts, 'accepts')
      .filter((accepts) => accepts.for === 'use')
      .flatMap(({ process, credential, key }) =>
        materials
          .filter((material) => material.key === key)
          .flatMap(({ material }) => {
            const known = answers.filter((one) => one.process === process && one.material === material);
            if (known.length > 0 && known.every(({ answer }) => answer === 'no')) return [];
            return assume('nobody declared that the material cannot be exported', {
              fact: 'accepts',
              process,
              credential,
              key: material,
              for: 'wrap',
            });
          }),
      ),
  ];
}

/** Material without a known origin came from outside. */
function assumeOrigins(facts: readonly Fact[]): readonly Fact[] {
  const known = new Set(factsOfKind(facts, 'came').map(({ material }) => material));
  const materials = [...factsOfKind(facts, 'material'), ...factsOfKind(facts, 'object')].map(
    ({ material }) => material,
  );
  return [
    ...facts,
    ...[...new Set(materials)]
      .filter((material) => !known.has(material))
      .flatMap((material) =>
        assume('nobody declared where the material was made', { fact: 'came', material, from: 'outside' }),
      ),
  ];
}

/** A party that has the only external copy of a material (`sole`) also has that secret (`holder`). */
const addSoleHolders = (facts: readonly Fact[]): readonly Fact[] => [
  ...facts,
  ...factsOfKind(facts, 'sole').map(
    ({ party, material, basis }): Fact => ({ fact: 'holder', party, secret: material, basis }),
  ),
];

/**
 * Unless a passphrase is declared strong, any reader of data that is encrypted under it can guess it offline.
 */
function assumeWeakPassphrases(facts: readonly Fact[]): readonly Fact[] {
  const strong = new Set(factsOfKind(facts, 'strong').map(({ secret }) => secret));
  const weak = factsOfKind(facts, 'passphrase').filter(({ secret }) => !strong.has(secret));
  return [
    ...facts,
    ...weak.flatMap(({ secret }) => {
      const locked = factsOfKind(facts, 'stored').filter(({ under }) => under === secret);
      return [...new Set(locked.map(({ place }) => place))].flatMap((place) =>
        assume('the passphrase can be guessed offline', { fact: 'stored', secret, place, under: CLEAR }),
      );
    }),
  ];
}

/**
 * Returns the facts about what passes through `relay` on its way to the process: the plaintext, and the keys
 * that clients send with their requests (SSE-C).
 */
export const inTransitFacts = (
  facts: readonly Fact[],
  process: string,
  relay: string,
): readonly FactWithoutBasis[] =>
  [
    ...factsOfKind(facts, 'passes'),
    ...factsOfKind(facts, 'mem').filter(({ secret }) => secret.startsWith(customerKeysName(''))),
  ].flatMap((fact) => (fact.process === process ? { ...fact, process: relay } : []));

/** Without a `tls` fact, an eavesdropper on the network sees all data that passes through an API process. */
function assumeOpenNetwork(facts: readonly Fact[]): readonly Fact[] {
  const protectedOnes = new Set(factsOfKind(facts, 'tls').map(({ process }) => process));
  const open = factsOfKind(facts, 'proc').filter(
    ({ process, role }) => role === 'api-process' && !protectedOnes.has(process),
  );
  return [
    ...facts,
    ...open.flatMap(({ process, state, host = OPERATORS_HOST }) => {
      const wire = `network before ${process}`;
      return assume(
        'nobody declared that calls are encrypted',
        { fact: 'proc', process: wire, role: 'network', host, user: wire, state },
        { fact: 'account', party: NETWORK, user: wire },
        ...inTransitFacts(facts, process, wire),
      );
    }),
    ...(open.length > 0
      ? assume('nobody declared who carries the calls', {
          fact: 'party',
          party: NETWORK,
          kind: 'network',
          owner: NETWORK,
        })
      : []),
  ];
}

/** A party without a known owner belongs to the operator. */
function assumeOwners(facts: readonly Fact[]): readonly Fact[] {
  const known = new Set(factsOfKind(facts, 'party').map(({ party }) => party));
  return [
    ...facts,
    ...partiesIn(facts)
      .filter((party) => !known.has(party))
      .flatMap((party) =>
        assume('nobody declared whom they work for, so they count as the operator’s', {
          fact: 'party',
          party,
          kind: UNKNOWN_ROLE,
          owner: OPERATOR,
        }),
      ),
  ];
}

/** Every party that a fact names, sorted. */
export const partiesIn = (facts: readonly Fact[]): readonly string[] =>
  [...new Set(facts.flatMap((fact) => ('party' in fact ? [fact.party] : [])))].sort();

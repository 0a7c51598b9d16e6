/**
 * Lists the worst-case assumptions that a custody report had to make, because the operator has not declared
 * something that the server cannot observe, such as who hosts the machine. Each comes with the
 * `lockholm custody declare` command that would replace it.
 *
 * The input is the report's facts: statements such as "this person is root on that host", each marked as
 * declared, assumed or otherwise established.
 */
import { OPERATORS_HOST, withDefaults } from '@lockholm/custody-rules/defaults';
import { type Fact, type Facts, factsOfKind, isAttacker, partyKinds } from '@lockholm/custody-rules/facts';
import {
  API_PROCESS,
  credentialName,
  issuerParty,
  SLOT_HOLDERS,
  TLS_ENDPOINT,
} from '@lockholm/custody-rules/names';
import { canHaveJurisdiction, undeclaredIssuers } from '@lockholm/custody-rules/placeholders';
import {
  ABOUT_HOSTING,
  ABOUT_JURISDICTIONS,
  type Assumption,
  mergedAssumptions,
} from '../model/assumptions.ts';
import {
  DECLARE_TLS_ENDPOINT,
  declareCommand,
  declareIssuer,
  declareJurisdiction,
  soleHolderAdvice,
} from '../model/declare-commands.ts';

interface Topic extends Omit<Assumption, 'names' | 'declare'> {
  readonly names: (facts: readonly Fact[]) => readonly string[];
  readonly declare: (name: string) => string;
}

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
    about: 'who runs the proxy that terminates TLS',
    assumed: 'another company, which sees the data in transit',
    names: (facts) => assumedOf(facts, 'party').flatMap(({ party }) => (party === TLS_ENDPOINT ? party : [])),
    declare: () => DECLARE_TLS_ENDPOINT,
  },
  {
    about: ABOUT_JURISDICTIONS,
    assumed: 'all of them, so any government can give orders',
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
    assumed: 'the operator’s people or yours, in no other jurisdiction',
    names: (facts) =>
      assumedOf(facts, 'party').flatMap(({ party, kind }) =>
        // The hosting company is declared with its machine.
        party === kind &&
        kind !== 'host-provider' &&
        kind !== TLS_ENDPOINT &&
        !isAttacker(party) &&
        partyKinds.some((known) => known === kind)
          ? [party]
          : [],
      ),
    declare: (kind) => declareCommand('--role', `NAME=${kind}`),
  },
  {
    about: 'whether staff are confined to the lockholm command',
    assumed: 'no, so they can read the seal',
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
    assumed: 'no, so whoever is on the network sees them',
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

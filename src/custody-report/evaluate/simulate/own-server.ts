/**
 * Simulates running Lockholm on the data owner's own machine, with the provider storing only the encrypted
 * objects. It rewrites this server's custody facts (statements such as "this person is root on that host")
 * for that deployment.
 */

import { assumed, withBasis } from '@lockholm/custody-rules/basis';
import { FactIndex } from '@lockholm/custody-rules/clause';
import { withDefaults } from '@lockholm/custody-rules/defaults';
import {
  type Fact,
  type Facts,
  type FactWithoutBasis,
  factsOfKind,
  OPERATOR,
  TENANT,
} from '@lockholm/custody-rules/facts';
import {
  API_PROCESS,
  credentialName,
  FORMER_AWS,
  FORMER_PROVIDER,
  issuerParty,
  OBJECT_BUCKET,
  PAST_ATTACKER,
  TLS_PROXY,
} from '@lockholm/custody-rules/names';
import { Parties } from '@lockholm/custody-rules/parties';
import { groupOfParty } from '../model/groups.ts';

const supposed = assumed('the server runs on your own machine');

/** The kinds of fact that give a party access to a machine, a place or a secret. */
const powers: readonly Fact['fact'][] = [
  'root',
  'provider',
  'account',
  'reader',
  'holder',
  'share',
  'chooses',
  'net',
];

/**
 * Returns the facts for the owner's own server. The owner takes over all access of the provider, which keeps
 * only the bucket. The new server has a new seal and new keys, so nothing that the provider or its former
 * staff had before counts. The owner's users still sign in with the same identity provider, and an owner who
 * has chosen a TLS proxy keeps it.
 */
export function factsOnOwnServer({ at, facts: given }: Facts): Facts {
  const { facts } = withDefaults({
    at,
    facts: [...given, ...withBasis(supposed, { fact: 'tls', process: API_PROCESS })],
  });
  const world = new FactIndex({ at, facts });
  const parties = new Parties(world);
  const all = factsOfKind(facts, 'party');
  const you = all.find(({ kind, owner }) => kind === TENANT && owner === TENANT)?.party ?? TENANT;
  // The system that the data was migrated from keeps its copy, whichever server has the data.
  const isSource = (kind: string) => kind === FORMER_AWS || kind === FORMER_PROVIDER;
  const provider = all.flatMap(({ party, kind }) =>
    groupOfParty({ parties, world }, party) === 'provider' && !isSource(kind) ? party : [],
  );
  const isTheirs = (party: string) =>
    provider.includes(party) || parties.kind(party) === 'former-administrator';
  const isChosenByOwner = (fact: Fact) =>
    fact.fact === 'holder'
      ? fact.secret.startsWith(credentialName(issuerParty(''))) && parties.owner(fact.party) !== OPERATOR
      : fact.fact === 'account' && fact.user === TLS_PROXY && world.each('selfhosted').length > 0;
  const moved = facts.flatMap((fact): readonly Fact[] => {
    if ('party' in fact && fact.party === PAST_ATTACKER) return fact.fact === 'party' ? [fact] : [];
    if (
      !('party' in fact) ||
      !isTheirs(fact.party) ||
      isChosenByOwner(fact) ||
      ['party', 'jurisdiction', 'disclosed'].includes(fact.fact)
    )
      return [fact];
    return powers.includes(fact.fact) ? [{ ...fact, party: you, basis: supposed }] : [];
  });
  const bucket = provider.map((party): FactWithoutBasis => ({ fact: 'reader', party, place: OBJECT_BUCKET }));
  const hosts = factsOfKind(facts, 'proc').flatMap(({ role, host = '' }) =>
    role === 'api-process' ? host : [],
  );
  const owned = hosts.map((host): FactWithoutBasis => ({ fact: 'provider', party: you, host }));
  return { at, facts: [...moved, ...withBasis(supposed, ...bucket, ...owned)] };
}

/**
 * Produces the custody report's facts (statements such as "Ann is root on this host") about the parties of a
 * server: the people, companies and roles that could have access. The operator can declare them by name. Each
 * role without a declared party gets a placeholder that is named after the role, so that no path to the data
 * is missed. The role `seal-holder` holds the seal, and `build` chooses the software.
 */

import { assumed, enforced, recorded, withBasis } from '@lockholm/custody-rules/basis';
import {
  type Fact,
  type FactWithoutBasis,
  OPERATOR,
  type PartyKind,
  TENANT,
} from '@lockholm/custody-rules/facts';
import { API_PROCESS, SEAL } from '@lockholm/custody-rules/names';
import type { People } from '@lockholm/custody-rules/people';
import type { Machine } from '../../sources/index.ts';

const party = (name: string, owner: string): FactWithoutBasis => ({
  fact: 'party',
  party: name,
  kind: name,
  owner,
});

/**
 * Returns the placeholder parties, the holders of the seal, and each party's access to the machine and the
 * network.
 */
export function peopleFacts(people: People, machine: Machine, tenants: readonly string[]): readonly Fact[] {
  const kinds = ['staff', 'service-account', 'seal-holder'] as const;
  const missing = kinds.filter((kind) => !people.isDeclared(kind));
  const declaredTenants = people.each('party').map(({ party: name }) => name);
  return [
    ...missing.flatMap((kind) => withBasis(assumed('the operator has one'), party(kind, OPERATOR))),
    ...tenants
      .filter((tenant) => !declaredTenants.includes(tenant))
      .flatMap((tenant) =>
        withBasis(recorded('store'), { ...party('tenant', TENANT), party: tenant } as FactWithoutBasis),
      ),
    ...loginFacts(people, machine),
    ...rootFacts(people, machine.host),
    ...sealHolderFacts(people),
    ...attackerFacts(machine),
    ...withBasis(assumed('a proxy or a tunnel may lead to it, whatever address it listens on'), {
      fact: 'reachable',
      process: API_PROCESS,
    }),
  ];
}

/** Returns a placeholder party for one of the tenant's roles, unless a party of that kind is declared. */
export const tenantPartyFacts = (people: People, kind: PartyKind): readonly Fact[] =>
  people.isDeclared(kind) ? [] : withBasis(assumed('the tenant has one'), party(kind, TENANT));

/**
 * Returns who controls these processes from their next start: the host's root users, and those who choose
 * releases and dependencies. If only the tenant is root on the host, a release needs the tenant's consent.
 */
export function buildFacts(people: People, host: string, processes: readonly string[]): readonly Fact[] {
  const withChooser = new Set(people.each('chooses').map(({ process }) => process));
  const withoutChooser = processes.filter((process) => !withChooser.has(process));
  const declared = people.each('root').filter((root) => root.host === host);
  const roots = declared.length === 0 ? people.of('root') : declared.map((root) => root.party);
  const isOnlyTenantRoot = declared.length > 0 && roots.every((root) => people.owner(root) === TENANT);
  const chooses = (of: readonly string[], parties: readonly string[], mode: 'auto' | 'tenant') =>
    of.flatMap((process) =>
      parties.map((name): FactWithoutBasis => ({ fact: 'chooses', party: name, process, mode })),
    );
  return [
    // Root can replace the program, regardless of who is declared to choose releases.
    ...withBasis(enforced('the operating system', host), ...chooses(processes, roots, 'auto')),
    ...(withoutChooser.length === 0
      ? []
      : withBasis(
          assumed('nobody declared who chooses what runs at the next start'),
          ...(people.isDeclared('build') ? [] : [party('build', isOnlyTenantRoot ? 'build' : OPERATOR)]),
          ...chooses(withoutChooser, people.of('build'), isOnlyTenantRoot ? 'tenant' : 'auto'),
        )),
  ];
}

/** Returns who can act as the server's operating system user. */
const loginFacts = (people: People, { user, host }: Machine): readonly Fact[] =>
  people.usersOf(user).flatMap((party) => {
    const by = people.of('staff').includes(party)
      ? 'the operator’s socket, which only this user can open,'
      : 'the operating system';
    return withBasis(enforced(by, host), { fact: 'account', party, user });
  });

/** Returns the root users that are assumed for a machine of the operator, unless some are declared. */
export function rootFacts(people: People, host: string): readonly Fact[] {
  if (people.each('root').some((root) => root.host === host)) return [];
  const known = people.isDeclared('root');
  return [
    ...(known ? [] : withBasis(assumed('the operator has a root'), party('root', OPERATOR))),
    ...people.of('root').flatMap((name) =>
      withBasis(assumed('nobody declared who is root here, so that is the operator'), {
        fact: 'root',
        party: name,
        host,
      }),
    ),
  ];
}

/** Assumes that the role `seal-holder` has the seal, unless a holder of it or of a share is declared. */
function sealHolderFacts(people: People): readonly Fact[] {
  const known = [...people.each('holder'), ...people.each('share')];
  if (known.some(({ secret }) => secret === SEAL)) return [];
  return people.of('seal-holder').flatMap((name) =>
    withBasis(assumed('whoever made the seal keeps a copy of it'), {
      fact: 'holder',
      party: name,
      secret: SEAL,
    }),
  );
}

/**
 * Returns the three hypothetical attackers: with a stolen server, with a stolen backup, and with root on the
 * running machine.
 */
const attackerFacts = ({ host }: Machine): readonly Fact[] =>
  withBasis(
    assumed('somebody may take it'),
    party('attacker-with-disk', 'nobody'),
    party('attacker-with-backup', 'nobody'),
    party('attacker-on-running-machine', 'nobody'),
    { fact: 'root', party: 'attacker-on-running-machine', host },
  );

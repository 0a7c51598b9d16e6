/**
 * Decides which HSM machines the custody report counts as a tenant's own, and produces the facts (the
 * report's input) about their root users and hosting providers. A tenant "claims" a machine by adding it to
 * its account. See docs/internals/decisions/hsm-hosts.md#a-tenants-machine.
 */

import { assumed, toIsoTime, withBasis } from '../../../../custody/basis.ts';
import type { Fact } from '../../../../custody/facts.ts';
import { OWN_HARDWARE } from '../../../../custody/jurisdictions.ts';
import { isOwnAddress } from '../../../../keys/hsm-host/own-address.ts';
import type { Rows } from '../../../platform/database/rows-contract.ts';
import {
  type ClusterRecord,
  isTenantMachine,
  type MachineProvider,
  machinesOf,
  presentProvider,
  type TenantMachine,
  tenantMachineTable,
} from '../../../services/cloudhsm/index.ts';
import type { ClaimedMachine, HsmCluster } from '../../sources/hsms/hsm-facts.ts';
import type { People } from '../shared/party-facts.ts';
import { FORMER_HOST_PREFIX, TENANTS_HOST_SUFFIX } from '../../../../custody/placeholders.ts';

/**
 * Returns the machines of these HSM clusters that count as an account's own. All of these must hold:
 *
 * - The account added the machine before the cluster's HSMs were placed on it.
 * - The account has not removed the machine since.
 * - The machine never had an address of the operator.
 *
 * Facts refer to machines by name, so a name counts only if every machine that has had it qualifies.
 */
export async function claimedMachines(
  rows: Rows,
  clusters: readonly ClusterRecord[],
): Promise<readonly ClaimedMachine[]> {
  const claims: ClaimedMachine[] = [];
  const unclaimed = new Set<string>();
  for (const cluster of clusters)
    for (const { id, names, added } of machinesOf(cluster)) {
      const { account } = cluster;
      const row = isTenantMachine(id)
        ? (await rows.get(tenantMachineTable, `${account}/${id}`))?.value
        : undefined;
      const isClaimed =
        row !== undefined && row.added === added && !row.wasOnServer && !names.some(isOwnAddress);
      for (const host of names)
        if (isClaimed) {
          const providers = providersOf(row, host === names.at(-1));
          claims.push({ host, account, by: row.addedBy, time: row.added, ...providers });
        } else unclaimed.add(host);
    }
  return claims.filter(
    ({ host, account }) =>
      !unclaimed.has(host) && claims.every((other) => other.host !== host || other.account === account),
  );
}

/**
 * Returns the hosting providers for one of a machine's names. Facts put a machine's HSMs and files at its
 * latest name, so only that name gets the current provider.
 */
function providersOf(
  machine: TenantMachine,
  isLatestName: boolean,
): Pick<ClaimedMachine, 'provider' | 'formerProviders'> {
  const provider = isLatestName ? presentProvider(machine) : undefined;
  return { provider, formerProviders: (machine.providers ?? []).filter((each) => each !== provider) };
}

/** Whether the account has ever declared whose machine was at this address. */
const hasDeclaredProvider = ({ host, provider, formerProviders = [] }: ClaimedMachine): boolean =>
  [provider, ...formerProviders].some((each) => each?.host === host);

/**
 * Returns the facts that an account has declared about its machines. `past` also has the companies that
 * hosted them at some time after `since`, in milliseconds since the epoch.
 */
export function claimFacts(claims: readonly ClaimedMachine[], tenant: string, since: number) {
  const declared = ({ by, time }: { readonly by: string; readonly time: number }) =>
    ({ basis: 'declared', by, at: toIsoTime(time) }) as const;
  const providerFacts = (provider: MachineProvider, host: string): readonly Fact[] => {
    if (provider.name === OWN_HARDWARE)
      return withBasis(declared(provider), { fact: 'provider', party: tenant, host });
    const party = provider.name + TENANTS_HOST_SUFFIX;
    return withBasis(
      declared(provider),
      { fact: 'party', party, kind: 'host-provider', owner: party },
      { fact: 'provider', party, host },
      ...provider.jurisdictions.map(
        (jurisdiction) => ({ fact: 'jurisdiction', party, jurisdiction }) as const,
      ),
    );
  };
  const present = claims.flatMap((claim) => [
    ...withBasis(declared(claim), { fact: 'root', party: tenant, host: claim.host }),
    ...(claim.provider ? providerFacts(claim.provider, claim.host) : []),
  ]);
  const former = claims.flatMap(({ host, formerProviders = [] }) =>
    formerProviders
      .filter(({ name, until = Infinity }) => name !== OWN_HARDWARE && until >= since)
      .flatMap((each) => providerFacts(each, host)),
  );
  return {
    present: [...present, ...former.filter(({ fact }) => fact !== 'provider')],
    past: [...present, ...former],
  };
}

/**
 * Assumes a hosting company for each address at which the cluster once had HSMs, unless a provider is
 * declared for that address. This covers machines that were emptied, moved or removed. (Removing a machine
 * ends the account's declarations about it.) No company is assumed if neither any jurisdiction nor the
 * machine's root user is declared. ../parties/ownership.ts does the same for the machines that have HSMs now.
 */
export function simulatedPastHosting(
  people: People,
  serversHost: string,
  { open, members }: HsmCluster,
  claims: readonly ClaimedMachine[],
): readonly Fact[] {
  const hasRoot = (host: string) => [...people.each('root'), ...claims].some((each) => each.host === host);
  const hasHsms = (host: string) =>
    host === serversHost || (hasRoot(host) && members.some((member) => member.host === host));
  const isDeclared = (host: string) =>
    claims.some((claim) => claim.host === host && hasDeclaredProvider(claim)) ||
    people.each('provider').some((fact) => fact.host === host);
  return [...new Set(open?.machines.flat())]
    .filter((host) => !hasHsms(host) && !isOwnAddress(host) && !isDeclared(host))
    .filter((host) => people.each('jurisdiction').length > 0 || hasRoot(host))
    .flatMap((host) => {
      const party = FORMER_HOST_PREFIX + host;
      return withBasis(
        assumed('nobody declared whose machine this was, so it counts as rented'),
        { fact: 'party', party, kind: 'host-provider', owner: party },
        { fact: 'provider', party, host },
      );
    });
}

/** Decides which machines count as a tenant's because it added them: docs/internals/decisions/hsm-hosts.md#a-tenants-machine. */

import { NOBODY } from '../../core/laws.ts';
import { isOwnAddress } from '../../hsm-host/own-address.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import {
  type ClusterRecord,
  isTenantMachine,
  type MachineProvider,
  machinesOf,
  presentProvider,
  type TenantMachine,
  tenantMachineTable,
} from '../../services/cloudhsm/index.ts';
import { toIsoTime, withBasis } from '../basis.ts';
import type { Fact } from '../facts.ts';
import type { ClaimedMachine } from './hsm-facts.ts';

/**
 * Returns the machines of these clusters that an account added before they got their HSMs and has not removed since, and
 * that never had an address of the operator. Facts refer to machines by name, so a name counts only if that is true of
 * every machine that has had it.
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
        if (isClaimed) claims.push({ host, account, by: row.addedBy, time: row.added, ...providersOf(row) });
        else unclaimed.add(host);
    }
  return claims.filter(
    ({ host, account }) =>
      !unclaimed.has(host) && claims.every((other) => other.host !== host || other.account === account),
  );
}

function providersOf(machine: TenantMachine): Pick<ClaimedMachine, 'provider' | 'formerProviders'> {
  const provider = presentProvider(machine);
  const former = (machine.providers ?? []).filter((each) => each !== provider && each.name !== NOBODY);
  return { provider, formerProviders: former };
}

/**
 * Returns what an account has declared about its machines. `past` also has the companies that rented them out at some
 * time after `since`, in milliseconds since the epoch. allegiance.ts supposes a company for a machine that has none.
 */
export function claimFacts(claims: readonly ClaimedMachine[], tenant: string, since: number) {
  const declared = ({ by, time }: { readonly by: string; readonly time: number }) =>
    ({ basis: 'declared', by, at: toIsoTime(time) }) as const;
  const providerFacts = (provider: MachineProvider, host: string): readonly Fact[] => {
    if (provider.name === NOBODY)
      return withBasis(declared(provider), { fact: 'provider', party: tenant, host });
    // The suffix keeps a tenant from giving laws to a party that the operator has declared.
    const party = `${provider.name} (your HSM machine’s host)`;
    return withBasis(
      declared(provider),
      { fact: 'party', party, kind: 'host-provider', owner: party },
      { fact: 'provider', party, host },
      ...provider.laws.map((law) => ({ fact: 'law', party, law }) as const),
    );
  };
  const present = claims.flatMap((claim) => [
    ...withBasis(declared(claim), { fact: 'root', party: tenant, host: claim.host }),
    ...(claim.provider ? providerFacts(claim.provider, claim.host) : []),
  ]);
  const former = claims.flatMap(({ host, formerProviders = [] }) =>
    formerProviders.flatMap((each) => ((each.until ?? Infinity) < since ? [] : providerFacts(each, host))),
  );
  return {
    present: [...present, ...former.filter(({ fact }) => fact !== 'provider')],
    past: [...present, ...former],
  };
}

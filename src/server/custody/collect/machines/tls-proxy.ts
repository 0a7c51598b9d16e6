/**
 * Produces the custody report's facts (the input of its rules) about a proxy, load balancer or CDN that
 * terminates TLS in front of the server. Whoever runs it sees every request and response, even if the proxy
 * encrypts them again for the server.
 */

import { assumed, withBasis } from '../../../../custody/basis.ts';
import { inTransitFacts } from '../../../../custody/defaults.ts';
import type { Fact } from '../../../../custody/facts.ts';
import { API_PROCESS, TLS_ENDPOINT, TLS_PROXY } from '../../../../custody/names.ts';
import type { People } from '../../../../custody/people.ts';
import type { Machine } from '../../sources/index.ts';

/**
 * Returns the facts about the proxy, if a party is declared to terminate TLS, or if the server trusts a proxy
 * on another machine. Until a party is declared, an unknown company runs that proxy. `facts` are the other
 * facts about the evaluated data.
 */
export function tlsProxyFacts(
  { people, machine }: { readonly people: People; readonly machine: Machine },
  facts: readonly Fact[],
): readonly Fact[] {
  const isDeclared = people.isDeclared(TLS_ENDPOINT);
  if (!isDeclared && !machine.hasRemoteProxy) return [];
  const unknown = { fact: 'party', party: TLS_ENDPOINT, kind: TLS_ENDPOINT, owner: TLS_ENDPOINT } as const;
  return [
    ...(isDeclared ? [] : withBasis(assumed('the setting trusted-proxies names another machine'), unknown)),
    ...withBasis(
      assumed('whoever terminates TLS sees the requests and responses'),
      // The proxy has no data while the server is off, so it counts as one of the server's processes.
      {
        fact: 'proc',
        process: TLS_PROXY,
        role: TLS_PROXY,
        host: machine.host,
        user: TLS_PROXY,
        state: 'run',
      },
      ...people.of(TLS_ENDPOINT).map((party) => ({ fact: 'account', party, user: TLS_PROXY }) as const),
      ...inTransitFacts(facts, API_PROCESS, TLS_PROXY),
    ),
  ];
}

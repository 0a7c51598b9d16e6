/**
 * Produces the custody report's facts (the input of its rules) about a proxy, load balancer or CDN that
 * terminates TLS in front of the server. Whoever runs it sees every request and response, even if the proxy
 * encrypts them again for the server.
 */

import { assumed, withBasis } from '@lockholm/custody-rules/basis';
import { inTransitFacts, partiesIn } from '@lockholm/custody-rules/defaults';
import { type Fact, factsOfKind, OPERATOR } from '@lockholm/custody-rules/facts';
import {
  API_PROCESS,
  credentialName,
  customerKeysName,
  SESSION_KEY,
  TLS_ENDPOINT,
  TLS_PROXY,
} from '@lockholm/custody-rules/names';
import type { People } from '@lockholm/custody-rules/people';
import type { Credentials, Issued, Machine, Sources } from '../../sources/index.ts';
import { type AccessPeriod, exposures } from '../shared/exposures.ts';

interface Context {
  readonly people: People;
  readonly machine: Machine;
  readonly accessPeriods: readonly AccessPeriod[];
  readonly sources: Sources;
  /** The active access keys. */
  readonly credentials: readonly Credentials[];
}

/**
 * Returns the facts about the proxy, if a party is declared to terminate TLS, or if the server trusts a proxy
 * on another machine. Until a party is declared, an unknown company runs that proxy. `facts` are the other
 * facts about the evaluated data.
 */
export function tlsProxyFacts({ people, machine }: Context, facts: readonly Fact[]): readonly Fact[] {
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

/**
 * Returns the exposures of the secrets in requests and responses: the keys that clients send (SSE-C), and the
 * sessions and access keys that the API issues. Every company that terminated TLS at the time may have kept
 * them. The session key stands for all sessions, because replacing it ends them. The operator's own proxy
 * adds no one who lacked that access.
 */
export function tlsProxyExposures(
  { people, machine, accessPeriods, sources, credentials }: Context,
  issued: Issued,
  facts: readonly Fact[],
): readonly Fact[] {
  const unknown = machine.hasRemoteProxy && !people.isDeclared(TLS_ENDPOINT) ? [TLS_ENDPOINT] : [];
  const companiesOf = (period: AccessPeriod) => [
    ...unknown,
    ...partiesIn(
      period.people.each('party').filter(({ kind, owner }) => kind === TLS_ENDPOINT && owner !== OPERATOR),
    ),
  ];
  if (accessPeriods.every((period) => companiesOf(period).length === 0)) return [];
  const accounts = new Map(credentials.map(({ accessKeyId, account }) => [accessKeyId, account]));
  // For each secret, the time since which it may have passed through a proxy.
  const since = new Map([[SESSION_KEY, sources.sessionKeysSince()]]);
  for (const delivery of issued.all) {
    const account = accounts.get(delivery.accessKeyId ?? '');
    if (account === undefined) continue;
    // A former proxy may have created the access key later, with credentials that it had seen.
    const secret = credentialName(account);
    since.set(secret, Math.min(since.get(secret) ?? Infinity, issued.beginningOf(delivery)));
  }
  return factsOfKind(facts, 'mem').flatMap(({ secret }) => {
    const time = secret.startsWith(customerKeysName('')) ? 0 : since.get(secret);
    return time === undefined
      ? []
      : exposures(secret, [{ begin: { time, entry: '' } }], accessPeriods, companiesOf);
  });
}

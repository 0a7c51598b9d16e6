/**
 * Simulates moving the server's root key to a key host, a separate machine that performs key operations. The
 * custody report uses this to compute the answer that the steps in ../advise/key-host-remediation.ts would
 * achieve.
 */

import { assumed, withBasis } from '@lockholm/custody-rules/basis';
import type { Fact } from '@lockholm/custody-rules/facts';
import type { People } from '@lockholm/custody-rules/people';
import { isDeclared, isOnServer, type Machine, presentKeyHosts } from '../../collect/state.ts';

const NEW_HOST = { host: 'the new key host', isLocal: false, admitted: 0 };

/**
 * Returns the server as it would be with a key host on another machine, and with no copy of the seal left on
 * the server. `declared` has the statements that the operator would have to make about who owns the key host.
 * If the seal must be rotated first, the key host protects no existing material.
 */
export function simulateKeyHost(
  machine: Machine,
  people: People,
): { readonly machine: Machine; readonly declared: readonly Fact[] } {
  const { nodes, keyHosts } = machine;
  const others = keyHosts?.all.filter((each) => !isOnServer(each, machine)) ?? [];
  const hasOne = presentKeyHosts(machine).some((each) => others.includes(each));
  const moved = ({ earlierSealSteps: _, ...seal }: Machine['seal']) =>
    ({ ...seal, isOnKeyHost: true }) as const;
  const supposed: Machine = {
    ...machine,
    seal: moved(machine.seal),
    keyHosts: { all: hasOne ? others : [...others, NEW_HOST], since: keyHosts?.since ?? Infinity },
    ...(nodes && {
      nodes: { ...nodes, present: nodes.present.map((node) => ({ ...node, seal: moved(node.seal) })) },
    }),
  };
  const providers = presentKeyHosts(supposed)
    .filter((each) => !isDeclared(each, people))
    .flatMap(({ host }) => people.of('root').map((party) => ({ fact: 'provider', party, host }) as const));
  return { machine: supposed, declared: withBasis(assumed('the question'), ...providers) };
}

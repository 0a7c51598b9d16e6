/**
 * Collects the facts (statements about the server, such as who is root on it) from which a custody answer is
 * computed, including any changes that the question simulates. If a key is disconnected, locked or awaiting
 * import, it also collects the facts that would hold once the key is in use again.
 */

import type { Facts } from '@lockholm/custody-rules/facts';
import type { RemovedPermits } from '../../collect/access.ts';
import type { Collected, Collector, FactsOfCopies } from '../../collect/index.ts';
import { findHardware } from '../../collect/state.ts';
import type { FoundSubject } from '../../collect/subjects.ts';
import type { ReporterParts } from '../parts.ts';
import type { Evidence } from '../rate/level-rater.ts';
import { simulateKeyHost } from '../simulate/key-host.ts';
import { factsOnOwnServer } from '../simulate/own-server.ts';
import { factsWhileStopped } from '../simulate/stopped-server.ts';
import {
  awaitsImport,
  heldByTenant,
  isWithdrawn,
  NEW_MATERIAL,
  simulateHsms,
  simulateImported,
  simulateQuorum,
} from '../simulate/what-if.ts';
import { collectWithCopies } from './data-copies.ts';

export interface CollectedEvidence extends Collected, Evidence {
  /** The API access paths that would exist once the key is in use again, like `factsInUse`. */
  readonly pathsInUse?: Collected['paths'];
}

/**
 * Collects the facts about a key, bucket or other subject. The permissions in `cuts` are treated as removed.
 */
export async function collectEvidence(
  sources: ReporterParts,
  shared: Collector,
  found: FoundSubject,
  cuts?: RemovedPermits,
): Promise<CollectedEvidence> {
  // `subject.supposed` has the simulated changes, and `stores` the simulated state of custom key stores.
  const collectAs = (subject: FoundSubject, stores?: 'connected' | 'disconnected') => {
    const { machine, people } = shared.custodianContext;
    const hardwareOf = (account: string) => findHardware(sources, account, machine);
    const hsms = simulateHsms(sources.hsm, sources.now, hardwareOf, machine, stores);
    const server = subject.supposed?.hasKeyHost
      ? shared.withMachine(simulateKeyHost(machine, people))
      : shared;
    const collector = server.withHsms(subject.supposed?.hasQuorum ? simulateQuorum(hsms) : hsms);
    const collect = async (each: FoundSubject, ofCopies?: FactsOfCopies) => {
      const collected = await collector.collect(each, cuts, ofCopies);
      // In a tenant's report, this rejects a subject that the tenant may not ask about.
      await sources.admit?.(each, collected);
      const facts = simulateFacts(collected.facts, each);
      return {
        ...collected,
        facts: sources.isStopped ? factsWhileStopped(facts, shared.machine.host) : facts,
      };
    };
    return collectWithCopies({ sources, collector, collect }, subject);
  };
  const collected = await collectAs(found, found.supposed?.isDisconnected ? 'disconnected' : undefined);
  if (!isWithdrawn(found, collected)) return collected;
  const inUse = await collectAs(simulateImported(found, sources.now()), 'connected');
  const resumedBy = found.keys.some(awaitsImport) ? 'reimport' : 'reconnect';
  return { ...collected, resumedBy, factsInUse: inUse.facts, pathsInUse: inUse.paths };
}

function simulateFacts(given: Facts, { supposed }: FoundSubject): Facts {
  const facts = supposed?.hasSoleCopy
    ? { ...given, facts: heldByTenant([NEW_MATERIAL])(given.facts) }
    : given;
  return supposed?.isOnOwnServer ? factsOnOwnServer(facts) : facts;
}

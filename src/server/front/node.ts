/** Makes a front one node of several: docs/internals/decisions/several-nodes.md. */

import { hostname } from 'node:os';
import { lockholmVersion } from '../../base/files/version.ts';
import { isLoopback } from '../../base/net/loopback.ts';
import { recordNodeHost } from '../custody/collect/node-hosts.ts';
import type { NodeHistory } from '../log/history/node-history.ts';
import { machineOf } from '../operator/custody/machine.ts';
import type { NodeFacts } from '../platform/database/nodes.ts';
import { Election } from '../platform/jobs/election.ts';
import { widestHost } from '../settings/console.ts';
import type { OpenFront } from './unseal.ts';

/** Announces this node, and lets it lead until the front stops. Resolves with undefined for a server on SQLite. */
export async function joinNodes(front: OpenFront) {
  const { settings, seal, clock, log, closing, postgres, store, rows, domain } = front;
  const { node: name, leader: leadership } = front;
  if (postgres === undefined) return undefined;
  const { data, tlsCert } = settings;
  const recordHost = async (): Promise<void> => {
    const machine = await machineOf(
      { data, seal, endpoint: () => '' },
      widestHost(settings),
      settings.recoveryFolder,
    );
    await recordNodeHost(rows, machine, domain.inForce.sealGeneration, clock.now());
  };
  await recordHost();
  const facts = {
    release: lockholmVersion(),
    host: hostname(),
    folder: data,
    isPlainHttp: tlsCert === null && !isLoopback(widestHost(settings)),
  };
  /** `LeaderJobs` replaces `work`, which has members while this node runs the jobs. */
  const report = { work: (): Pick<NodeFacts, 'jobs' | 'orders'> => ({}) };
  const election = new Election({
    node: name,
    rows,
    store,
    leadership,
    clock,
    log,
    databaseTime: () => postgres.now(),
    facts: () => ({ ...facts, ...report.work() }),
  });
  closing.defer(() => election.stop());
  await election.start();
  return { name, election, report, recordHost };
}

export type JoinedNode = NonNullable<Awaited<ReturnType<typeof joinNodes>>>;

/** `joined` and `history` are undefined for a server on SQLite. */
export type JoinedFront = OpenFront & {
  readonly joined: JoinedNode | undefined;
  readonly history: NodeHistory | undefined;
};

/** Builds the pipeline that all listeners share. */

import type { Call } from '../../base/aws/call.ts';
import { journalPath } from '../../base/files/data-files.ts';
import { freeSpace } from '../../base/files/disk-space.ts';
import { addressMatcher, clientOf } from '../../base/net/trusted-proxies.ts';
import type { Suspension } from '../backup/restore/suspension.ts';
import type { HandOver } from '../backup/stop/hand-over.ts';
import { mayHaveChanged } from '../backup/write/commit-tracker.ts';
import { requireAllowedWhileHeld } from '../log/operations/refused-rows.ts';
import type { PipelineCall } from '../platform/api/call.ts';
import { JournalBudget } from '../platform/api/journal-budget.ts';
import { Ledger } from '../platform/api/ledger.ts';
import { Pipeline } from '../platform/api/pipeline.ts';
import { PolicyAuthorizer } from '../platform/auth/policy-authorizer.ts';
import { CatchUp } from '../platform/database/catch-up.ts';
import { StoreError } from '../platform/database/contract.ts';
import { isAlive } from '../platform/database/nodes.ts';
import { DatabaseSpace } from '../platform/database/postgres/space.ts';
import { RowSpace } from '../platform/database/row-space.ts';
import { getBucket } from '../services/s3/index.ts';
import type { JoinedFront, JoinedNode } from './node.ts';

/** `authorizer` and `catchUp` are also needed by services, and `freeSpace` measures what is left for the journal. */
export async function openPipeline(front: JoinedFront, suspension: Suspension, handOver: HandOver) {
  const { settings, live, log, clock, closing, postgres, rows, events, freshRows, joined } = front;
  const authorizer = suspension.guard(new PolicyAuthorizer(rows));
  const databaseSpace =
    postgres && closing.use(new DatabaseSpace(postgres.database, () => live.current.storeSize));
  await databaseSpace?.measure();
  const measure = () => databaseSpace?.free ?? freeSpace(journalPath(settings.data));
  const budget = new JournalBudget({
    bytesPerDay: () => live.current.journalBudget,
    // Each node sees only its part of a flood, so it counts only its part of the space.
    freeBytes: () => measure().bytes / countNodes(joined),
    clock,
    log,
  });
  const ledger = new Ledger({
    store: front.store,
    rows,
    space: new RowSpace({
      free: () => databaseSpace?.free ?? freeSpace(settings.data),
      reusable: async () => databaseSpace?.reusable ?? front.sqlite?.reusableBytes() ?? 0,
    }),
    hasContentOnDisk: settings.objects === null,
    ownerOf(name) {
      const bucket = getBucket(rows, name);
      return bucket instanceof Promise ? bucket.then((found) => found?.value.account) : bucket.value.account;
    },
  });
  const catchUp = postgres && closing.adopt(new CatchUp(rows, log), (open) => open.stop());
  const pipeline = new Pipeline({
    catchUp: catchUp?.run,
    ...events,
    budget,
    ledger,
    rows,
    authorizer,
    log,
    beforeResolve(call) {
      handOver.check(call);
      if (freshRows.mode === 'held') requireAllowedWhileHeld(call);
      return (joined && requireRightClock(call, joined)) ?? suspension.check(call);
    },
    // A call that began before a hand-over may have committed after the last point.
    beforeAnswer: (call) =>
      beforeAnswer(call, front)?.then(() => handOver.check(call)) ?? handOver.check(call),
    clientOf: clientOf(addressMatcher(settings.trustedProxies)),
  });
  return { pipeline, authorizer, budget, ledger, catchUp, databaseSpace, freeSpace: measure };
}

/** A node remembers each change to a key or a right before it acknowledges one, so that a failover cannot undo it unnoticed. */
function beforeAnswer(
  call: PipelineCall,
  { commits, history, tables }: JoinedFront,
): Promise<void> | undefined {
  const saving = commits.beforeAnswer(call);
  if (!history?.isUndecided || !mayHaveChanged(call, tables)) return saving;
  return Promise.resolve(saving).then(history.decide);
}

function countNodes(joined: JoinedNode | undefined): number {
  const roster = joined?.election.roster;
  return roster?.nodes.filter(({ value }) => isAlive(value, roster.time)).length || 1;
}

/** A node with a wrong clock would honour expired sessions and end retentions early. The operator can still ask it. */
function requireRightClock({ caller }: Pick<Call, 'caller'>, { election }: JoinedNode): undefined {
  const problem = election.clockProblem;
  if (problem !== undefined && caller.type !== 'Operator') throw new StoreError('unavailable', problem);
}

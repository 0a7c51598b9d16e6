/**
 * Builds the request pipeline that all listeners share (platform/api/pipeline.ts). It supplies the
 * authorizer, the limits on storage and audit events, and the checks that run before each call and each
 * response.
 */

import { addressMatcher, clientOf } from '../../../base/net/trusted-proxies.ts';
import type { HandOver, Suspension } from '../../durability/backup/api-process.ts';
import { requireAllowedInRecoveryMode } from '../../log-tree/operations/refused-rows.ts';
import { JournalBudget } from '../../platform/api/journal-budget.ts';
import { Ledger } from '../../platform/api/ledger.ts';
import { Pipeline } from '../../platform/api/pipeline.ts';
import { PolicyAuthorizer } from '../../platform/auth/policy-authorizer.ts';
import { checkCredential } from '../../platform/auth/revocation.ts';
import { RowSpace } from '../../platform/database/row-space.ts';
import { getBucket } from '../../services/s3/index.ts';
import type { CallPath, JoinedApiProcess } from './stages.ts';

export async function openPipeline(
  apiProcess: JoinedApiProcess,
  suspension: Suspension,
  handOver: HandOver,
): Promise<CallPath> {
  const { settings, live, log, clock, rows, events, freshRows, membership, domain } = apiProcess;
  const authorizer = suspension.guard(new PolicyAuthorizer(rows));
  const databaseWatch = await membership.watchDatabase();
  const budget = new JournalBudget({
    bytesPerDay: () => live.current.auditBudget,
    // Divide the free space among the nodes, because each node sees only its share of a flood of calls.
    freeBytes: () => databaseWatch.journalSpace().bytes / (membership.countAlive() || 1),
    clock,
    log,
  });
  // The ledger tracks what each account stores, and enforces its limits.
  const ledger = new Ledger({
    store: apiProcess.store,
    rows,
    space: new RowSpace(databaseWatch.rowSpace),
    hasContentOnDisk: settings.objects === null,
    ownerOf(name) {
      const bucket = getBucket(rows, name);
      return bucket instanceof Promise ? bucket.then((found) => found?.value.account) : bucket.value.account;
    },
  });
  const credentials = { rows, sessionKeys: () => domain.inForce.sessionKeys, isDev: settings.dev };
  const pipeline = new Pipeline({
    catchUp: databaseWatch.catchUp,
    ...events,
    budget,
    ledger,
    rows,
    authorizer,
    log,
    beforeResolve(call) {
      handOver.check(call);
      // In recovery mode, the database contradicts the audit log.
      if (freshRows.mode === 'recovery') requireAllowedInRecoveryMode(call);
      membership.checkCall(call);
      return suspension.check(call);
    },
    // Skip the check for internal calls without a credential, such as those of jobs and init files. A service
    // that calls for a user passes on the user's credential.
    checkCredential: ({ isInternal, caller, record }) =>
      isInternal && caller.accessKeyId === undefined
        ? undefined
        : checkCredential(credentials, caller, record.owners),
    // Check again for a hand-over (a planned move to another server). A call that began before the hand-over
    // may have committed after the last recovery point.
    beforeAnswer: (call) =>
      membership.beforeAnswer(call)?.then(() => handOver.check(call)) ?? handOver.check(call),
    whileStreaming: suspension.checkResponse,
    clientOf: clientOf(addressMatcher(settings.trustedProxies)),
  });
  return { pipeline, authorizer, budget, ledger, databaseWatch };
}

/**
 * Builds the request pipeline that all listeners share (platform/api/pipeline.ts). It supplies the
 * authorizer, the limits on storage and audit events, and the checks that run before each call and each
 * response.
 */

import { requireAllowedInRecoveryMode } from '@lockholm/audit-tree/operations/refused-rows';
import type { HandOver } from '@lockholm/backup/api-process';
import { addressMatcher, clientOf } from '@lockholm/base/net/trusted-proxies';
import { JournalBudget } from '@lockholm/platform/api/journal-budget';
import { Ledger } from '@lockholm/platform/api/ledger';
import { Pipeline } from '@lockholm/platform/api/pipeline';
import { PolicyAuthorizer } from '@lockholm/platform/auth/policy-authorizer';
import { checkCredential } from '@lockholm/platform/auth/revocation';
import type { Suspension } from '@lockholm/platform/auth/suspension';
import { RowSpace } from '@lockholm/platform/database/row-space';
import { getBucket } from '@lockholm/s3';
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

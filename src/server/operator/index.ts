/**
 * Registers the operator subsystem, whose operations cover the whole server: status, clock, settings,
 * accounts, multi-party approval and custody reports.
 */

import { declarationTable, nodeHostTable } from '../custody/sources/server.ts';
import { accessKeyTable } from '../platform/auth/access-keys.ts';
import { accountTable } from '../platform/auth/accounts.ts';
import { consoleKeyTable } from '../platform/auth/console-sessions.ts';
import { nameTable } from '../platform/auth/directory/directory.ts';
import { iamTable } from '../platform/auth/directory/entity.ts';
import { leaderTable, nodeTable } from '../platform/database/nodes.ts';
import { countTable } from '../platform/database/recount.ts';
import { settingTable } from '../platform/database/table.ts';
import { jobTable } from '../platform/jobs/job-record.ts';
import { actionTable } from '../platform/service/custodians/actions.ts';
import { recipientTable } from '../platform/service/custodians/recipients.ts';
import { rulesTable } from '../platform/service/custodians/rules.ts';
import type { ApiOf } from '../platform/service/operator/api.ts';
import type { Subsystem } from '../platform/service/subsystem.ts';
import { sharedSettingsTable } from '../settings/shared-row.ts';
import { accountOperations } from './accounts/index.ts';
import { type SuspendParts, suspendAccount } from './accounts/suspend-account.ts';
import { approveSettings } from './custodians/operations/approve-settings.ts';
import { describeCustodians } from './custodians/operations/describe-custodians.ts';
import { putRules } from './custodians/operations/put-rules.ts';
import { reviewAction } from './custodians/operations/review-action.ts';
import type { CustodianParts } from './custodians/parts.ts';
import { listAccess } from './custody/list-access.ts';
import { custodyOperations } from './custody/operations.ts';
import type { ServerCustody } from './custody/start.ts';
import { listMachines } from './machines/list-machines.ts';
import type { LinkParts } from './machines/register.ts';
import { acknowledgeClock } from './operations/acknowledge-clock.ts';
import { eraseStorage } from './operations/erase-storage.ts';
import { getStatus } from './operations/get-status.ts';
import { reloadSettings } from './operations/reload-settings.ts';
import { testConnections } from './operations/test-connections.ts';
import type { OperatorParts } from './parts.ts';
import type { WatchedServer } from './problems.ts';
import { serverProblems } from './problems.ts';

export interface StartedOperator extends WatchedServer, SuspendParts {
  readonly parts: OperatorParts;
  readonly custodians: CustodianParts & WatchedServer['custodians'];
  readonly custody: ServerCustody;
  readonly links: LinkParts;
  /** Whether the database keeps deleted rows in places that an erasure cannot reach. */
  readonly hasHistory: boolean;
}

const operatorOperations = ({
  parts,
  custodians,
  custody,
  links,
  live,
  hasHistory,
  rows,
  clock,
  suspension,
  host,
}: StartedOperator) => [
  getStatus(parts),
  testConnections(() => live.current),
  acknowledgeClock(parts),
  reloadSettings(() => live.reload(), custodians.heldBack),
  eraseStorage(
    hasHistory,
    rows,
    // Verify the database first, because rewriting a corrupt database would drop the rows that the damage
    // hides.
    () => parts.store.verify().then(() => parts.store.eraseAll()),
    () => clock.now(),
  ),
  ...accountOperations(parts),
  suspendAccount(parts, { suspension, host }),
  describeCustodians(parts),
  reviewAction(parts),
  putRules(custodians),
  approveSettings(custodians),
  ...custodyOperations(custody.api, rows),
  listAccess(custody.whoCan, rows),
  listMachines({ ...links, rows, keyHosts: custody.keyHosts }),
];

declare module '../platform/service/operator/api.ts' {
  interface OperatorApi extends ApiOf<typeof operatorOperations> {}
}

/**
 * The subsystem's definition. It starts with the listeners, when the job runner is already running, so it
 * cannot have jobs.
 */
export const operatorSubsystem: Omit<Subsystem<StartedOperator>, 'jobs'> = {
  // This subsystem also owns the tables of the platform.
  tables: [
    ...[settingTable, sharedSettingsTable, jobTable, nodeTable, leaderTable, countTable],
    ...[accountTable, accessKeyTable, iamTable, nameTable, consoleKeyTable],
    ...[rulesTable, actionTable, recipientTable],
    ...[declarationTable, nodeHostTable],
  ],
  problems: serverProblems,
  operatorOperations,
};

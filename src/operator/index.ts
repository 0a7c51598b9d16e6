/**
 * Registers the operator subsystem, whose operations cover the whole server: status, clock, settings,
 * accounts, multi-party approval and custody reports.
 */

import { declarationTable, nodeHostTable } from '@lockholm/custody-report/sources/server';
import { accessKeyTable } from '@lockholm/platform/auth/access-keys';
import { accountTable } from '@lockholm/platform/auth/accounts';
import { consoleKeyTable } from '@lockholm/platform/auth/console-sessions';
import { nameTable } from '@lockholm/platform/auth/directory/directory';
import { iamTable } from '@lockholm/platform/auth/directory/entity';
import { leaderTable, nodeTable } from '@lockholm/platform/database/nodes';
import { countTable } from '@lockholm/platform/database/recount';
import { settingTable } from '@lockholm/platform/database/table';
import { jobTable } from '@lockholm/platform/jobs/job-record';
import { actionTable } from '@lockholm/platform/service/custodians/actions';
import { recipientTable } from '@lockholm/platform/service/custodians/recipients';
import { rulesTable } from '@lockholm/platform/service/custodians/rules';
import type { ApiOf } from '@lockholm/platform/service/operator/api';
import type { Subsystem } from '@lockholm/platform/service/subsystem';
import { sharedSettingsTable } from '@lockholm/settings/shared-row';
import { accountOperations } from './accounts/index.ts';
import { type SuspendParts, suspendAccount } from './accounts/suspend-account.ts';
import { approveSettings } from './custodians/operations/approve-settings.ts';
import { describeCustodians } from './custodians/operations/describe-custodians.ts';
import { putRules } from './custodians/operations/put-rules.ts';
import { reviewAction } from './custodians/operations/review-action.ts';
import type { CustodianParts } from './custodians/parts.ts';
import { confirmDeclarations } from './custody/confirm-declarations.ts';
import { listAccess } from './custody/list-access.ts';
import { listEarlierHostNames } from './custody/list-host-names.ts';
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
  confirmDeclarations(parts),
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
  listEarlierHostNames(rows),
  listMachines({ ...links, rows, keyHosts: custody.keyHosts }),
];

declare module '@lockholm/platform/service/operator/api' {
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

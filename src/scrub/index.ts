/**
 * Registers the table, alerts and operator operations of the scrub. The scrub is the background task that
 * finds damage on the server and in its backup, and repairs each from the other.
 */

import { acknowledgeRepairs } from '@lockholm/audit-tree/tampering';
import type { ApiOf } from '@lockholm/platform/service/operator/api';
import type { Subsystem } from '@lockholm/platform/service/subsystem';
import { describeScrub, type ScrubApiParts, startScrub } from './operations.ts';
import { scrubProblems, type WatchedScrub } from './problems.ts';
import { scrubTable } from './records.ts';
import { type RecoveryParts, recoveryOperations } from './recover-rows.ts';

export interface StartedScrub extends ScrubApiParts, WatchedScrub, RecoveryParts {
  readonly repairer: ScrubApiParts['repairer'] & RecoveryParts['repairer'];
}

const operatorOperations = (scrub: StartedScrub) => [
  startScrub(scrub),
  describeScrub(scrub),
  acknowledgeRepairs(scrub.rows),
  ...recoveryOperations(scrub),
];

declare module '@lockholm/platform/service/operator/api' {
  interface OperatorApi extends ApiOf<typeof operatorOperations> {}
}

export const scrubSubsystem: Subsystem<StartedScrub> = {
  tables: [scrubTable],
  problems: scrubProblems,
  jobs: () => ({}),
  operatorOperations,
};

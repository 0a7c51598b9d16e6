/**
 * Registers the table, alerts and operator operations of the scrub. The scrub is the background task that
 * finds damage on the server and in its backup, and repairs each from the other.
 */

import { acknowledgeRepairs } from '../../log-tree/tampering.ts';
import type { ApiOf } from '../../platform/service/operator/api.ts';
import type { Subsystem } from '../../platform/service/subsystem.ts';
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

declare module '../../platform/service/operator/api.ts' {
  interface OperatorApi extends ApiOf<typeof operatorOperations> {}
}

export const scrubSubsystem: Subsystem<StartedScrub> = {
  tables: [scrubTable],
  problems: scrubProblems,
  jobs: () => ({}),
  operatorOperations,
};

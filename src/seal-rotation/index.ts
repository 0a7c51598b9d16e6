/**
 * Registers the seal subsystem: the operator operations, health problems and scheduled work for the seal and
 * the domain keys, which it protects and which encrypt all stored key material
 * (docs/deployment/seal-and-auto-unseal.md).
 */

import type { Clock } from '@lockholm/base/clock';
import { repeat } from '@lockholm/base/scheduling/repeat';
import type { LeaderWork } from '@lockholm/platform/database/leader';
import { endedSealTable } from '@lockholm/platform/database/nodes';
import { defineTable, untypedTable } from '@lockholm/platform/database/table';
import type { EventParts } from '@lockholm/platform/service/server-event';
import type { Subsystem } from '@lockholm/platform/service/subsystem';
import type { StartContext } from '@lockholm/settings/start-context';
import type { RotationParts } from './domain-keys/rotation.ts';
import { ROTATION_JOB, rotationJob } from './domain-keys/rotation.ts';
import { startRotationSchedule } from './domain-keys/rotation-schedule.ts';
import { describeDomain } from './operations/describe-domain.ts';
import { revokeSessions } from './operations/revoke-sessions.ts';
import { rotateDomainKey } from './operations/rotate-domain-key.ts';
import type { SealParts } from './operations/seal.ts';
import { sealOperations } from './operations/seal.ts';
import { sealProblems } from './problems.ts';

type StartedSeal = SealParts & RotationParts & { readonly clock: Clock };

const CHECK_MS = 3_600_000;

/**
 * The table with the encrypted list of domain keys. It has no row type, because it is written directly to the
 * database, and not through `Rows`.
 */
const domainTable = defineTable<object>({
  ...untypedTable('domain'),
  secret: {
    kind: 'domain-state',
    renewal: { notNeeded: 'The rotation itself replaces its keys: see `proposeSealRotation`.' },
  },
});

const operatorOperations = (parts: StartedSeal) => [
  ...sealOperations(parts),
  describeDomain(parts),
  rotateDomainKey(parts),
  revokeSessions(parts),
];

declare module '@lockholm/platform/service/operator/api' {
  interface OperatorApi extends ApiOf<typeof operatorOperations> {}
}

export const sealSubsystem: Subsystem<StartedSeal> = {
  tables: [domainTable, endedSealTable],
  problems: sealProblems,
  jobs: (parts) => ({ [ROTATION_JOB]: rotationJob(parts) }),
  operatorOperations,
};

/**
 * Tests the seal's slots (its ways to unseal) every hour, and has the leader rotate the domain key when that
 * is due.
 */
export function startSeal(
  parts: StartedSeal & StartContext & { readonly events: EventParts },
  whileLeading: (work: LeaderWork) => void,
): StartedSeal {
  const { seal, domain, rows, events, live, log, closing } = parts;
  // Ignore a failure here, because it is recorded in the seal's state.
  closing.defer(repeat(CHECK_MS, () => seal({ call: 'check' }).catch(() => undefined)));
  whileLeading(() =>
    startRotationSchedule({
      ...events,
      domain,
      rows,
      log: (event, facts) => log.warn(event, facts),
      get rotationDays() {
        return live.current.domainKeyRotationDays;
      },
    }),
  );
  return parts;
}

/** Background jobs: timers of keys, key stores and clusters, and rotation of the domain key. */

import type { Clock } from '../../core/clock.ts';
import type { Log } from '../../core/log.ts';
import type { Engine } from '../../engine/protocol/messages.ts';
import type { Domain } from '../../operator/domain-keys/domain.ts';
import { ROTATION_JOB, rotationJob } from '../../operator/domain-keys/rotation.ts';
import { ClockGuard } from '../../platform/database/clock-guard.ts';
import { JobRunner } from '../../platform/database/job-runner.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import type { CloudHsm } from '../../services/cloudhsm/cloudhsm.ts';
import type { StoreParts } from '../../services/kms/key-stores/cloudhsm/stores.ts';
import type { Kms } from '../../services/kms/kms.ts';
import { cloudHsmJobs } from '../../services/cloudhsm/start.ts';
import { keyStoreJobs } from '../../services/kms/key-stores/start.ts';
import { kmsJobs } from '../../services/kms/start.ts';

export interface JobParts {
  readonly rows: Rows;
  readonly engine: Engine;
  readonly domain: Domain;
  readonly kms: Kms;
  readonly keyStores: StoreParts;
  readonly cloudHsm: CloudHsm;
  readonly clock: Clock;
  readonly node: string;
  /** The time of the last journal entry of an earlier run. */
  readonly lastTimeFound: number;
  readonly log: Log;
}

/** Starts the job runner. Returns it with the guard that holds back destructive jobs while the clock is in doubt. */
export function startJobs({
  kms,
  keyStores,
  cloudHsm,
  domain,
  lastTimeFound,
  node,
  log,
  ...parts
}: JobParts) {
  const { rows, engine, clock } = parts;
  const guard = new ClockGuard({ rows, lastTime: () => lastTimeFound });
  const runner = new JobRunner({
    rows,
    clock,
    guard,
    owner: node,
    handlers: {
      ...kmsJobs(kms),
      ...keyStoreJobs(keyStores, kms),
      ...cloudHsmJobs(cloudHsm),
      [ROTATION_JOB]: rotationJob({ domain, rows, engine, erase: kms.erase }),
    },
    log: (event, facts) => log.warn(event, facts),
  });
  runner.start();
  return { guard, runner };
}

/** Background jobs: timers of keys, key stores and clusters, and rotation of the domain key. */
import type { CloudHsm } from '../../cloudhsm/cloudhsm.ts';
import type { Clock } from '../../core/clock.ts';
import type { Engine } from '../../engine/protocol/messages.ts';
import type { StoreParts } from '../../keystores/cloudhsm/stores.ts';
import type { Kms } from '../../kms/kms.ts';
import type { Domain } from '../../operator/domain/domain.ts';
import { ROTATION_JOB, rotationJob } from '../../operator/domain/rotation.ts';
import { ClockGuard } from '../../store/clock-guard.ts';
import { JobRunner } from '../../store/job-runner.ts';
import type { Rows } from '../../store/rows-contract.ts';
import type { Log } from '../../wire/log.ts';
import { cloudHsmJobs } from './cloudhsm.ts';
import { keyStoreJobs } from './key-stores.ts';
import { kmsJobs } from './kms.ts';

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

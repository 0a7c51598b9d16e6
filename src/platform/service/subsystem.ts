/**
 * Defines the interface of a subsystem: a part of the API process that owns its database tables and its
 * background work. Each service is a subsystem, as are the audit log, the seal, the backup, the scrub (which
 * repairs damaged data) and the handling of legal orders.
 *
 * The server derives its tables, job handlers, operator API and alerts from these definitions, so adding a
 * table, a job, an operation or an alert changes only the subsystem's own directory. No member is optional,
 * so an omission is a type error.
 */

import type { ListedTable } from '../database/table.ts';
import type { JobHandler } from '../jobs/job-runner.ts';
import type { OperatorOperation } from './operator/operation.ts';
import type { Problems } from './problems.ts';

/**
 * The declaration of a subsystem. It is static, because the documentation generators read it without a
 * server. `Started` is the subsystem's state at run time.
 */
export interface Subsystem<Started = unknown> {
  /** The server refuses to write to a table that is not listed. */
  readonly tables: readonly ListedTable<Started>[];
  /** The conditions that this subsystem reports to the operator. */
  readonly problems: Problems<Started> | 'none';
  /** Returns the handlers of durable jobs, by kind (platform/jobs/job-record.ts). */
  jobs(started: Started): Readonly<Record<string, JobHandler>>;
  /** Returns the operations that the subsystem adds to the operator API. */
  operatorOperations(started: Started): readonly OperatorOperation[];
}

export interface RunningSubsystem<Definition = Subsystem> {
  readonly definition: Definition;
  readonly started: unknown;
}

/** Returns the job handlers of all subsystems. Throws if two have jobs of the same kind. */
export function jobsOf(subsystems: readonly RunningSubsystem[]): Record<string, JobHandler> {
  const handlers: Record<string, JobHandler> = {};
  for (const { definition, started } of subsystems)
    for (const [kind, handler] of Object.entries(definition.jobs(started))) {
      if (Object.hasOwn(handlers, kind)) throw new Error(`two subsystems have jobs of kind ${kind}`);
      handlers[kind] = handler;
    }
  return handlers;
}

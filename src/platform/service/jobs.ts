/**
 * Type-safe helpers to schedule and handle durable background jobs. The type parameter `Jobs` maps each kind
 * of job to its payload. Kinds and payloads are stored, so neither may be renamed.
 */

import type { JsonObject } from '@lockholm/base/text/json';
import type { RowsChange } from '../database/rows-contract.ts';
import { type JobHandler, schedule } from '../jobs/job-runner.ts';

/**
 * Returns a function that builds the change that schedules a job. `due` is in milliseconds since the epoch.
 * `payer` is the account whose storage usage includes the job.
 */
export const schedulerOf =
  <Jobs>() =>
  <Kind extends keyof Jobs & string>(
    kind: Kind,
    id: string,
    payload: Jobs[Kind],
    due: number,
    payer?: string,
  ): RowsChange =>
    schedule({ id, kind, due, payload: payload as JsonObject, ...(payer && { payer }) });

interface Handler<Payload> extends Pick<JobHandler, 'destructive' | 'isSerial'> {
  run(payload: Payload, time: { readonly now: number; readonly due: number }): Promise<void>;
}

/**
 * Converts typed handlers to the form that a service's `jobs` returns. A kind without a handler is a type
 * error.
 */
export const handlersOf = <Jobs>(
  handlers: { readonly [Kind in keyof Jobs]: Handler<Jobs[Kind]> },
): Readonly<Record<string, JobHandler>> =>
  Object.fromEntries(
    Object.entries<Handler<unknown>>(handlers).map(([kind, { run, ...rest }]): [string, JobHandler] => [
      kind,
      { ...rest, run: ({ payload, due }, { now }) => run(payload, { now, due }) },
    ]),
  );

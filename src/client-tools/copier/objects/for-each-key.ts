/** Processes the object keys of a bucket copy in parallel, and decides which errors stop the run. */

import type { OpenJob } from './connection.ts';
import { isTransient, RequestError, reportError, unavailable } from './errors.ts';
import { type KeyPlan, planKeys } from './plan.ts';

const PARALLEL_KEYS = 32;

/**
 * Runs `work` for each key in either bucket, several keys at once. Errors of a key or of the listing are
 * reported as problems. Rejects only with an error that stops the whole run, after all work in progress has
 * ended.
 */
export const forEachKey = (job: OpenJob, work: (plan: KeyPlan) => Promise<void>): Promise<void> =>
  forEachPlan(job, planKeys(job), work);

/** Like `forEachKey`, but takes the plans from the caller. */
export async function forEachPlan<Plan extends { readonly key: string }>(
  job: OpenJob,
  plans: AsyncGenerator<Plan>,
  work: (plan: Plan) => Promise<void>,
): Promise<void> {
  let failuresInRow = 0;
  let stop: { readonly error: unknown } | undefined;

  async function workOn(plan: Plan): Promise<void> {
    try {
      await work(plan);
      failuresInRow = 0;
    } catch (error) {
      // One damaged object must not stop the run. Many transient failures in a row indicate an outage, and
      // retrying every remaining key would take too long.
      if (error instanceof RequestError && isTransient(error) && ++failuresInRow >= PARALLEL_KEYS)
        throw unavailable(error);
      reportError(job, error, plan.key);
    }
  }

  async function runWorker(): Promise<void> {
    while (stop === undefined) {
      const next = await plans.next().catch((error: unknown) => reportError(job, error));
      if (next === undefined || next.done) return;
      await workOn(next.value);
    }
  }

  const workers = Array.from({ length: PARALLEL_KEYS }, () =>
    runWorker().catch((error: unknown) => {
      stop ??= { error };
    }),
  );
  await Promise.all(workers);
  if (stop !== undefined) throw stop.error;
}

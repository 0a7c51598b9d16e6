/** Processes the object keys of a bucket copy in parallel, and decides which errors stop the run. */

import type { OpenJob } from './connection.ts';
import { isTransient, RequestError, reportError, unavailable } from './errors.ts';

const PARALLEL_KEYS = 32;

/**
 * Runs `work` for the plan of each key, several keys at once. An error of one key is reported as a problem.
 * Rejects with an error of `plans`, or with one that stops the whole run, after all work in progress has
 * ended.
 */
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
      const next = await plans.next();
      if (next.done) return;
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

import { asParty, SERVER_PARTY } from './party.ts';

/**
 * Returns a function through which concurrent callers share runs of `work`, such as erasing deleted database
 * rows. A call during a run waits for the next run, because the current one may have missed what the caller
 * needs. Runs are scheduled as the server's own work, so they never wait in the queue of the tenant that
 * triggered them.
 */
export function coalesceRuns(work: () => Promise<unknown>): () => Promise<void> {
  let running: Promise<void> = Promise.resolve();
  let next: Promise<void> | undefined;
  return () => {
    next ??= running.then(async () => {
      next = undefined;
      const run = Promise.resolve(asParty(SERVER_PARTY, work)).then(() => undefined);
      running = run.catch(() => undefined);
      await run;
    });
    return next;
  };
}

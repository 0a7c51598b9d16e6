/**
 * Helpers that evaluate the keys and buckets ("subjects") on a page of the custody report concurrently, with
 * a result that does not depend on timing.
 */

import { setImmediate as turn } from 'node:timers/promises';
import type { BuildParts } from '../evaluate/index.ts';

/** The number of subjects processed concurrently, so that their waits for the database overlap. */
const BATCH_SIZE = 20;

export async function mapInBatches<In, Out>(
  all: readonly In[],
  each: (one: In) => Promise<Out>,
): Promise<readonly Out[]> {
  const done: Out[] = [];
  for (let at = 0; at < all.length; at += BATCH_SIZE)
    done.push(...(await Promise.all(all.slice(at, at + BATCH_SIZE).map(each))));
  return done;
}

/**
 * Wraps `collect` so that its calls resolve in the order in which they were made. Equivalent subjects form a
 * group, which the first subject to be evaluated represents. Without a fixed order, that choice would depend
 * on which read finishes first.
 */
export function inCallOrder(collect: BuildParts['collect']): BuildParts['collect'] {
  let previous: Promise<unknown> = Promise.resolve();
  return (found) => {
    const own = collect(found);
    const settled = Promise.allSettled([previous, own]).then(() => turn());
    previous = settled;
    return settled.then(() => own);
  };
}

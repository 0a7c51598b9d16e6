/** Random walks through the life of one repository. `FUZZ_SEED` chooses other walks. */

import { test } from 'node:test';
import { startSeaweedFs } from '../support/buckets.ts';
import { requirePrograms } from '../support/programs.ts';
import { rounds } from '../support/random.ts';
import { walkThroughHistories } from './histories.ts';
import { startSite } from './site.ts';

const seed = process.env.FUZZ_SEED ?? '1';

test('every retained time of a folder restores to the state of the model', async () => {
  await using site = await startSite();
  await walkThroughHistories(site, `folder ${seed}`, rounds(40));
});

test('every retained time of a bucket restores to the state of the model', async (t) => {
  await requirePrograms('weed');
  const store = await startSeaweedFs();
  t.after(() => store.stop());
  await using site = await startSite([], store.newPrefix());
  await walkThroughHistories(site, `bucket ${seed}`, rounds(25));
});

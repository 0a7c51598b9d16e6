/**
 * Adapts the backup's checks of volumes and EBS snapshots to the scrub, the background task that finds and
 * repairs damage. The backup has the hash of each block that it has captured.
 */

import type { Captures } from '@lockholm/backup/readers';
import { BLOCK_SIZE } from '@lockholm/keys/volume-host/layout';
import { type Check, inBatches, type Step } from './contract.ts';

export type CapturedVolumes = Pick<Captures, 'blocks' | 'walkBlocks'>;

export const volumesCheck = (captures: CapturedVolumes, everyMs: () => number): Check => ({
  name: 'blocks of volumes',
  everyMs,
  walk: (cursor) => inBatches(stepsOf(captures, cursor)),
});

async function* stepsOf(captures: CapturedVolumes, cursor: string | undefined): AsyncGenerator<Step> {
  for await (const { disk, index, isIntact, ...step } of captures.walkBlocks(cursor))
    yield {
      ...step,
      items: 1,
      bytes: BLOCK_SIZE,
      suspects: isIntact ? [] : [{ kind: 'volume', disk, index }],
    };
}

/** Exports every operation of the EBS direct APIs. */

export { completeSnapshot } from './complete-snapshot.ts';
export { getSnapshotBlock } from './get-snapshot-block.ts';
export { listChangedBlocks } from './list-changed-blocks.ts';
export { listSnapshotBlocks } from './list-snapshot-blocks.ts';
export { putSnapshotBlock } from './put-snapshot-block.ts';
export { startSnapshot } from './start-snapshot.ts';

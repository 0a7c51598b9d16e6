import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertDefined, type KeyId, parseRegion } from '../../src/core/ids.ts';
import { restoreBackup } from '../../src/operator/backup/restore.ts';
import { replaceKey } from '../../src/services/kms/change.ts';
import { destroyWhenDue } from '../../src/services/kms/maintenance.ts';
import {
  ACCOUNT,
  backUp,
  call,
  journalled,
  REGION,
  startLoneNode,
  startNode,
  type TestNode,
} from './node.ts';

const [OLD, NEW] = ['eu-west-3', 'us-west-2'];
const placeIn = (region: string) => ({
  account: ACCOUNT,
  region: assertDefined(parseRegion(region), 'Region'),
});

test('a restore leaves no replica without a primary key, and no primary key waiting for replicas that are gone', async () => {
  const here = await startLoneNode();
  try {
    const made = await call(here.node, 'CreateKey', { MultiRegion: true });
    const { KeyId } = (made as { KeyMetadata: { KeyId: KeyId } }).KeyMetadata;
    await call(here.node, 'ReplicateKey', { KeyId, ReplicaRegion: OLD });
    await backUp(here.node, here.path('backup'));
    await call(here.node, 'ReplicateKey', { KeyId, ReplicaRegion: NEW });
    await destroy(here.node, OLD, KeyId);
    const scheduled = await call(here.node, 'ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
    assert.equal((scheduled as { KeyState: string }).KeyState, 'PendingReplicaDeletion');
    await here.node.stop();
    await Promise.all([here.engines.killLane('fast'), here.engines.killLane('slow')]);
    await restoreBackup({
      backup: here.path('backup'),
      data: here.path('restored'),
      journal: here.path('data/journal'),
      clock: { now: () => Date.now() },
    });
    here.node = await startNode(here.path('restored'), here.engines);
    const { keys } = here.node.kms;
    assert.equal(await keys.get(placeIn(OLD), KeyId), undefined);
    const primary = await keys.get(placeIn(REGION), KeyId);
    assert.deepEqual(primary?.value.regions, { primary: REGION, replicas: [] });
    assert.equal(primary.value.state, 'PendingDeletion');
    const [{ keysLost } = {}] = await journalled(here.node, 'RestoreCompleted');
    assert.deepEqual(keysLost, { count: 1, first: [`arn:aws:kms:${NEW}:${ACCOUNT}:key/${KeyId}`] });
  } finally {
    await here.stop();
  }
});

/** As a timer does it, with a deletion date that is over. */
async function destroy({ kms }: TestNode, region: string, keyId: KeyId): Promise<void> {
  const accountRegion = placeIn(region);
  const stored = assertDefined(await kms.keys.get(accountRegion, keyId), 'key');
  const due = { ...stored.value, state: 'PendingDeletion', deletionDate: 0 } as const;
  await kms.rows.commit(replaceKey(stored, due));
  await destroyWhenDue({ ...accountRegion, keyId }, Date.now(), kms);
}

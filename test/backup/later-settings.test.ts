/** The search for the settings that were saved after a restored time. */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { pointName } from '../../src/backup/repository/repository.ts';
import { findLaterSettings } from '../../src/backup/restore/later-settings.ts';
import { readPendingRestore } from '../../src/backup/restore/pending-restore.ts';
import { restoreBackup } from '../../src/backup/restore/restore.ts';
import { SAVED_SETTINGS_ROW, savedSettingsTable } from '../../src/settings/saved-row.ts';
import { row } from '../platform/database/fixtures.ts';
import { openSeal, setUp } from './fixture.ts';
import { folderByHand, type Records } from './made-by-hand.ts';

const saved = (content: string): Records => [
  [['row', savedSettingsTable.name, SAVED_SETTINGS_ROW, 1, 'AAAA'], content],
];

test('a forged recovery point cannot present a snapshot from before the restored time as later', async (t) => {
  const { repository, point, archive } = await folderByHand(t);
  const first = await point(1, {}, saved('earlier'));
  const restored = await point(2, {}, saved('restored'));
  await point(3, {}, saved('later'));
  await archive(pointName(4), [], first);
  const found = await findLaterSettings(repository, restored);
  assert.equal(Buffer.from(found?.row.content ?? []).toString(), 'later');
});

for (const [origin, summary] of [
  ['after a rotation of the seal', { seal: 2 }],
  ['of another repository', { repository: 'other' }],
] as const)
  test(`the settings in a recovery point ${origin} are skipped`, async (t) => {
    const { repository, point } = await folderByHand(t);
    const restored = await point(1, {}, saved('restored'));
    await point(2, {}, saved('later'));
    await point(3, summary, saved('skipped'));
    const found = await findLaterSettings(repository, restored);
    assert.equal(Buffer.from(found?.row.content ?? []).toString(), 'later');
  });

test('a rollback must authenticate the archive from which it takes the later settings', async (t) => {
  const { store, source, clock, file, change, open } = await setUp(t);
  const { save } = await open();
  await change();
  await save(true);
  const at = clock.time;
  await store.commit({ put: [row(SAVED_SETTINGS_ROW, 1, '{}', savedSettingsTable.name)] });
  for (const _ of [2, 3]) {
    clock.time += 1000;
    await change();
    await save(false);
  }
  const data = join(source.data, 'restored');
  await restoreBackup({
    backup: file(''),
    openSeal,
    data,
    tables: source.allTables,
    at,
    needsLaterSettings: true,
  });
  const { laterSettings, proofs } = (await readPendingRestore(data)) ?? assert.fail();
  assert.equal(laterSettings?.id, SAVED_SETTINGS_ROW);
  assert.ok(proofs.some(({ id }) => id === pointName(2)));
});

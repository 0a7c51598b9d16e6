/** The search for the settings that were saved after a restored time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pointName } from '../../src/backup/repository/repository.ts';
import { findLaterSettings } from '../../src/backup/restore/later-settings.ts';
import { SAVED_SETTINGS_ROW, savedSettingsTable } from '../../src/settings/saved-row.ts';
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

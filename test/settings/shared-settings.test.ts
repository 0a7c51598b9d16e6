import assert from 'node:assert/strict';
import { test } from 'node:test';
import { openRows } from '../../src/platform/database/rows.ts';
import { LiveSettings } from '../../src/settings/live.ts';
import type { Settings } from '../../src/settings/settings.ts';
import { SharedSettings } from '../../src/settings/shared.ts';
import { SHARED_SETTINGS_ROW, sharedSettingsTable } from '../../src/settings/shared-row.ts';
import { HmacAuthenticator } from '../platform/database/hmac-authenticator.ts';
import { temporaryStore } from '../platform/database/temporary.ts';
import { silentLog } from '../support/calls.ts';

test('a start shares store-size if no node has given one, and replaces no value', async (t) => {
  const opened = await temporaryStore();
  t.after(() => opened.destroy());
  const rows = await openRows(opened.store, new HmacAuthenticator());
  async function start(storeSize: number, keyQuota: number) {
    const live = new LiveSettings({ storeSize, keyQuota } as Settings, () => undefined);
    await SharedSettings.open(live, rows, undefined, silentLog);
    return [live.given.storeSize, live.given.keyQuota];
  }
  assert.deepEqual(await start(0, 1), [0, 1]);
  assert.deepEqual(await start(100, 2), [100, 1]);
  assert.deepEqual(await start(0, 3), [100, 1]);
  assert.deepEqual(await start(200, 4), [100, 1]);
});

test('a node obeys the retention that another node has shared, until it shares its own', async (t) => {
  const opened = await temporaryStore();
  t.after(() => opened.destroy());
  const rows = await openRows(opened.store, new HmacAuthenticator());
  await rows.commit(
    sharedSettingsTable.upsert(SHARED_SETTINGS_ROW, undefined, { 'audit-retention-days': 400 }),
  );
  const live = new LiveSettings({ auditRetentionDays: 1 } as Settings, () => undefined);
  const shared = await SharedSettings.open(live, rows, undefined, silentLog);
  assert.deepEqual([live.current.auditRetentionDays, shared.differing()], [400, ['audit-retention-days']]);
  await shared.publish();
  const stored = await rows.get(sharedSettingsTable, SHARED_SETTINGS_ROW);
  assert.equal(stored?.value['audit-retention-days'], 1);
});

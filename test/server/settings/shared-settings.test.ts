import assert from 'node:assert/strict';
import { test } from 'node:test';
import { openRows } from '../../../src/server/platform/database/rows.ts';
import { LiveSettings } from '../../../src/server/settings/live.ts';
import type { Settings } from '../../../src/server/settings/settings.ts';
import { SharedSettings } from '../../../src/server/settings/shared.ts';
import { silentLog } from '../../support/calls.ts';
import { HmacAuthenticator } from '../platform/database/hmac-authenticator.ts';
import { temporaryStore } from '../platform/database/temporary.ts';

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

/** Which saved retention periods a restore must keep. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findLongerPeriods, isRetention, LONGEST_PERIODS, savedSettings } from '../../src/settings/saved.ts';

const own = { auditRetentionDays: 30, objectsGraceDays: 30, abandonedUploadDays: 7, backupDays: 7 };

test('0 is the longest period for the audit log and uploads, but the shortest for the backup', () => {
  const forever = { 'audit-retention-days': 0, 'abandoned-upload-days': 0 };
  assert.deepEqual(findLongerPeriods({ ...forever, 'backup-days': 0 }, own), forever);
  const saved = { 'audit-retention-days': 400, 'backup-days': 90 };
  assert.deepEqual(findLongerPeriods(saved, { ...own, auditRetentionDays: 0, backupDays: 0 }), {
    'backup-days': 90,
  });
});

test('invalid values and other settings are ignored', () => {
  const saved = { 'backup-days': 1e9, 'objects-grace-days': 'x', 'key-quota': 99 };
  assert.deepEqual(findLongerPeriods(saved, own), {});
});

test('the longest periods are valid, and no longer ones are', () => {
  assert.deepEqual(findLongerPeriods(LONGEST_PERIODS, own), LONGEST_PERIODS);
  for (const { key, parse } of savedSettings.filter(isRetention)) {
    const days = LONGEST_PERIODS[key] ?? assert.fail(key);
    if (days > 0) assert.throws(() => parse(days + 1, '/'), key);
  }
});

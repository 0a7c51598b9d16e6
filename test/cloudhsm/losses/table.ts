/**
 * The table of HSM losses. Its rows cover every possible pair of a loss, a place, a backup and a key's age.
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { checkKeys, type Loss, losses, recover, takeSnapshot } from './losses.ts';
import { assertProblemRule } from './rule.ts';
import { type Place, Site } from './site.ts';

/** `newest` is the age of the store's newest key, compared with the daily backup. */
type Row = readonly [loss: Loss, place: Place, backup: 'continuous' | 'daily', newest: 'older' | 'newer'];

/** The rows that CI runs. */
export const QUICK_ROWS: readonly Row[] = [
  ['both HSMs are altered', 'the server', 'continuous', 'newer'],
  ['the machine is reverted', 'a tenant’s host', 'continuous', 'newer'],
];

export const OTHER_ROWS: readonly Row[] = [
  ['one HSM is altered', 'the server', 'daily', 'newer'],
  ['one HSM is altered', 'the operator’s host', 'continuous', 'older'],
  ['one HSM is altered', 'a tenant’s host', 'daily', 'newer'],
  ['both HSMs are altered', 'the operator’s host', 'daily', 'older'],
  ['both HSMs are altered', 'a tenant’s host', 'daily', 'newer'],
  ['both HSMs are altered while locked', 'the server', 'daily', 'newer'],
  ['both HSMs are altered while locked', 'the operator’s host', 'continuous', 'newer'],
  ['both HSMs are altered while locked', 'a tenant’s host', 'continuous', 'older'],
  ['both HSMs erase themselves', 'the server', 'continuous', 'newer'],
  ['both HSMs erase themselves', 'the operator’s host', 'daily', 'newer'],
  ['both HSMs erase themselves', 'a tenant’s host', 'continuous', 'older'],
  ['the files are deleted', 'the server', 'continuous', 'newer'],
  ['the files are deleted', 'the operator’s host', 'continuous', 'newer'],
  ['the files are deleted', 'a tenant’s host', 'daily', 'older'],
  ['the HSMs are deleted', 'the server', 'daily', 'older'],
  ['the HSMs are deleted', 'the operator’s host', 'daily', 'newer'],
  ['the HSMs are deleted', 'a tenant’s host', 'continuous', 'newer'],
  ['the machine is reverted', 'the server', 'daily', 'older'],
  ['the machine is reverted', 'the operator’s host', 'continuous', 'newer'],
  ['the machine is reverted', 'the operator’s host', 'daily', 'older'],
  ['the machine is reverted after a login', 'the server', 'daily', 'older'],
  ['the machine is reverted after a login', 'the operator’s host', 'continuous', 'newer'],
  ['the machine is destroyed', 'the operator’s host', 'continuous', 'newer'],
  ['the machine is destroyed', 'a tenant’s host', 'continuous', 'newer'],
  ['the machine is destroyed', 'a tenant’s host', 'daily', 'older'],
];

export function testLosses(rows: readonly Row[]): void {
  for (const [loss, place, backup, newest] of rows)
    test(`${loss} on ${place}, with a ${backup} backup and a key ${newest} than the daily one`, async (t) => {
      const site = await Site.start(place, backup === 'continuous');
      t.after(() => site.stop());
      t.after(() => t.passed || t.diagnostic(site.serverLog));
      if (loss.startsWith('the machine is reverted')) await takeSnapshot(site);
      const older = await site.createKey();
      const daily = await site.backUp();
      const keys = newest === 'older' ? [older] : [older, await site.createKey()];

      await losses[loss](site);
      await assertProblemRule(site, keys);
      const hasDaily = [site.backupsFolder, site.path('copies')].some((each) =>
        existsSync(join(each, daily)),
      );
      const transcript = await recover(site);

      const hasAll = site.hasBackup || loss === 'one HSM is altered';
      await assertProblemRule(site, keys);
      const usable = await checkKeys(site, keys, (key) => hasAll || (hasDaily && key === older), transcript);
      if (usable.length < keys.length) await assertProblemRule(site, usable);
      assert.ok(await site.decrypts(await site.createKey()));
      if (!site.hasBackup) await site.backUp();
      await site.succeed('lockholm key-store drill vault');
      assert.doesNotMatch((await site.operate('status')).output, /Hsm(?:KeysMissing|Tampered|Reverted)|LACK/);
    });
}

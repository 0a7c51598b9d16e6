/**
 * The table of HSM losses. Its rows cover every possible pair of a loss, a place, a backup and a key's age.
 */
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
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

const OTHER_ROWS: readonly Row[] = [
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

/** The test file that runs the other rows of each place. */
const FILES: Readonly<Record<Place, string>> = {
  'the server': 'on-server.system.test.ts',
  'the operator’s host': 'on-operator-host.system.test.ts',
  'a tenant’s host': 'on-tenant-host.system.test.ts',
};

// If no file runs the rows of a place, every file that uses the table fails, including the one that CI runs.
for (const [place, file] of Object.entries(FILES))
  assert.ok(
    readFileSync(join(import.meta.dirname, file), 'utf8').includes(`\ntestOtherRows('${place}');`),
    `${file} does not run the rows of ${place}`,
  );

export const testOtherRows = (place: Place): void => testLosses(OTHER_ROWS.filter((row) => row[1] === place));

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
      assert.doesNotMatch(
        (await site.operate('status --details')).output,
        /Hsm(?:KeysMissing|Tampered|Reverted)|LACK/,
      );
    });
}

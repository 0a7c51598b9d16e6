import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { registerSet } from '../../../src/cli/commands/admin/set.ts';
import { readAnswers } from '../../../src/cli/setup/answers.ts';
import { inThisProcess } from '../../support/command-line.ts';
import { file, folder, load } from './settings-fixture.ts';

test('the settings of 0.4.0 still apply, as keys, variables and flags', () => {
  const config = file('journal-retention-days: 400\njournal-segment-size: 1MiB\nbackup-region: garage\n');
  const { auditRetentionDays, journalSegmentSize, backupRegion } = load({ config });
  assert.deepEqual([auditRetentionDays, journalSegmentSize, backupRegion], [400, 1024 ** 2, 'garage']);
  assert.equal(load({}, { LOCKHOLM_JOURNAL_BUDGET: '2MiB' }).auditBudget, 2 * 1024 ** 2);
  const present = file('audit-retention-days: 400\n');
  assert.equal(load({ config: present, journalRetentionDays: '500' }).auditRetentionDays, 500);
});

test('lone-snapshots of 0.5.0 still applies, as a key, a variable and a flag', () => {
  assert.equal(load({ config: file('lone-snapshots: /a\n') }).onDemandBackups, '/a');
  assert.equal(load({}, { LOCKHOLM_LONE_SNAPSHOTS: '/b' }).onDemandBackups, '/b');
  assert.equal(load({ loneSnapshots: '/c' }).onDemandBackups, '/c');
});

test('init takes a former name as a flag and as an answer', () => {
  const answers = join(folder, 'answers.yaml');
  file('journal-budget: 2MiB\naudit-retention-days: 1\n', 'answers.yaml');
  assert.deepEqual(readAnswers({ answers, 'journal-retention-days': '400' }), {
    'audit-budget': '2MiB',
    'audit-retention-days': '400',
  });
});

test('admin set leaves one line for a renamed setting, whichever name it is given', async () => {
  for (const [inFile, given] of [
    ['journal', 'audit'],
    ['audit', 'journal'],
  ]) {
    file(`${inFile}-retention-days: 1\n`, 'set.yaml');
    const config = join(folder, 'set.yaml');
    const words = ['set', `${given}-retention-days=400`, '--config', config];
    assert.equal((await inThisProcess(registerSet, words, { cwd: folder })).code, 0);
    assert.match(readFileSync(config, 'utf8'), /^audit-retention-days: "?400"?\n$/);
  }
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startKms } from '../support/kms.ts';
import { backupAt, reporterOf, withCredential } from './collected.ts';
import { reportedCells } from './running.ts';
import { both, needs } from './verdicts.ts';

test('the provider of a backup in a bucket needs the seal, and counts after the backup was declared gone', async (t) => {
  const kms = await startKms();
  t.after(() => kms.stop());
  await withCredential(kms);
  const { Arn } = (await kms.call('CreateKey')).KeyMetadata;
  const deleted = { time: kms.clock.time, how: 'declared', entry: '' } as const;
  const backups = [backupAt(kms.clock.time, { where: 'bucket', deleted })];
  const [found] = (await reporterOf(kms, { backups }).about(Arn)).subjects;
  assert.deepEqual(reportedCells(found ?? assert.fail(), ['backup-provider']), [both(needs('seal keeper'))]);
});

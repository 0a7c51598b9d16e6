import assert from 'node:assert/strict';
import { test } from 'node:test';
import { contentProviderTable } from '../../src/s3/index.ts';
import { both, needs } from '../custody-rules/verdicts.ts';
import { startKms } from '../support/kms.ts';
import { backupAt, commandOnly, declare, reporterOf, withCredential } from './collected.ts';
import { reportedCells } from './running.ts';

test('the provider of a backup in a bucket needs the seal, and counts after the backup was declared gone', async (t) => {
  const kms = await startKms();
  t.after(() => kms.stop());
  await withCredential(kms);
  const { Arn } = (await kms.call('CreateKey')).KeyMetadata;
  const deleted = { time: kms.clock.time, how: 'declared', entry: '' } as const;
  const backups = [backupAt(kms.clock.time, { where: 'bucket', deleted })];
  const [found] = (await reporterOf(kms, { backups }).about(Arn)).subjects;
  assert.deepEqual(reportedCells(found ?? assert.fail(), ['backup-provider']), [both(needs('seal holder'))]);
});

test('the storage provider has the backups in a bucket too, unless both providers are declared', async (t) => {
  const kms = await startKms();
  t.after(() => kms.stop());
  await withCredential(kms);
  await kms.rows.commit(contentProviderTable.insert('https://store.example', { since: kms.clock.time }));
  const { Arn } = (await kms.call('CreateKey')).KeyMetadata;
  const cells = async (where: 'bucket' | 'machine', ...kinds: readonly string[]) => {
    const parties = kinds.map((kind) => declare('party', { party: kind, kind, owner: kind }));
    const given = { backups: [backupAt(kms.clock.time, { where })], declared: [...commandOnly, ...parties] };
    const [found] = (await reporterOf(kms, given).about(Arn)).subjects;
    return reportedCells(found ?? assert.fail(), ['bucket-provider']);
  };
  const holdsNothing = { material: 'O or K and X.', use: 'O or X or T.' };
  assert.deepEqual(await cells('bucket'), [both(needs('seal holder'))]);
  assert.deepEqual(await cells('bucket', 'backup-provider'), [both(needs('seal holder'))]);
  assert.deepEqual(await cells('bucket', 'backup-provider', 'bucket-provider'), [holdsNothing]);
  assert.deepEqual(await cells('machine'), [{ ...holdsNothing, material: 'O.' }]);
});

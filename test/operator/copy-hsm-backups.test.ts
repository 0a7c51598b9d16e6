/** A backup of the server says which backups of HSM clusters it could not take along, and is made all the same. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { mkdir, readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { copyHsmBackups } from '../../src/operator/backup/copy-hsm-backups.ts';
import type { BackupRecord } from '../../src/services/cloudhsm/backup.ts';
import { temporaryFolder } from './node.ts';

const sha256 = createHash('sha256').update('whole').digest('hex');
const backupOf = (id: string, more: Partial<BackupRecord> = {}): BackupRecord =>
  ({
    id,
    clusterId: `cluster of ${id}`,
    created: 0,
    content: { size: 5, sha256, keys: 1 },
    ...more,
  }) as BackupRecord;

test('the newest intact backup replaces a damaged one', async () => {
  const folder = await temporaryFolder();
  try {
    const [data, target] = [join(folder.path, 'data'), join(folder.path, 'backup')];
    await mkdir(join(data, 'hsm-backups/unreadable'), { recursive: true });
    await mkdir(target);
    for (const id of ['oldest', 'old', 'kept']) await writeFile(join(data, 'hsm-backups', id), 'whole');
    const [newest, older, old, kept, oldest] = ['unreadable', 'gone', 'old', 'kept', 'oldest'].map(
      (id, age) => backupOf(id, { clusterId: 'cluster', created: 10 - age, neverExpires: id === 'kept' }),
    ) as [BackupRecord, BackupRecord, BackupRecord, BackupRecord, BackupRecord];
    const made = { backups: [newest, kept], older: [older, old, oldest], problems: new Map() };
    const copied = await copyHsmBackups(data, target, made, new AbortController().signal);
    assert.deepEqual(copied.backups, [old, kept]);
    assert.deepEqual((await readdir(join(target, 'hsm-backups'))).sort(), ['kept', 'old']);
    assert.match(copied.problems.get('cluster') ?? '', /cannot be read \(EISDIR\)/);
  } finally {
    await folder.remove();
  }
});

test('missing or changed files are reported as problems of their clusters', async () => {
  const folder = await temporaryFolder();
  try {
    const [data, target] = [join(folder.path, 'data'), join(folder.path, 'backup')];
    await mkdir(join(data, 'hsm-backups'), { recursive: true });
    await mkdir(target);
    await writeFile(join(data, 'hsm-backups/whole'), 'whole');
    await writeFile(join(data, 'hsm-backups/changed'), 'other');
    const backups = [
      ...['whole', 'changed', 'gone'].map((id) => backupOf(id)),
      backupOf('far', { elsewhere: 'another machine' }),
    ];
    const made = { backups, older: [], problems: new Map([['cluster of whole', 'locked']]) };
    const copied = await copyHsmBackups(data, target, made, new AbortController().signal);
    assert.deepEqual(copied.files, [{ path: 'hsm-backups/whole', size: 5, sha256 }]);
    assert.deepEqual(
      copied.backups.map(({ id }) => id),
      ['whole', 'far'],
    );
    assert.deepEqual(await readdir(join(target, 'hsm-backups')), ['whole']);
    assert.equal(copied.problems.get('cluster of whole'), 'locked');
    assert.match(copied.problems.get('cluster of changed') ?? '', /was changed/);
    assert.match(copied.problems.get('cluster of gone') ?? '', /is gone/);
  } finally {
    await folder.remove();
  }
});

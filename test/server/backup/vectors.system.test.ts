/** The vector of a repository restores, and a forgery does not start. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { callOperator } from '../../../src/cli/operator-client.ts';
import { ArchiveWriter } from '../../../src/server/backup/repository/archive.ts';
import { folderRepository } from '../../../src/server/backup/repository/folder.ts';
import { pointName } from '../../../src/server/backup/repository/repository.ts';
import { planRestore } from '../../../src/server/backup/restore/plan.ts';
import { restoreBackup } from '../../../src/server/backup/restore/restore.ts';
import { allTables } from '../../../src/server/operator/subsystems.ts';
import { startServer } from '../../support/server.ts';
import { unpackVector } from '../../support/unpack-vector.ts';
import { s3Caller } from '../services/s3/s3-raw.ts';

async function forge(backup: string): Promise<void> {
  const repository = folderRepository(backup);
  const { summary, hash } = (await planRestore(repository)).target;
  const point = { ...summary, number: summary.number + 1, previous: hash, hasChanges: true };
  const archive = new ArchiveWriter(repository, pointName(point.number));
  await archive.add(['row', 'object', 'files/small', 0, '']);
  await archive.publish(point, { authenticate: async () => [Buffer.alloc(33)] });
}

test('the repository vector is restored with its accounts suspended, and a forged copy is refused', async (t) => {
  const path = await unpackVector(t, 'backup-repository');
  const start = async (data: string) => {
    assert.deepEqual((await restoreBackup({ backup: path('backup'), data, tables: allTables })).losses, []);
    return startServer({ data, args: ['--seal', path('seal')] });
  };
  const server = await start(path('data'));
  try {
    const s3 = s3Caller({ ...server, credentialsFile: path('credentials') });
    assert.match((await s3('GET', '/files/small')).text, /suspended/);
    await callOperator(server.data, 'PromoteServer', { UpToDate: false });
    await callOperator(server.data, 'ResumeAccount', { AccountId: '000000000000' });
    assert.equal((await s3('GET', '/files/small')).text, 'small');
    assert.equal((await s3('GET', '/files/large')).text, 'x'.repeat(66_000));
  } finally {
    await server.stop();
  }
  await forge(path('backup'));
  await assert.rejects(
    start(path('forged')).then((forged) => forged.stop()),
    /was changed after it was made/,
  );
});

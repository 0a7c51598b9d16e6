/** A restore checks only hashes, so the first start must check the MACs. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { ArchiveWriter } from '../../../src/server/backup/repository/archive.ts';
import { folderRepository } from '../../../src/server/backup/repository/folder.ts';
import { pointName } from '../../../src/server/backup/repository/repository.ts';
import { planRestore } from '../../../src/server/backup/restore/plan.ts';
import { restoreBackup } from '../../../src/server/backup/restore/restore.ts';
import { allTables } from '../../../src/server/operator/subsystems.ts';
import { startServer } from '../../support/server.ts';
import { unpackFixture } from '../../system/fixtures/open.ts';

async function forge(backup: string): Promise<void> {
  const repository = folderRepository(backup);
  const { summary, hash } = (await planRestore(repository)).target;
  const point = { ...summary, number: summary.number + 1, previous: hash, hasChanges: true };
  const archive = new ArchiveWriter(repository, pointName(point.number));
  await archive.add(['row', 'object', 'files/small', 0, '']);
  await archive.publish(point, { authenticate: async () => [Buffer.alloc(33)] });
}

test('a server does not start on a restore of a forged recovery point', async () => {
  await using fixture = await unpackFixture('0.5.0', 'single');
  const path = (name: string) => join(fixture.folder, name);
  await forge(path('snapshot'));
  await restoreBackup({ backup: path('snapshot'), data: path('forged'), tables: allTables });
  await assert.rejects(
    startServer({ data: path('forged'), args: ['--seal', path('seal')] }).then((forged) => forged.stop()),
    /was changed after it was made/,
  );
});

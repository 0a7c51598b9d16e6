/** A restore checks only hashes, so the first start must check the MACs. */

import assert from 'node:assert/strict';
import { mkdtempDisposable } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { ArchiveWriter } from '../../src/backup/repository/archive.ts';
import { folderRepository } from '../../src/backup/repository/folder.ts';
import { pointName } from '../../src/backup/repository/repository.ts';
import { planRestore } from '../../src/backup/restore/plan.ts';
import { restoreBackup } from '../../src/backup/restore/restore.ts';
import { allTables } from '../../src/operator/subsystems.ts';
import { lockholm } from '../support/command-line.ts';
import { allowOnDemandBackups, startProcess } from '../support/server.ts';
import { backupKeyAt } from './site.ts';

allowOnDemandBackups();

async function forge(backup: string): Promise<void> {
  const repository = folderRepository(backup);
  const { summary, hash } = (await planRestore(repository)).target;
  const point = { ...summary, number: summary.number + 1, previous: hash, hasChanges: true };
  const archive = new ArchiveWriter(repository, pointName(point.number));
  await archive.add(['row', 'object', 'files/small', 0, '']);
  await archive.publish(point, { authenticate: async () => [Buffer.alloc(33)] });
}

test('a server does not start on a restore of a forged recovery point', async () => {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'lockholm-forged-'));
  const path = (name: string) => join(folder.path, name);
  const original = await startProcess({ data: path('data'), args: ['--seal', path('seal')] });
  const created = await lockholm(['backup', 'create', path('snapshot'), '--data', original.data]);
  await original.stop();
  assert.equal(created.code, 0, created.stderr);
  await forge(path('snapshot'));
  const openSeal = async () => backupKeyAt(path('seal'));
  await restoreBackup({ backup: path('snapshot'), openSeal, data: path('forged'), tables: allTables });
  await assert.rejects(
    startProcess({ data: path('forged'), args: ['--seal', path('seal')] }).then((forged) => forged.stop()),
    /was changed after it was made/,
  );
});

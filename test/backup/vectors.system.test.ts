/** Every format that was ever written still restores, and a forgery does not start. */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { ArchiveWriter } from '../../src/backup/repository/archive.ts';
import { folderRepository } from '../../src/backup/repository/folder.ts';
import { pointName } from '../../src/backup/repository/repository.ts';
import { planRestore } from '../../src/backup/restore/plan.ts';
import { restoreBackup } from '../../src/backup/restore/restore.ts';
import { callOperator } from '../../src/cli/operator-client.ts';
import { allTables } from '../../src/operator/tables.ts';
import { inspectStore } from '../../src/platform/database/sqlite/inspect.ts';
import { decodeState } from '../../src/seal/domain-keys/state-row.ts';
import { s3Caller } from '../s3/s3-raw.ts';
import { startEngines } from '../support/engines.ts';
import { startServer } from '../support/server.ts';
import { unpackVector } from './fixture.ts';

const forgeries: Record<string, (backup: string) => Promise<unknown>> = {
  manifest: (backup) => writeFile(join(backup, 'manifest.json'), ' ', { flag: 'a' }),
  async repository(backup) {
    const repository = folderRepository(backup);
    const { summary, hash } = (await planRestore(repository)).target;
    const point = { ...summary, number: summary.number + 1, previous: hash, hasChanges: true };
    const archive = new ArchiveWriter(repository, pointName(point.number));
    await archive.add(['row', 'object', 'files/small', 0, '']);
    await archive.publish(point, { authenticate: async () => [Buffer.alloc(33)] });
  },
};

for (const [format, forge] of Object.entries(forgeries))
  test(`the vector of a backup with a ${format}.json restores suspended, unless it was forged`, async (t) => {
    const path = await unpackVector(t, format);
    const start = async (data: string) => {
      const objects = format === 'manifest' ? path('objects') : undefined;
      assert.deepEqual(
        (await restoreBackup({ backup: path('backup'), data, tables: allTables, objects })).losses,
        [],
      );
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

test('a manifest of format 1, which has no HSM clusters, still restores', async (t) => {
  const path = await unpackVector(t, 'manifest');
  const engines = await startEngines({ seal: path('seal'), domain: false });
  t.after(() => engines.stop());
  await engines.loadDomain(
    decodeState(inspectStore(path('backup/store.db'), false).domain ?? assert.fail()).blob,
  );
  const manifest = JSON.parse(await readFile(path('backup/manifest.json'), 'utf8'));
  const content = Buffer.from(JSON.stringify({ ...manifest, format: 1, clusters: undefined }));
  const rows = [{ table: 'backup-manifest', id: manifest.id, version: 1, content }];
  const { macs } = await engines.engine.call('authenticateRows', { rows });
  await writeFile(path('backup/manifest.mac'), Buffer.from(macs[0] ?? []).toString('hex'));
  await writeFile(path('backup/manifest.json'), content);
  await restoreBackup({ backup: path('backup'), data: path('data'), tables: allTables });
  const server = await startServer({ data: path('data'), args: ['--seal', path('seal')] });
  assert.equal(await server.stop(), 0);
});

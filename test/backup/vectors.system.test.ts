/** Every format that was ever written still restores, and a forgery does not start. */
import assert from 'node:assert/strict';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { gunzipSync } from 'node:zlib';
import { callOperator } from '../../src/cli/operator-client.ts';
import { ArchiveWriter } from '../../src/operator/backup/repository/archive.ts';
import { folderRepository } from '../../src/operator/backup/repository/folder.ts';
import { pointName } from '../../src/operator/backup/repository/repository.ts';
import { planRestore } from '../../src/operator/backup/restore/plan.ts';
import { restoreBackup } from '../../src/operator/backup/restore/restore.ts';
import { allTables } from '../../src/operator/tables.ts';
import { temporaryFolder } from '../operator/node.ts';
import { s3Caller } from '../s3/s3-raw.ts';
import { startServer } from '../support/server.ts';

const forgeries: Record<string, (backup: string) => Promise<unknown>> = {
  manifest: (backup) => writeFile(join(backup, 'manifest.json'), ' ', { flag: 'a' }),
  async repository(backup) {
    const repository = folderRepository(backup);
    const { summary, hash } = (await planRestore(repository)).target;
    const point = { ...summary, number: summary.number + 1, previous: hash, hasChanges: true };
    const archive = new ArchiveWriter(repository);
    await archive.add(['row', 'object', 'files/small', 0, '']);
    await archive.publish(pointName(point.number), point, { authenticate: async () => [Buffer.alloc(33)] });
  },
};

for (const [format, forge] of Object.entries(forgeries))
  test(`the vector of a backup with a ${format}.json restores suspended, unless it was forged`, async (t) => {
    const folder = await temporaryFolder();
    t.after(folder.remove);
    const path = (name: string) => join(folder.path, name);
    const { files } = JSON.parse(
      await readFile(join(import.meta.dirname, `../vectors/backup-${format}.json`), 'utf8'),
    );
    for (const [name, content] of Object.entries<string>(files)) {
      await mkdir(dirname(path(name)), { recursive: true });
      await writeFile(path(name), gunzipSync(Buffer.from(content, 'base64')), { mode: 0o600 });
    }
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

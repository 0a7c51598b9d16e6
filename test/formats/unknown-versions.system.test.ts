/** Commands refuse data of an unknown version before they change or create any file. */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { connectToStore } from '../../src/platform/database/postgres/connect.ts';
import { Database, openPostgresStore } from '../../src/platform/database/postgres/index.ts';
import { OLDEST_SCHEMA } from '../../src/platform/database/schema-version.ts';
import { newestSchema } from '../../src/platform/database/sqlite/migrate.ts';
import { lockholm } from '../support/command-line.ts';
import { startPostgres } from '../support/postgres.ts';
import { requirePrograms } from '../support/programs.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { contentsOf } from './contents.ts';
import { fileFormats } from './stored-files.ts';

// Subjects: src/server/supervisor/ src/cli/setup/ src/cli/program/program.ts src/platform/database/
await requirePrograms('postgres');

const SERVE = 'serve --listen 127.0.0.1:0';
const INIT =
  'init --folder server --recovery-folder safe --backup backup --public-url https://localhost:4999 --allow-single-disk yes --jurisdiction DE --provider nobody';

/** The commands that are given each format, which is in the folder `stored`. */
const commands = {
  'a data folder': [
    ...[SERVE, `${SERVE} --as volume-host`, 'machine code'].map((line) => `${line} --data stored`),
    ...[SERVE, INIT].map((line) => `${line} --hsm-files stored`),
  ],
  'a SQLite database': [SERVE, 'serve --check', 'audit repair --yes'].map((line) => `${line} --data stored`),
  'a plain seal': [
    ...[SERVE, `${SERVE} --as key-host`, `${SERVE} --as hsm-host`].map(
      (line) => `${line} --seal stored/seal`,
    ),
    'init --folder server --restore stored',
  ],
  'a repository': [
    'backup verify stored',
    'backup restore stored --data restored',
    `${SERVE} --backup stored`,
  ],
};

for (const [name, lines] of Object.entries(commands)) {
  const { version: known, unknown = [known - 1, known + 1], write } = fileFormats[name] ?? assert.fail(name);
  for (const version of unknown.slice(-2))
    test(`commands refuse ${name} of version ${version}`, async (t) => {
      const { path: cwd, remove } = await temporaryFolder();
      t.after(remove);
      const stored = join(cwd, 'stored');
      mkdirSync(stored, { mode: 0o700 });
      await write(stored, version);
      if (name === 'a SQLite database') {
        writeFileSync(join(stored, 'VERSION'), 'lockholm data format 2\n', { mode: 0o600 });
        mkdirSync(join(stored, 'journal'), { mode: 0o700 });
      }
      const before = contentsOf(cwd);
      for (const line of lines) {
        const { code, stderr } = await lockholm(line.split(' '), { cwd, env: { HOME: cwd } });
        assert.notEqual(code, 0, line);
        assert.match(
          `${line}: ${stderr}`.replaceAll(/\s+/g, ' '),
          new RegExp(`has format version ${version},`),
        );
        assert.deepEqual(contentsOf(cwd), before, line);
      }
    });
}

test('a PostgreSQL database of an unknown schema is neither opened nor migrated', async (t) => {
  const postgres = await startPostgres();
  t.after(() => postgres.destroy());
  const url = await postgres.createDatabase();
  await connectToStore(url, null, async (address) => {
    await (await openPostgresStore(address)).close();
    const database = new Database(address);
    try {
      for (const schema of [OLDEST_SCHEMA - 1, newestSchema() + 1]) {
        const before = await database.query('UPDATE lockholm.head SET schema = $1 RETURNING *', [schema]);
        await assert.rejects(openPostgresStore(address), { code: 'unknown-schema' });
        const { stderr } = await lockholm(['admin', 'upgrade', '--store', url]);
        assert.match(stderr, new RegExp(`has format version ${schema},`));
        assert.deepEqual(await database.query('SELECT * FROM lockholm.head'), before);
      }
    } finally {
      await database.close();
    }
  });
});

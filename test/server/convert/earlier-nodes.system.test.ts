/**
 * A node refuses a PostgreSQL database that 0.3.0 has not finished converting:
 * docs/internals/decisions/compatibility.md.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { earlierFormMessage } from '../../../src/base/earlier-form.ts';
import { parsePostgresUrl } from '../../../src/server/platform/database/postgres/address.ts';
import { openPostgresStore } from '../../../src/server/platform/database/postgres/store.ts';
import { lockholm } from '../../support/command-line.ts';
import { startPostgres } from '../../support/postgres.ts';
import { requirePrograms } from '../../support/programs.ts';
import { temporaryFolder } from '../platform/audit/sample.ts';
import { row } from '../platform/database/fixtures.ts';

await requirePrograms('postgres');

test('a node ends with the sentence, and commits nothing', async (t) => {
  const postgres = await startPostgres();
  const url = await postgres.createDatabase();
  const store = await openPostgresStore(parsePostgresUrl(url));
  t.after(() => store.close().finally(() => postgres.destroy()));
  const { position } = await store.commit({ put: [row('root', 1, '{}', 'row-states')] });
  const folder = await temporaryFolder(t);
  const seal = join(folder, 'seal');
  const data = join(folder, 'data');
  await lockholm(['seal', 'create', seal]);
  const settings = ['--store', url, '--seal', seal, '--data', data, '--listen', '127.0.0.1:0'];
  const { code, stderr } = await lockholm(['serve', ...settings]);
  assert.equal(code, 1);
  const sentence = earlierFormMessage('the database', 'row-states root');
  assert.ok(stderr.trimEnd().split('\n').at(-1)?.endsWith(sentence), stderr);
  assert.equal(await store.position(), position);
});

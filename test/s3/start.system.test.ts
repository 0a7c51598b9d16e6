/** Tests what a start does about stored objects, on one server that is stopped and killed. */
import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { test } from 'node:test';
import { lockholm } from '../support/command-line.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { waitFor } from '../support/polling.ts';
import { folderOnly, startServer } from '../support/server.ts';
import { expectPut, s3Caller } from './s3-raw.ts';

await fileNeedsOneServer('it changes the data folder');

test(
  'a start sweeps after a crash and not after a stop, and removed counts return',
  folderOnly,
  async (t) => {
    const data = join(mkdtempSync(join(tmpdir(), 'lockholm-start-')), 'data');
    let server = await startServer({ data });
    t.after(async () => {
      await server.stop();
      rmSync(join(data, '..'), { recursive: true });
    });
    await s3Caller(server)('PUT', '/files');
    for (const body of ['a', 'b']) await expectPut(s3Caller(server), '/files/large', body.repeat(100_000));
    await waitFor('a clean stop', async () => {
      await server.stop();
      // The stop may have interrupted the first sweep.
      if (existsSync(join(data, 'objects', 'clean-stop'))) return true;
      server = await startServer({ data });
      return false;
    });
    const orphan = join(data, 'objects', '00', '00'.repeat(16));
    writeFileSync(orphan, 'sealed');
    const database = new DatabaseSync(join(data, 'lockholm.db'));
    database.exec("DELETE FROM tally WHERE name LIKE 'version %'");
    database.close();

    server = await startServer({ data });
    const ask = () => lockholm(['custody', 'ask', 'operator', 's3://files', '--data', data]);
    const unknown = await ask();
    assert.notEqual(unknown.code, 0);
    assert.match(unknown.stderr, /not known yet which keys protect bucket files/);
    await waitFor('an answer', async () => /^Yes/m.test((await ask()).stdout));
    assert.ok(existsSync(orphan));

    await server.kill();
    server = await startServer({ data });
    await waitFor('the sweep', async () => !existsSync(orphan));
    assert.equal((await s3Caller(server)('GET', '/files/large')).text, 'b'.repeat(100_000));
  },
);

/** After `backup restore`, outdated settings must not erase what the original server would have kept. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { test } from 'node:test';
import { databasePath } from '../../src/base/files/data-files.ts';
import { bucketFlags, startLockholmStore } from '../support/buckets.ts';
import { lockholm } from '../support/command-line.ts';
import { startPostgres } from '../support/postgres.ts';
import { requirePrograms } from '../support/programs.ts';
import { startProcess, startServer } from '../support/server.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

await requirePrograms('postgres');

async function run(words: readonly string[], expected = 0): Promise<string> {
  const { code, stdout, stderr } = await lockholm(words);
  assert.equal(code, expected, stdout + stderr);
  return stdout + stderr;
}

test('a restored server is promoted only with the retention periods of its backup', async (t) => {
  const folder = await temporaryFolder();
  const path = (name: string): string => join(folder.path, name);
  await run(['backup', 'init', path('backup')]);
  const places = ['--backup', path('backup'), '--seal', path('seal')];
  let server = await startServer({ data: path('old'), args: [...places, '--backup-days', '90'] });
  t.after(() => server.stop().then(folder.remove));
  await server.stop();

  await writeFile(path('lockholm.yaml'), 'audit-retention-days: 30\nobjects-grace-days: 60\n');
  const config = ['--config', path('lockholm.yaml')];
  const data = ['--data', path('new')];
  const printed = await run([
    'backup',
    'restore',
    path('backup'),
    '--seal',
    path('seal'),
    ...data,
    ...config,
  ]);
  const promote = ['backup', 'promote', '--up-to-date', ...data];

  // The first start overwrites the saved settings, and the second must still know the earlier values.
  for (const _ of ['first', 'second']) {
    server = await startServer({ data: path('new'), args: [...places, ...config] });
    assert.match(await run(promote, 1), /Set audit-retention-days=0 backup-days=90 in its configuration/);
    await server.stop();
  }

  const [, step = ''] = /^ {2}lockholm (admin set .*)$/m.exec(printed) ?? assert.fail(printed);
  await run(step.split(' '));
  server = await startServer({ data: path('new'), args: [...places, ...config] });
  await run(promote);
  await server.stop();

  // After the promotion, the operator may shorten a period.
  server = await startServer({ data: path('new'), args: [...places, '--backup-days', '1'] });
  await run(promote);
});

test('if the saved settings are damaged, a restored server is promoted only with the longest periods', async (t) => {
  const folder = await temporaryFolder();
  const path = (name: string): string => join(folder.path, name);
  await run(['backup', 'init', path('backup')]);
  const places = ['--backup', path('backup'), '--seal', path('seal')];
  let server = await startServer({ data: path('old'), args: [...places, '--backup-days', '90'] });
  t.after(() => server.stop().then(folder.remove));
  await server.stop();
  const data = ['--data', path('new')];
  await run(['backup', 'restore', path('backup'), '--seal', path('seal'), ...data]);
  {
    using database = new DatabaseSync(databasePath(path('new')));
    database.exec("UPDATE row SET mac = zeroblob(33) WHERE tbl = 'setting' AND id = 'saved-settings'");
  }

  const promote = ['backup', 'promote', '--up-to-date', ...data];
  server = await startServer({ data: path('new'), args: places });
  const printed = await run(promote, 1);
  const [, periods = ''] = /damaged.* Set (.*) in its configuration/.exec(printed) ?? assert.fail(printed);
  assert.match(periods, /backup-days=3650/);
  await server.stop();
  server = await startServer({
    data: path('new'),
    args: [...places, ...periods.split(' ').map((each) => `--${each}`)],
  });
  await run(promote);
});

test('in a cluster, the steps that the refusal names change the shared periods', async () => {
  await using started = new AsyncDisposableStack();
  const folder = started.adopt(await temporaryFolder(), (open) => open.remove());
  const postgres = started.adopt(await startPostgres(), (open) => open.destroy());
  const bucket = started.adopt(await startLockholmStore(), (open) => open.stop()).newPrefix();
  const path = (name: string): string => join(folder.path, name);
  await run(['backup', 'init', path('backup')]);
  const places = ['--backup', path('backup'), '--seal', path('seal')];
  await (await startProcess({ data: path('old'), args: places })).stop();

  const shared = ['--store', await postgres.createDatabase(), '--objects', bucket.url];
  shared.push(...bucketFlags('objects', bucket));
  const data = ['--data', path('new')];
  await run(['backup', 'restore', path('backup'), '--seal', path('seal'), ...data, ...shared]);
  const start = (days: string) =>
    startProcess({ data: path('new'), args: [...places, ...shared, '--audit-retention-days', days] });
  const promote = ['backup', 'promote', '--up-to-date', ...data];
  let node = await start('30');
  started.defer(async () => void (await node.stop()));
  assert.match(await run(promote, 1), /audit-retention-days=0 .* lockholm admin reload on this node/);

  await node.stop();
  node = await start('0');
  await run(promote, 1);
  await run(['admin', 'reload', ...data]);
  await node.stop();
  node = await start('0');
  await run(promote);
});

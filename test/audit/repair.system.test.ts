/** docs/operate/damaged-journal.md */
import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { callOperator } from '../../src/cli/operator-client.ts';
import { createSealFile } from '../../src/engine/seal/file.ts';
import { parseEnvelope } from '../../src/platform/audit/entry.ts';
import { openJournal } from '../../src/platform/audit/journal/journal.ts';
import { readJournalFiles } from '../../src/platform/audit/journal/read-files.ts';
import { segmentsAmong } from '../../src/platform/audit/journal/segment-file.ts';
import { lockholm } from '../support/command-line.ts';
import { lockholmFunction, runShell, shellBlocks } from '../support/documents.ts';
import { startPostgres } from '../support/postgres.ts';
import { requirePrograms } from '../support/programs.ts';
import { startProcess, type TestServer } from '../support/server.ts';

await requirePrograms('bash', 'postgres');
const folder = mkdtempSync(join(tmpdir(), 'lockholm-repair-'));
const path = (name: string): string => join(folder, name);
createSealFile(path('seal'));
const postgres = await startPostgres();
const servers: TestServer[] = [];
after(async () => {
  await Promise.all(servers.map((server) => server.stop()));
  await postgres.destroy();
  rmSync(folder, { recursive: true });
});

async function start(name: string, ...args: readonly string[]): Promise<TestServer> {
  const server = await startProcess({ data: path(name), args: ['--seal', path('seal'), ...args] });
  servers.push(server);
  return server;
}
async function run(code: number, name: string, ...args: readonly string[]): Promise<string> {
  const result = await lockholm([...args, '--data', path(name)]);
  assert.equal(result.code, code, result.stderr);
  return result.stdout + result.stderr;
}
const entriesOf = (name: string) => Array.fromAsync(readJournalFiles(path(`${name}/journal`)));
const verify = (code: number) => run(code, 'data', 'audit', 'verify', '--state', path('saved'));

test('a repair loses only the damaged records, hides none, and lets backups continue', async () => {
  const first = await start('data', '--journal-segment-size', '64KiB');
  while (segmentsAmong(readdirSync(path('data/journal'))).length < 2)
    await callOperator(first.data, 'CreateAccount', {});
  await callOperator(first.data, 'CreateCheckpoint', {});
  const before = await entriesOf('data');
  const [lost = assert.fail(), erased = assert.fail()] = before.filter(
    (entry) => parseEnvelope(entry).name === 'CreateAccount',
  );
  // The length of each record is damaged too, and so is one header.
  for (const [kind, content, head] of [
    ['log', lost.envelope, 41],
    ['bodies', erased.body, 8],
  ] as const) {
    const file = path(`data/journal/000000000000.${kind}`);
    const bytes = readFileSync(file);
    const at = bytes.indexOf(content);
    writeFileSync(file, bytes.fill(0xff, at - head, at + 20));
  }
  assert.match(await run(1, 'data', 'backup', 'create', path('failed')), /backup restore.*audit repair/s);
  assert.match(await run(1, 'data', 'audit', 'repair', '--yes'), /uses the data folder/);
  await first.stop();
  const log = path('data/journal/000000000000.log');
  const original = readFileSync(log).fill(0, 0, 100);
  writeFileSync(log, original);
  assert.match(await run(2, 'data', 'audit', 'repair', log), /entries 0 are damaged/);

  const script = [lockholmFunction, ...shellBlocks('docs/operate/damaged-journal.md')].join('\n');
  const env = { PATH: process.env.PATH ?? '', LOCKHOLM_DATA: first.data };
  const { stdout, stderr } = await runShell(script, { cwd: folder, env });
  assert.match(stdout, /Lost entries: 1\. Lost bodies: 1\./, stderr);
  const [, originals] = /files are in (\S+)\. /.exec(stdout) ?? [];
  assert.deepEqual(readFileSync(`${originals}/000000000000.log`), original);
  const repaired = await entriesOf('data');
  const standIn = repaired[lost.index] ?? assert.fail();
  assert.deepEqual(
    repaired.slice(0, before.length),
    before.with(lost.index, standIn).with(erased.index, { ...erased, body: Buffer.alloc(0) }),
  );
  assert.equal(parseEnvelope(repaired.at(-1) ?? assert.fail()).name, 'JournalRepaired');

  const second = await start('data');
  assert.match(await verify(3), new RegExp(`entry ${lost.index} is not the one that the checkpoint covers`));
  await callOperator(second.data, 'BeginNewLog', {});
  await callOperator(second.data, 'CreateCheckpoint', {});
  assert.match(await verify(0), /1 bodies that were erased\s+1 entries that were lost/);
  await run(0, 'data', 'backup', 'create', path('snapshot'));
  await second.stop();

  // The repaired segment moves into PostgreSQL and back.
  const url = await postgres.createDatabase();
  await run(0, 'node', 'backup', 'restore', path('snapshot'), '--store', url);
  await start('node', '--store', url);
  await run(0, 'node', 'backup', 'create', path('of-node'));
  await run(0, 'back', 'backup', 'restore', path('of-node'));
  const node = readFileSync(path('back/node'), 'utf8').trim();
  await (await openJournal(path('back/journal'), { node })).close();
  assert.deepEqual((await entriesOf('back')).slice(0, repaired.length), repaired);
});

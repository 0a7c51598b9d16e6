/** What it takes to use a database that has lost commits. The tests run in order on one database. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { initRepository } from '../../src/backup/repository/folder.ts';
import { until } from '../backup/site.ts';
import { lockholm } from '../support/command-line.ts';
import { lockholmFunction, runShell, shellBlocks } from '../support/documents.ts';
import { programEnvironment } from '../support/environment.ts';
import { startNodes } from '../support/nodes.ts';
import { sql, startPostgres } from '../support/postgres.ts';
import { requirePrograms } from '../support/programs.ts';

await requirePrograms('postgres', 'bash', 'ssh-keygen');
const cwd = mkdtempSync(join(tmpdir(), 'lockholm-lost-commits-'));
const postgres = await startPostgres();
const url = await postgres.createDatabase();
const cluster = await startNodes(url, 1);
after(async () => {
  await cluster.stop();
  await postgres.destroy();
  rmSync(cwd, { recursive: true });
});

/** Stops the nodes, and records a loss as a node does that notices one. */
async function loseCommit(): Promise<string> {
  for (const node of cluster.nodes) await node.stop();
  const mark = randomUUID();
  await sql(url, `UPDATE lockholm.head SET lost = '{${mark}}'`);
  return mark;
}

test('an accepted loss is journalled once for the operator and each account, and status reports it', async () => {
  const mark = await loseCommit();
  const args = ['--accept-lost-commit', mark];
  // This start accepts the loss, and fails before it can write an event.
  const otherSeal = join(cwd, 'other-seal');
  await lockholm(['seal', 'create', otherSeal]);
  await assert.rejects(cluster.add({ args: [...args, '--seal', otherSeal] }));
  await cluster.add();
  const { data } = await cluster.add({ args });

  const tail = await lockholm(['audit', 'tail', '--json', '--event', 'LostCommitsAccepted', '--data', data]);
  const events = tail.stdout.split('\n').filter((line) => line.includes(mark));
  assert.equal(events.length, 2, tail.stdout);
  assert.equal(events.filter((line) => line.includes('arn:aws:iam::000000000000:root')).length, 1);
  assert.match((await lockholm(['status', '--data', data])).stdout, /loss of commits was accepted/);
});

test('with custodians, only a restore that they promote accepts a loss', async () => {
  const appoint = shellBlocks('docs/operate/custodians.md').slice(0, 2).join('\n');
  const script = `${lockholmFunction}\n${appoint.replaceAll('lockholm approve', '$& --yes')}`;
  const env = { ...programEnvironment, LOCKHOLM_DATA: cluster.nodes.at(-1)?.data ?? '' };
  const appointed = await runShell(script, { cwd, env });
  assert.equal(appointed.code, 0, appointed.stderr);
  const args = ['--accept-lost-commit', await loseCommit()];
  await assert.rejects(cluster.add({ args }), /has custodians.*--in-place/);

  const [repository, data] = [join(cwd, 'repository'), join(cwd, 'marked')];
  const inPlace = ['--in-place', '--at', new Date().toISOString(), '--store', url, '--data', data];
  const restore = () => lockholm(['backup', 'restore', repository, ...inPlace]);
  assert.match((await restore()).stderr, /repository.json is missing/);
  await assert.rejects(cluster.add(), /lacks commit/);

  await initRepository(repository, 'repo');
  await until(async () => (await restore()).code === 0);
  await cluster.add({ data });
  assert.match((await lockholm(['status', '--data', data])).stdout, /suspended/);
  assert.match((await lockholm(['backup', 'promote', '--data', data])).stderr, /--request/);
});

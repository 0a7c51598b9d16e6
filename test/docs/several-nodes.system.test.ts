/** Runs the commands in the section "Start" of docs/operate/several-nodes.md. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { lockholmFunction, runShell, serveFunction, shellBlocks } from '../support/documents.ts';
import { programEnvironment } from '../support/environment.ts';
import { freeAddress } from '../support/free-address.ts';
import { POSTGRES_PASSWORD, startPostgres } from '../support/postgres.ts';
import { requirePrograms } from '../support/programs.ts';

await requirePrograms('postgres', 'bash');

test('a node starts, and a command creates the first access key', async (t) => {
  const cwd = mkdtempSync(join(tmpdir(), 'lockholm-several-nodes-'));
  t.after(() => rmSync(cwd, { recursive: true }));
  const postgres = await startPostgres();
  t.after(() => postgres.destroy());
  const url = (await postgres.createDatabase()).replace(`:${POSTGRES_PASSWORD}`, '');
  writeFileSync(join(cwd, 'password'), `${POSTGRES_PASSWORD}\n`);
  const script = shellBlocks('docs/operate/several-nodes.md')
    .slice(0, 3)
    .join('\n')
    .replaceAll('/etc/lockholm', cwd)
    .replace('postgres://lockholm@db.example.com/lockholm', url)
    .replace('lockholm serve', 'serve');
  const env = {
    ...programEnvironment,
    HOME: cwd,
    LOCKHOLM_LISTEN: await freeAddress(),
    LOCKHOLM_CONSOLE_LISTEN: 'off',
  };
  const { code, stdout, stderr } = await runShell([lockholmFunction, serveFunction, script].join('\n'), {
    cwd,
    env,
  });
  assert.equal(code, 0, stderr);
  assert.match(stdout, /AKIA[A-Z0-9]{16}/);
});

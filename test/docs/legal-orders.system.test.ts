/** Runs the shell blocks of docs/operate/legal-orders.md in their order, with stock ssh-keygen, age and tar. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { DAY_MS } from '../../src/core/clock.ts';
import { signedText } from '../../src/operator/custodians/documents.ts';
import { s3Caller } from '../s3/s3-raw.ts';
import { succeeded } from '../support/any-service.ts';
import { draft, runFile, testRules } from '../support/custodians.ts';
import { lockholmFunction, runShell, shellBlocks } from '../support/documents.ts';
import { programEnvironment } from '../support/environment.ts';
import { requirePrograms } from '../support/programs.ts';
import { startServer } from '../support/server.ts';

await requirePrograms('bash', 'age', 'tar', 'ssh-keygen');

async function appoint(data: string, cwd: string): Promise<void> {
  const people = testRules.people.map((person) => {
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', person.name], { cwd });
    return { ...person, sshKey: readFileSync(join(cwd, `${person.name}.pub`), 'utf8').trim() };
  });
  const Rules = JSON.stringify({ ...testRules, people, maxNoticeDelayDays: 90 });
  const file = await draft(data, 'PutRules', { Rules, First: true });
  const [namespace, input] = signedText(file);
  const signatures = people.map(({ name }) =>
    execFileSync('ssh-keygen', ['-q', '-Y', 'sign', '-n', namespace, '-f', name], { cwd, input }).toString(),
  );
  await runFile(data, { ...file, signatures });
}

test('orders are produced, delayed, rejected and counted, as the page says', async (t) => {
  const server = await startServer();
  t.after(() => server.stop());
  const cwd = dirname(server.data);
  await appoint(server.data, cwd);
  const s3 = s3Caller(server);
  succeeded(await s3('PUT', '/mail'));
  for (const body of ['2025', '2026']) succeeded(await s3('PUT', `/mail/${body}/a.eml`, { body }));
  writeFileSync(join(cwd, 'warrant.pdf'), 'a warrant');
  const day = (days: number) => new Date(Date.now() + days * DAY_MS).toISOString().slice(0, 10);
  const env = { ...programEnvironment, LOCKHOLM_DATA: server.data, in_30_days: day(30), in_60_days: day(60) };
  const script = [lockholmFunction, ...shellBlocks('docs/operate/legal-orders.md')].join('\n');
  const { code, stdout, stderr } = await runShell(script, { cwd, env });
  if (process.env.SHOW) console.log(stdout, stderr);
  assert.equal(code, 0, `${stdout}\n${stderr}`);
  assert.equal(readFileSync(join(cwd, 'content/000001-a.eml'), 'utf8'), '2026');
  assert.match(stdout, /^content +4 bytes {2}arn:aws:s3:::mail\/2026\/a.eml$/m);
  for (const row of [
    /orders received +3 +3/,
    /rejected +1 +1/,
    /all content disclosed +2/,
    /not yet given +1/,
  ])
    assert.match(stdout, row);
  assert.match(stderr, /Ask counsel before you publish/);
});

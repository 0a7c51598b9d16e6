/** Keeps the workflow's check for Windows and macOS working, by running it on Linux. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { requirePrograms } from '../support/programs.ts';
import { aws } from '../system/clients/environment.ts';

// Subjects: tools/smoke/ src/cli/commands/login
await requirePrograms('python-clients');

test('the client commands pass their smoke test', async () => {
  const args = ['tools/smoke/clients.ts', 'bin/lockholm', `"${aws}"`];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  assert.match(stdout, /Passed: kms list-keys.*Passed: logout/s);
});

/**
 * Runs the commands of docs/getting-started/government-access-demo.md: the tour as a reader starts it, and
 * the report of a server.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { CreateKeyCommand } from '@aws-sdk/client-kms';
import { lockholmFunction, runShell, shellBlocks } from '../../support/documents.ts';
import { programEnvironment } from '../../support/environment.ts';
import { requirePrograms } from '../../support/programs.ts';
import { startServer } from '../../support/server.ts';
import { kmsClient, root } from '../clients/environment.ts';

// Subjects: src/custody-rules/ src/custody-report/ tools/tour/
await requirePrograms('bash');

const page = 'docs/getting-started/government-access-demo.md';
const [tour = '', report = ''] = shellBlocks(page);

let folder: string;
before(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lockholm-tour-page-'));
});
after(() => rm(folder, { recursive: true, force: true }));

/** Returns the cells of the numbered rows of all tables in a text. */
const rowsIn = (text: string, start: RegExp, separator: RegExp): readonly (readonly string[])[] =>
  text
    .split('\n')
    .filter((line) => start.test(line))
    .map((line) => line.split(separator).filter((cell) => cell !== ''));

const TOUR_MS = 300_000;

test('the tour gives the documented results, and leaves only an HTML page', {
  timeout: TOUR_MS,
}, async () => {
  const env = { ...programEnvironment, HOME: folder, TMPDIR: folder, NO_UPDATE_NOTIFIER: '1' };
  const { code, stdout, stderr } = await runShell(tour, { cwd: root, env });
  assert.equal(code, 0, `${stdout}\n${stderr}`);
  const printed = rowsIn(stdout.replaceAll('OBTAINED', 'obtained'), /^ {2}\d {2}/, / {2,}/);
  assert.deepEqual(
    printed.slice(0, 8).map((row, index) => [...row.slice(0, 4), printed[index + 8]?.[2]]),
    rowsIn(readFileSync(join(root, page), 'utf8'), /^\| \d \|/, / ?\| ?/),
    stdout,
  );
  assert.match(
    stdout,
    /The HSM refuses until.*tries alone and is refused.*4 reads in CloudTrail.*check of the log fails.*Only option 8/s,
  );
  assert.match(stdout, /can seize the server.*READ THE FILE.*Only through you.*cannot read the file/s);
  assert.doesNotMatch(stdout, /Exception|Error/);

  const [left = '', ...more] = (await readdir(folder)).filter((name) => name.startsWith('lockholm-'));
  assert.deepEqual(more, []);
  assert.match(left, /^lockholm-custody-/);
  const pages = await readdir(join(folder, left));
  assert.equal(pages.length, 1);
  for (const name of pages) {
    assert.ok(stdout.includes(join(folder, left, name)));
    assert.match(await readFile(join(folder, left, name), 'utf8'), /^<!doctype html>/);
  }
});

test("the commands for a report on the reader's own server work", async () => {
  const server = await startServer();
  const kms = kmsClient(server);
  try {
    const { KeyMetadata } = await kms.send(new CreateKeyCommand({}));
    const { code, stdout, stderr } = await runShell(`${lockholmFunction}\n${report}`, {
      cwd: folder,
      env: { ...programEnvironment, LOCKHOLM_DATA: server.data, KEY: KeyMetadata?.KeyId ?? '' },
    });
    assert.equal(code, 0, stderr);
    assert.match(stdout, /^Lockholm on your own machine +No +Can obtain/m);
    assert.match(stdout, /The provider +Yes, permanently.*The provider can copy the key.*rule 8/s);
    assert.match(stdout, /As if the server and the HSMs on /);
  } finally {
    kms.destroy();
    await server.stop();
  }
});

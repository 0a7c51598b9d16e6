/** Runs the commands of docs/try/who-can-read-it.md: the tour as a reader starts it, and the report of a server. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { CreateKeyCommand } from '@aws-sdk/client-kms';
import { kmsClient, root } from '../clients/environment.ts';
import { lockholmFunction, runShell, shellBlocks } from '../support/documents.ts';
import { programEnvironment } from '../support/environment.ts';
import { requirePrograms } from '../support/programs.ts';
import { startServer } from '../support/server.ts';

await requirePrograms('bash');

const page = 'docs/try/who-can-read-it.md';
const [tour = '', report = ''] = shellBlocks(page);

let folder: string;
before(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lockholm-tour-page-'));
});
after(() => rm(folder, { recursive: true, force: true }));

/** The verdicts in the page's table, for material and for use: `5s` -> `[material, use]`. */
const promised = (): readonly (readonly [string, string, string])[] =>
  [...readFileSync(join(root, page), 'utf8').matchAll(/^\| (\w+) \| .* \| (.*) \| (.*) \|$/gm)].map(
    ([, number = '', material = '', use = '']) => [number, plain(material), plain(use)],
  );
const plain = (cell: string): string => cell.replaceAll('*', '').toLowerCase();

/** The verdicts in the tour's output, in its order. */
const obtained = (stdout: string): readonly (readonly [string, string, string])[] =>
  [...stdout.matchAll(/^ {2}(\d\w?) +\S.*? {2,}((?:not )?obtained) +((?:not )?obtained)$/gim)].map(
    ([, number = '', material = '', use = '']) => [number, plain(material), plain(use)],
  );

const TOUR_MS = 300_000;

test('the tour gives the documented results, and leaves only two HTML pages', {
  timeout: TOUR_MS,
}, async () => {
  const env = { ...programEnvironment, HOME: folder, TMPDIR: folder, NO_UPDATE_NOTIFIER: '1' };
  const { code, stdout, stderr } = await runShell(tour, { cwd: root, env });
  assert.equal(code, 0, `${stdout}\n${stderr}`);
  assert.match(stdout, /ana tries alone, and is refused/);
  assert.equal(stdout.match(/the file, but not its key$/gm)?.length, 5);
  assert.match(stdout, /the customer finds 5 reads by order:/);
  assert.match(stdout, /box not ticked +The file is in clear/);
  const found = obtained(stdout);
  assert.equal(found.length, 8, stdout);
  for (const [number, material, use] of promised())
    for (const one of found.filter((each) => each[0] === number))
      assert.deepEqual(one, [number, material, use], stdout);
  assert.deepEqual(new Set(found.map(([number]) => number)), new Set(promised().map(([number]) => number)));
  assert.match(stdout, /the HSM, as kmsuser +opens 4$/m);
  assert.equal(stdout.match(/^ {4}not tried +reading the memory/gm)?.length, 3);
  assert.match(stdout, /^ {2}5s .* only with /m);
  for (const act of stdout.split(/^(?=ACT |Who can read the file|Common claims|What )/m))
    assert.ok(act.split('\n').length <= 40, act);
  assert.match(stdout, /\$28032\.00 {2}two HSMs for a year/);
  assert.match(stdout, /\$3\.20 {2}one HSM for the hours of an export/);

  const [left = '', ...more] = (await readdir(folder)).filter((name) => name.startsWith('lockholm-'));
  assert.deepEqual(more, []);
  assert.match(left, /^lockholm-custody-/);
  const pages = await readdir(join(folder, left));
  assert.equal(pages.length, 2);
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
    assert.match(stdout, /whoever runs this server +yes, has the key +nobody/);
    assert.match(stdout, /operator-as-one, material: yes, has the key/);
    assert.match(stdout, /As if the server and the HSMs on /);
  } finally {
    kms.destroy();
    await server.stop();
  }
});

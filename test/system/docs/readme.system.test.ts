/** Runs the README's section on trying Lockholm, and docs/try/first-steps.md. */
import assert from 'node:assert/strict';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { lockholmFunction, runShell, shellBlocks } from '../../support/documents.ts';
import { programEnvironment } from '../../support/environment.ts';
import { reservePorts } from '../../support/free-address.ts';
import { requirePrograms } from '../../support/programs.ts';
import { checkSample, imitateClone, readmeBlock } from '../../support/readme.ts';
import { startServer, type TestServer } from '../../support/server.ts';
import { clientEnvironment } from '../clients/environment.ts';

// Subjects: src/cli/ src/server/custody/ tools/bootstrap/ bin/
await requirePrograms('python-clients', 'bash');

let server: TestServer;
let folder: string;
before(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lockholm-readme-'));
  imitateClone(folder);
  server = await startServer({ data: join(folder, 'data') });
});
after(async () => {
  await server.stop();
  await rm(folder, { recursive: true, force: true });
});

const [firstSteps = '', look = ''] = shellBlocks('docs/try/first-steps.md');

/** A new terminal has the `aws` command, but no settings for it. */
const newTerminal = () => ({
  ...programEnvironment,
  PATH: clientEnvironment(server).PATH ?? '',
  HOME: folder,
});

test('a second terminal stores a file under a new key, and gets the sample answer', async () => {
  const block = readmeBlock('custody ask');
  const { code, stdout, stderr } = await runShell(block, { cwd: folder, env: newTerminal() });
  assert.equal(code, 3, stderr);
  checkSample(block, stdout);
});

test('the server for tests works with the variables that it prints', async () => {
  const address = `127.0.0.1:${await reservePorts()}`;
  const { code, stdout, stderr } = await runShell(
    `${readmeBlock('--dev')} --listen ${address} --console-listen off > dev.log &
    trap 'kill $!; wait' EXIT
    until grep -qs ^Ready dev.log; do kill -0 $!; sleep 0.1; done
    eval "$(grep '^  export' dev.log)"
    AWS_ACCESS_KEY_ID=any aws kms create-key`,
    { cwd: folder, env: newTerminal() },
  );
  assert.equal(code, 0, stderr);
  assert.match(stdout, /"KeyState": "Enabled"/);
});

test('the first steps work with the stock aws command, across a kill -9', async () => {
  const env = clientEnvironment(server);
  const { code, stdout, stderr } = await runShell(firstSteps, { cwd: folder, env });
  assert.equal(code, 0, stderr);
  assert.match(stdout, /attack at dawn$/);
  assert.ok(!(await readFile(join(folder, 'secret.enc'))).includes('attack'));

  const { port } = new URL(server.endpoint);
  await server.kill();
  server = await startServer({ data: join(folder, 'data'), listen: `127.0.0.1:${port}` });
  const decrypt = firstSteps.slice(firstSteps.lastIndexOf('aws kms decrypt'));
  const again = await runShell(decrypt, { cwd: folder, env });
  assert.equal(again.stdout, 'attack at dawn', again.stderr);
});

test('the inspection commands show what happened', async () => {
  const { code, stdout, stderr } = await runShell(`${lockholmFunction}\n${look}`, {
    cwd: folder,
    env: programEnvironment,
  });
  assert.equal(code, 0, stderr);
  for (const expected of ['RotateKeyOnDemand', 'Decrypt', server.endpoint])
    assert.ok(stdout.includes(expected));
});

test('the two commands match the scripts in package.json', async () => {
  const { scripts } = JSON.parse(await readFile(join(import.meta.dirname, '../../../package.json'), 'utf8'));
  const named = [...readmeBlock('npm run up').matchAll(/^npm (?:run )?(\S+)/gm)].map(
    ([, name]) => name ?? '',
  );
  assert.deepEqual(named, ['up', 'test']);
  for (const name of named) assert.ok(name in scripts);
});

/**
 * Runs the README's quick start, and the tutorial and the feature examples that continue it, against
 * `npm run up` in a fresh clone. The tests run in order.
 */
import assert from 'node:assert/strict';
import { mkdir, mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { after, before, test } from 'node:test';
import { createFreshClone, runUp, type TrialServer } from '../../support/clones.ts';
import { blockWith, runShell, shellBlocks, shellScript, tableRows } from '../../support/documents.ts';
import { programEnvironment } from '../../support/environment.ts';
import { freeAddress } from '../../support/free-address.ts';
import { requirePrograms } from '../../support/programs.ts';
import { assertShown, stepsOf } from '../../support/quick-start.ts';
import { aws } from '../clients/environment.ts';

// Subjects: src/cli/ src/custody-report/ tools/bootstrap/ bin/
await requirePrograms('python-clients', 'bash', 'openssl');

const TUTORIAL = 'docs/getting-started/tutorial.md';
const home = await mkdtemp(join(tmpdir(), 'lockholm-readme-'));
const clone = join(home, 'lockholm');
/** The directory to which the reader changes after the README's `export` lines. */
const work = join(home, 'work');
const address = await freeAddress();
/** A new terminal has the AWS CLI, but no configuration for it. */
const terminal = {
  cwd: clone,
  env: { PATH: `${dirname(aws)}${delimiter}${programEnvironment.PATH}`, HOME: home },
};

let server: TrialServer | undefined;
before(async () => {
  createFreshClone(clone);
  await mkdir(work);
  server = await runUp(address, terminal);
});
after(async () => {
  await server?.stop('SIGTERM');
  await rm(home, { recursive: true, force: true });
});

/**
 * Runs the pages' `export` lines in the clone, and then a script in another directory. Returns its standard
 * output and error together.
 */
async function run(script: string, expected = 0, usesAwsCli = true): Promise<string> {
  const ofAwsCli = usesAwsCli ? blockWith(TUTORIAL, 'export AWS_') : '';
  const exports = `${blockWith('README.md', 'export LOCKHOLM_DATA')}\n${ofAwsCli}`;
  const { code, stdout } = await runShell(`exec 2>&1\n${exports}\ncd ~/work\n${script}`, terminal);
  assert.equal(code, expected, `${script}\n${stdout}`);
  return stdout;
}

for (const page of ['README.md', TUTORIAL])
  test(`each command of ${page} prints the output that the page shows`, async () => {
    assert.ok(stepsOf(page).length > 0);
    for (const { command, output, code } of stepsOf(page))
      assertShown(await run(command, code, page === TUTORIAL), output, command);
  });

const [, firstSteps = '', inspection = ''] = shellBlocks(TUTORIAL);

test('the first steps work with the stock aws command, across a kill -9', async () => {
  assert.match(await run(firstSteps), /attack at dawn$/);
  assert.ok(!(await readFile(join(work, 'secret.enc'))).includes('attack'));

  await server?.stop('SIGKILL');
  server = await runUp(address, terminal);
  assert.equal(await run(firstSteps.slice(firstSteps.lastIndexOf('aws kms decrypt'))), 'attack at dawn');
});

test('the inspection commands show what happened', async () => {
  const output = await run(inspection);
  for (const expected of ['RotateKeyOnDemand', 'Decrypt', 'NO REPOSITORY', 'free of'])
    assert.ok(output.includes(expected), output);
});

/** What a reader prepares for an example of the feature table, by a part of its command. */
const prerequisites = {
  '--admin': 'aws iam create-user --user-name ana; aws iam create-user --user-name billing',
  'key import': '(umask 077 && openssl rand -out my-key.bin 32)',
  $KEY_ID: 'KEY_ID=$(aws kms describe-key --key-id alias/byok --query KeyMetadata.KeyId --output text)',
  'export-to-kms': blockWith('docs/kms/importing-key-material.md', '--extractable'),
  '--user admin': `export LOCKHOLM_HSM_PASSWORD=$(sed -n 's/^[a-z-]*password: *//p' ~/lockholm-secrets/*.txt)`,
};
/** These examples need a different server or more programs. The tests of their guides run them. */
const testedInGuides = [
  'docs/kms/pkcs11.md',
  'docs/kms/hardware-hsms.md',
  'docs/audit/multi-party-approval.md',
];

for (const [feature = '', example = ''] of tableRows(TUTORIAL, 'Feature')) {
  const [, name, link = ''] = /^\*\*\[([^\]]+)\]\(([^)#]+)/.exec(feature) ?? assert.fail(feature);
  const guide = join(dirname(TUTORIAL), link);
  const commands = example.replaceAll('`', '').replaceAll('<br>', '\n');
  if (testedInGuides.includes(guide))
    test(`the example is a command of its guide: ${name}`, () =>
      assert.ok(shellScript(guide).includes(commands)));
  else
    test(`the example works: ${name}`, async () => {
      const [, prepare = ''] = Object.entries(prerequisites).find(([part]) => commands.includes(part)) ?? [];
      await run(`${prepare}\n${commands}`);
    });
  if (commands.includes('key create payroll'))
    test('a restore drill that misses the new key prints the command that backs it up', async () => {
      const rehearse = 'lockholm key-store drill vault --from ~/lockholm/data/hsm-backups';
      const output = await run(rehearse, 1);
      const [backUp] = /lockholm hsm backup.*/.exec(output) ?? assert.fail(output);
      assert.match(await run(`${backUp}\n${rehearse}`), /That backup has every KMS key/);
    });
}

test('the provider cannot get the key once the server is declared as self-hosted', async () => {
  await run('lockholm custody declare --self-hosted yes --provider nobody --jurisdiction DE');
  assert.match(await run('lockholm custody ask provider alias/demo'), /^No\./);
});

test('the server for tests works with the variables that it prints', async () => {
  const { code, stdout, stderr } = await runShell(
    `bin/lockholm serve --dev --data :memory: --listen ${await freeAddress()} --console-listen off > dev.log &
    trap 'kill $!; wait' EXIT
    until grep -qs ^Ready dev.log; do kill -0 $!; sleep 0.1; done
    eval "$(grep '^  export' dev.log)"
    AWS_ACCESS_KEY_ID=any aws kms create-key`,
    terminal,
  );
  assert.equal(code, 0, stderr);
  assert.match(stdout, /"KeyState": "Enabled"/);
});

test('the two commands match the scripts in package.json', async () => {
  const { scripts } = JSON.parse(await readFile(join(import.meta.dirname, '../../../package.json'), 'utf8'));
  const named = [...blockWith('README.md', 'npm run up').matchAll(/^npm (?:run )?(\S+)/gm)].map(
    ([, name]) => name ?? '',
  );
  assert.deepEqual(named, ['up', 'test']);
  for (const name of named) assert.ok(name in scripts);
});

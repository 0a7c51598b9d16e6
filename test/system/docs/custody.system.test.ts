/**
 * Runs the shell blocks of docs/audit/custody-report.md and docs/storage/re-encrypting-a-bucket.md, as a
 * reader would.
 */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { lockholmFunction, runShell, shellBlocks } from '../../support/documents.ts';
import { requirePrograms } from '../../support/programs.ts';
import { startServer, type TestServer } from '../../support/server.ts';
import { clientEnvironment, python, root } from '../clients/environment.ts';

// Subjects: src/custody-rules/ src/custody-report/ src/cli/commands/custody
await requirePrograms('python-clients', 'bash');

let server: TestServer;
let folder: string;
before(async () => {
  folder = await mkdtemp(join(tmpdir(), 'lockholm-custody-'));
  server = await startServer();
});
after(async () => {
  await server.stop();
  await rm(folder, { recursive: true, force: true });
});

/** The settings that the page assumes. */
const setting = `
KEY=$(aws kms create-key --query KeyMetadata.KeyId --output text)
aws kms create-alias --alias-name alias/payroll --target-key-id "$KEY"
aws s3api create-bucket --bucket invoices > /dev/null
ln -s '${root}/schemas' schemas
echo plain > plain
aws s3api put-object --bucket invoices --key 2026/11 --body plain > /dev/null
# The preloaded aws command has already read its models, and would write to the real home folder.
aws() { '${python}' -m awscli "$@"; }
`;

test('every command on the page works', async () => {
  const hadSettings = existsSync(join(root, 'lockholm.yaml'));
  // The bucket moves to its key after the first question.
  const blocks = shellBlocks('docs/audit/custody-report.md').toSpliced(
    4,
    0,
    ...shellBlocks('docs/storage/re-encrypting-a-bucket.md'),
  );
  const script = [lockholmFunction, setting, ...blocks].join('\n');
  const { code, stdout, stderr } = await runShell(script, {
    cwd: folder,
    env: { ...clientEnvironment(server), HOME: folder, LOCKHOLM_DATA: server.data },
  });
  assert.equal(code, 0, `${stdout}\n${stderr}`);
  assert.ok(!existsSync(join(root, 'lockholm.yaml')) || hadSettings, 'the declarations are in the clone');
  const report = JSON.parse(await readFile(join(folder, 'report.json'), 'utf8'));
  assert.deepEqual(
    report.subjects.map(({ kind }: { kind: string }) => kind),
    ['key', 's3-root', 'bucket'],
  );
  assert.match(
    await readFile(join(folder, 'report.html'), 'utf8'),
    /<h1>Who can read your data without your cooperation\?<\/h1>.*Default encryption/s,
  );
  const page = await readFile(join(root, 'docs/audit/custody-report.md'), 'utf8');
  const samples = [...page.matchAll(/^```text\n(.*?)^```/gms)].flatMap(([, block = '']) =>
    block.split('...\n'),
  );
  const oneLine = (text: string) => text.replace(/\s+/g, ' ').trim();
  assert.notEqual(samples.length, 0);
  for (const sample of samples)
    assert.ok(oneLine(stdout).includes(oneLine(sample)), `The output lacks:\n${sample}\nIt is:\n${stdout}`);
  assert.match(stdout, /^"permanently"$/m);
  assert.match(stdout, /attacker-with-disk, material: Yes, permanently/);
});

import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { readInit } from '../../../src/operator/init/file.ts';
import { lockholm } from '../../support/command-line.ts';
import { startServer } from '../../support/server.ts';

// Subjects: src/operator/init/ schemas/init.json

const folder = mkdtempSync(join(tmpdir(), 'lockholm-init-page-'));
after(() => rmSync(folder, { recursive: true, force: true }));

test('the init file on the page is valid, and a server starts with it', async () => {
  const page = readFileSync(
    join(import.meta.dirname, '../../../docs/integrations/declarative-resources.md'),
    'utf8',
  );
  const [, text = ''] = /^```yaml\n(.*?)^```$/ms.exec(page) ?? [];
  const file = join(folder, 'init.yaml');
  writeFileSync(file, text);
  assert.equal(readInit(file).length, 2);
  const server = await startServer({ args: ['--dev', '--init', file] });
  try {
    const { stdout } = await lockholm(['account', 'list', '--data', server.data]);
    assert.match(stdout, /111122223333/);
  } finally {
    await server.stop();
  }
});

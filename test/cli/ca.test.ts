/** The messages of `lockholm admin ca`. The tests in test/backup/lost-files/ cover its effects. */
import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { test } from 'node:test';
import { databasePath } from '../../src/base/files/data-files.ts';
import { registerCa } from '../../src/cli/commands/admin/ca.ts';
import { temporaryFolder } from '../platform/audit/sample.ts';
import { inThisProcess } from '../support/command-line.ts';

for (const choice of ['restore', 'replace'])
  test(`admin ca ${choice} promises its effect only for a server with tls: auto`, async (t) => {
    const data = await temporaryFolder(t);
    mkdirSync(dirname(databasePath(data)), { recursive: true });
    writeFileSync(databasePath(data), '');
    const { stdout } = await inThisProcess(registerCa, ['ca', choice, '--data', data], { cwd: data });
    assert.match(stdout, /If it uses tls: auto, .*\nOtherwise nothing changes/);
  });

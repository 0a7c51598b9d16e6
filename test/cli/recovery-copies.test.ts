/** The problems of the recovery folder that `lockholm status` reports. */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { compareCopies } from '../../src/cli/doctor/recovery-copies.ts';
import { readAsRestored } from '../../src/cli/installation/outdated-copy.ts';

test('a copy with outdated access settings is reported, because --stolen would apply them', () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'lockholm-copies-'));
  const [file, safe] = [join(folder.path, 'lockholm.yaml'), join(folder.path, 'safe')];
  mkdirSync(safe);
  writeFileSync(file, 'data: data\n');
  const settings = readAsRestored(file, file) ?? assert.fail('invalid settings');
  for (const [line, isReported] of [
    ['trusted-proxies: 10.0.0.1', true],
    ['web-identity-issuers: [https://ci.example.com]', true],
    ['backup-days: 3', false],
    ['key-quota: 5', false],
  ] as const) {
    writeFileSync(join(safe, 'lockholm.yaml'), `data: data\n${line}\n`);
    const found = compareCopies(settings, safe, file).some(
      (each) => each && /is outdated/.test(each.Detail ?? ''),
    );
    assert.equal(found, isReported, line);
  }
});

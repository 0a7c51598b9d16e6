import assert from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { lockholm } from '../../support/command-line.ts';
import { startHost } from './site.ts';

test('seal move does not erase the key host’s own seal, which it reaches by another path', async (t) => {
  using host = await startHost('server');
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-test-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const [data, link, config] = [join(folder, 'data'), join(folder, 'link'), join(folder, 'lockholm.yaml')];
  mkdirSync(data, { mode: 0o700 });
  symlinkSync(dirname(host.path), link);
  writeFileSync(config, `data: ${data}\nseal: ${join(link, 'seal')}\n`, { mode: 0o600 });
  const { stderr } = await lockholm(['seal', 'move', '--config', config, ...host.serverArgs, '--yes']);
  assert.match(stderr, /The key host runs on this machine, and uses \S+ itself/);
  assert.ok(existsSync(host.path));
});

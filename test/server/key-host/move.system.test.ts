import assert from 'node:assert/strict';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { lockholm } from '../../support/command-line.ts';
import { newSeal, startHost } from './site.ts';

test('seal move does not erase the key host’s own seal, which it reaches by another path', async (t) => {
  await using host = await startHost('server');
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-test-'));
  t.after(() => rmSync(folder, { recursive: true }));
  const [data, link, config] = [join(folder, 'data'), join(folder, 'link'), join(folder, 'lockholm.yaml')];
  mkdirSync(data, { mode: 0o700 });
  symlinkSync(dirname(host.path), link);
  writeFileSync(config, `data: ${data}\nseal: ${join(link, 'seal')}\n`, { mode: 0o600 });
  const { stderr } = await lockholm([
    'seal',
    'move',
    '--config',
    config,
    ...(await host.moveArgs()),
    '--yes',
  ]);
  assert.match(stderr, /The key host runs on this machine, and uses \S+ itself/);
  assert.ok(existsSync(host.path));
});

test('seal move erases nothing unless the key host has this seal, no copy would stay, and --yes is given', async () => {
  await using host = await startHost('server');
  using own = await newSeal('server');
  const [data, config] = [join(own.folder, 'data'), join(own.folder, 'lockholm.yaml')];
  mkdirSync(data, { mode: 0o700 });
  writeFileSync(config, `data: ${data}\nseal: ${own.path}\n`, { mode: 0o600 });
  const move = async (...more: string[]) =>
    (await lockholm(['seal', 'move', '--config', config, ...(await host.moveArgs()), ...more])).stderr;
  assert.match(await move('--yes'), /is not a current copy/);
  rmSync(own.path);
  copyFileSync(host.path, own.path);
  assert.match(await move(), /add --yes/);
  copyFileSync(host.path, join(data, 'seal.old'));
  assert.match(await move('--yes'), /First move these seals off this machine: \S+seal\.old/);
  assert.ok(existsSync(own.path));
});

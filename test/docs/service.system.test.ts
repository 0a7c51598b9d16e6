/** The systemd unit that is shipped: valid, and its commands work with the settings beside it, as docs/operate/operating.md has it. */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { root } from '../clients/environment.ts';
import { programEnvironment } from '../support/environment.ts';
import { skipWithout } from '../support/programs.ts';

const folder = mkdtempSync(join(tmpdir(), 'lockholm-service-'));
after(() => rmSync(folder, { recursive: true, force: true }));

/** The places of an installation, as they are here. */
const here = (text: string): string =>
  text
    .replaceAll('/opt/lockholm/bin', join(root, 'bin'))
    .replaceAll('/etc/lockholm.yaml', join(folder, 'lockholm.yaml'))
    .replaceAll('/var/lib', folder)
    .replaceAll('127.0.0.1:4566', '127.0.0.1:0');
const shipped = (name: string): string => here(readFileSync(join(root, 'packaging', name), 'utf8'));
const unit = shipped('lockholm.service');
const settingOf = (name: string): string =>
  new RegExp(`^${name}=(.*)$`, 'm').exec(unit)?.[1] ?? assert.fail(`the unit has no ${name}`);

test('systemd accepts the unit', { skip: skipWithout('systemd-analyze') }, () => {
  const path = join(folder, 'lockholm.service');
  // Its user is not on this machine.
  writeFileSync(path, unit.replace(/^(User|Group)=.*$/gm, '$1=root'));
  // The lines of the page about a host of HSMs are checked in the same way.
  const page = readFileSync(join(root, 'docs', 'operate', 'operating.md'), 'utf8');
  mkdirSync(`${path}.d`);
  writeFileSync(
    join(`${path}.d`, 'override.conf'),
    here(/^```ini\n(.*?)^```$/ms.exec(page)?.[1] ?? assert.fail()),
  );
  const { status, stderr } = spawnSync('systemd-analyze', ['verify', path], { encoding: 'utf8' });
  assert.deepEqual([status, stderr.split('\n').filter((line) => line.includes('lockholm'))], [0, []]);
});

test("the unit's commands start and reload the server with the shipped settings", async () => {
  writeFileSync(join(folder, 'lockholm.yaml'), shipped('lockholm.yaml'));
  for (const name of settingOf('StateDirectory').split(' '))
    mkdirSync(join(folder, name), { mode: Number.parseInt(settingOf('StateDirectoryMode'), 8) });
  const [program = '', ...args] = settingOf('ExecStart').split(' ');
  const options = { cwd: settingOf('WorkingDirectory'), env: programEnvironment };
  const server = spawn(program, args, { ...options, stdio: ['ignore', 'pipe', 'inherit'] });
  const exited = once(server, 'exit');
  let said = '';
  for await (const chunk of server.stdout.iterator({ destroyOnReturn: false })) {
    said += chunk;
    if (said.includes(' serves ')) break;
  }
  const [reload = '', ...reloadArgs] = settingOf('ExecReload').split(' ');
  const reloaded = spawnSync(reload, reloadArgs, { ...options, encoding: 'utf8' });
  server.kill('SIGTERM');
  assert.deepEqual([reloaded.status, reloaded.stdout], [0, 'Nothing changed.\n'], reloaded.stderr);
  assert.deepEqual(await exited, [0, null], said);
});

/**
 * A machine that costs almost nothing to start. It has its own users, processes, /etc, /var, /mnt and
 * /run, and has the tested program in /opt/lockholm. It shares the host's other files and loopback addresses.
 * Its processes end with the test's process.
 */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { text } from 'node:stream/consumers';
import { lockholmMain } from '../../support/environment.ts';
import { findOnPath } from '../../support/programs.ts';

const project = join(import.meta.dirname, '../../..');
const NAMESPACES = ['--mount', '--pid', '--fork', '--kill-child', '--mount-proc'];

/** The reason to skip a test that needs these machines, or false. */
export const skipWithoutLightMachines = (): string | false =>
  (process.getuid?.() !== 0 || spawnSync('unshare', [...NAMESPACES, 'true']).status !== 0) &&
  'needs root, with the right to create namespaces';

export const machinePath = (): string =>
  `/opt/lockholm/bin:/run/bin:${dirname(findOnPath('rsync') ?? '/usr/bin/rsync')}:/usr/sbin:/usr/bin:/sbin:/bin`;

/** `$1` is the project, `$2` the program's path in it, and `$3` a folder on a disk, which a seal needs. */
const BOOT = `
  mount -t tmpfs -o mode=755 tmpfs /run
  mkdir /run/project /run/bin /run/home
  mount --rbind "$1" /run/project
  cp -a /etc /run/etc
  mount --bind /run/etc /etc
  mount --bind "$3" /var
  chmod 755 /var
  mkdir /var/lib
  for folder in /opt /mnt; do mount -t tmpfs -o mode=755 tmpfs $folder; done
  # The mounts above may have hidden the project, and with it the programs in test/.cache.
  mkdir -p "$1" /opt/lockholm
  mount --rbind /run/project "$1"
  mount --rbind /run/project /opt/lockholm
  printf '#!/bin/sh\\nexec /opt/lockholm/node_modules/.bin/node /opt/lockholm/%s "$@"\\n' "$2" > /run/lockholm
  chmod 755 /run/lockholm
  mount --bind /run/lockholm /opt/lockholm/bin/lockholm
  rm -rf /etc/ssh /etc/lockholm* /etc/systemd/system
  mkdir -p /etc/ssh /etc/systemd/system
  sed -i '/^lockholm/d' /etc/passwd /etc/group /etc/shadow /etc/gshadow
  sed -i '/^root:/c root:*:0:0::/run/home:/bin/sh' /etc/passwd
  sed -i '/^root:/c root:*:::::::' /etc/shadow
  echo ready
  read -r _ || true`;

export async function startLightMachine() {
  const disk = mkdtempSync(join(tmpdir(), 'lockholm-machine-'));
  const args = [...NAMESPACES, 'sh', '-ec', BOOT, 'sh', project, relative(project, lockholmMain), disk];
  const holder = spawn('unshare', args, { stdio: ['pipe', 'pipe', 'inherit'], cwd: '/' });
  const [first] = await Promise.race([once(holder.stdout, 'data'), once(holder, 'exit')]);
  assert.equal(String(first), 'ready\n');
  const namespaces = `/proc/${holder.pid}/ns`;
  const enter = [`--mount=${namespaces}/mnt`, `--pid=${namespaces}/pid_for_children`];
  const env = { PATH: machinePath(), HOME: '/run/home' };
  return {
    /** Runs a script as root, which must exit with `code`. Returns both of its outputs. */
    async run(script: string, { code = 0, input = '' } = {}): Promise<string> {
      const shell = ['bash', '--norc', '-euo', 'pipefail', '-c', `exec 2>&1; cd\n${script}`];
      const child = spawn('nsenter', [...enter, ...shell], { env, stdio: ['pipe', 'pipe', 'inherit'] });
      child.stdin.on('error', () => undefined).end(input);
      const [output, [exitCode]] = await Promise.all([text(child.stdout), once(child, 'close')]);
      assert.equal(exitCode, code, `${script}\n${output}`);
      return output;
    },
    async [Symbol.asyncDispose]() {
      holder.stdin.end();
      await once(holder, 'exit');
      rmSync(disk, { recursive: true });
    },
  };
}

/** Two network namespaces on one link, so that a server sees the other as another machine. It needs root. */
import assert from 'node:assert/strict';
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { lockholmFunction, type Run, runShell } from '../support/documents.ts';
import { lockholmMain, programEnvironment } from '../support/environment.ts';
import { root } from '../system/clients/environment.ts';

export const canCreateMachines =
  spawnSync('unshare', ['-n', 'ip', 'link', 'add', 'type', 'veth']).status === 0;

const awsFunction = `aws() { '${join(root, 'test', '.cache', 'venv', 'bin', 'aws')}' "$@"; }`;

/** Resolves once the output of a program matches, and rejects if it ends before. */
function outputUntil(child: ChildProcess, pattern: RegExp): Promise<void> {
  let output = '';
  return new Promise((resolve, reject) => {
    for (const stream of [child.stdout, child.stderr])
      stream?.on('data', (chunk) => {
        output += chunk;
        if (pattern.test(output)) resolve();
      });
    child.once('close', () => reject(new Error(output)));
  });
}

async function stop(child: ChildProcess): Promise<void> {
  if (child.exitCode === null && child.kill()) await once(child, 'exit');
}

export type Machine = Awaited<ReturnType<typeof createMachine>>;

async function createMachine(closing: AsyncDisposableStack, home: string, address: string) {
  await mkdir(home, { recursive: true });
  const holder = spawn('unshare', ['-n', 'sh', '-c', 'ip link set lo up && echo up && exec cat']);
  closing.defer(() => stop(holder));
  await outputUntil(holder, /up/);
  const enter = ['-t', String(holder.pid), '-n'];
  const env: Record<string, string> = { ...programEnvironment, HOME: home };
  const attempt = (script: string): Promise<Run> =>
    runShell(`exec nsenter ${enter.join(' ')} bash -euo pipefail -c "$SCRIPT"`, {
      cwd: home,
      env: { ...env, SCRIPT: `${lockholmFunction}\n${awsFunction}\n${script}` },
    });
  return {
    address,
    home,
    env,
    pid: String(holder.pid),
    attempt,
    ip: (...words: readonly string[]) => void execFileSync('nsenter', [...enter, 'ip', ...words]),
    /** Runs a script that must succeed, and returns its output. */
    async run(script: string): Promise<string> {
      const { code, stdout, stderr } = await attempt(script);
      assert.equal(code, 0, `${script}\n${stdout}\n${stderr}`);
      return stdout;
    },
    /** Starts `lockholm`, and resolves with a function that stops it once it has printed `ready`. */
    async start(words: string, ready: RegExp): Promise<() => Promise<void>> {
      const command = [...enter, process.execPath, lockholmMain, ...words.split(' ')];
      const child = spawn('nsenter', command, { cwd: home, env });
      closing.defer(() => stop(child));
      await outputUntil(child, ready);
      return () => stop(child);
    },
  };
}

/** Each machine has a home folder in `folder`. Everything on them ends with `closing`. */
export async function createTwoMachines(closing: AsyncDisposableStack, folder: string) {
  const first = await createMachine(closing, join(folder, 'first'), '10.0.0.1');
  const second = await createMachine(closing, join(folder, 'second'), '10.0.0.2');
  first.ip('link', 'add', 'wire', 'type', 'veth', 'peer', 'name', 'wire', 'netns', second.pid);
  for (const { ip, address } of [first, second]) {
    ip('address', 'add', `${address}/24`, 'dev', 'wire');
    ip('link', 'set', 'wire', 'up');
  }
  return [first, second] as const;
}

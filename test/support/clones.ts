/** Folders in which tests run the commands that the documents give for a clone. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { shareModules } from '../../tools/imports/share-modules.ts';
import { projectFiles } from '../architecture/source.ts';
import { processesOf } from './processes.ts';

const root = join(import.meta.dirname, '..', '..');

/** Adds links to `folder`, so that `npm run` and `bin/lockholm` there use this clone and its build. */
export function imitateClone(folder: string): void {
  mkdirSync(join(folder, 'bin'));
  for (const file of ['bin/lockholm', 'package.json', 'tools'])
    symlinkSync(join(root, file), join(folder, file));
}

/**
 * Copies the project to `folder`, without its tests and the files that git ignores, such as builds and data.
 * The copy shares this clone's libraries, so that it needs no registry.
 */
export function createFreshClone(folder: string): void {
  for (const file of projectFiles())
    if (!file.startsWith('test/')) cpSync(join(root, file), join(folder, file));
  shareModules(folder);
}

export interface TrialServer {
  /** Sends a signal to the server's supervisor, and waits until npm has exited. */
  stop(signal: NodeJS.Signals): Promise<void>;
}

/** Starts `npm run up` on `address`, without the console. Resolves once the server is ready. */
export async function runUp(
  address: string,
  terminal: { readonly cwd: string; readonly env: Readonly<Record<string, string>> },
): Promise<TrialServer> {
  const flags = ['--listen', address, '--console-listen', 'off'];
  const npm = spawn('npm', ['run', 'up', '--no-update-notifier', '--', ...flags], terminal);
  const closed = once(npm, 'close');
  let output = '';
  await new Promise<void>((resolve, reject) => {
    for (const stream of [npm.stdout, npm.stderr])
      stream.on('data', (chunk) => {
        output += chunk;
        if (output.includes('export AWS_CONFIG_FILE')) resolve();
      });
    closed.then(() => reject(new Error(output)), reject);
  });
  return {
    async stop(signal) {
      const [supervisor] = processesOf(npm.pid ?? assert.fail(), 'main');
      process.kill(supervisor ?? assert.fail(output), signal);
      await closed;
    },
  };
}

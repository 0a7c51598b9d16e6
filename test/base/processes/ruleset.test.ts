/** The files and folders that a confined process is granted. */

import assert from 'node:assert/strict';
import { closeSync, mkdirSync, readlinkSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { test } from 'node:test';
import timers from 'node:timers/promises';
import type { LaunchPlan } from '../../../src/base/processes/confinement.ts';
import { openRules } from '../../../src/base/processes/ruleset.ts';
import { temporaryFolder } from '../../platform/audit/sample.ts';
import { replaceBuiltin } from '../../support/replace-builtin.ts';

const onLinux = { skip: process.platform !== 'linux' && 'only Linux has Landlock' };

/** Returns the rules for a folder and for everything in it. */
async function rulesIn(folder: string, plan: object): Promise<readonly string[]> {
  // No search is taken for a mount that hangs, however slow the machine is.
  using _ = replaceBuiltin(timers, 'setTimeout', () => new Promise(() => undefined));
  const { rules } = await openRules({ needs: [], secrets: [], ...plan } as unknown as LaunchPlan);
  return rules.flatMap(({ fd, access }) => {
    const path = readlinkSync(`/proc/self/fd/${fd}`);
    closeSync(fd);
    return path.startsWith(folder) ? `${access} ${relative(folder, path)}` : [];
  });
}

test('a common folder is granted without its seals, their subfolders and links', onLinux, async (t) => {
  const folder = realpathSync(await temporaryFolder(t));
  mkdirSync(join(folder, 'keys'));
  for (const name of ['public', 'seal', 'seal.generation-1', 'keys/seal', 'keys/pin'])
    writeFileSync(join(folder, name), '');
  symlinkSync(join(folder, 'seal'), join(folder, 'link'));
  // This is the only common folder that a test can choose.
  t.mock.property(process, 'env', { NODE_COMPILE_CACHE: folder });
  const secrets = [join(folder, 'seal'), join(folder, 'keys/seal')];
  assert.deepEqual(await rulesIn(folder, { secrets }), ['read public']);
});

test('a folder in place of a file can only be listed, and its parent is not granted', onLinux, async (t) => {
  const folder = realpathSync(await temporaryFolder(t));
  const path = join(folder, 'init');
  mkdirSync(path);
  assert.deepEqual(await rulesIn(folder, { needs: [{ path, access: 'file' }] }), ['list init']);
});

/** After a restore, the advice to erase the old data folder spares whatever the restored server uses. */
import assert from 'node:assert/strict';
import { mkdir, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { oldFolderAdvice } from '../../src/cli/commands/backup/old-folder.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

const folder = await temporaryFolder();
after(() => folder.remove());

async function adviceWith(settings: string, restored = 'data-restored'): Promise<string> {
  const file = join(folder.path, 'lockholm.yaml');
  await writeFile(file, `data: data\n${settings}`);
  return oldFolderAdvice(file, join(folder.path, restored)).join('\n').replaceAll(`${folder.path}/`, '');
}

test('the folder of the HSMs is to be erased only if it changes with the data folder', async () => {
  assert.match(await adviceWith(''), /, erase data and data-hsm-files\. /);
  for (const home of ['hsms', 'data-hsm-files'])
    assert.match(await adviceWith(`hsm-files: ${home}`), /, erase data\. /);
});

test('the old folder is not to be erased if it has the seal or the restored data', async () => {
  assert.match(await adviceWith('seal: data/seal'), /^Do not erase .* uses data\/seal\.$/);
  assert.match(await adviceWith('', 'data/restored'), /^Do not erase .* uses data\/restored\.$/);
});

test('the old folder is not to be erased if a symbolic link leads to a seal in it', async () => {
  await mkdir(join(folder.path, 'data'), { recursive: true });
  await writeFile(join(folder.path, 'data/seal'), '');
  await symlink('data/seal', join(folder.path, 'linked-seal'));
  await symlink('data', join(folder.path, 'linked-folder'));
  assert.match(await adviceWith('seal: linked-seal'), /^Do not erase .* uses linked-seal\.$/);
  assert.match(await adviceWith('seal: linked-folder/seal'), /^Do not erase .* uses linked-folder\/seal\.$/);
});

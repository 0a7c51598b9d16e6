import assert from 'node:assert/strict';
import {
  chownSync,
  mkdirSync,
  mkdtempDisposableSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { rewriteFile } from '../../../src/base/files/rewrite-file.ts';

const USER = 12_345;
const asRoot = { skip: process.getuid?.() !== 0 && 'only root can create files for another user' };

function describeFile(path: string) {
  const { uid, gid, mode } = statSync(path);
  return { text: readFileSync(path, 'utf8'), uid, gid, mode: mode & 0o777 };
}

/** Creates the folders `root/` and `user/`, each with a `file` that belongs to the folder's owner. */
function createFolders() {
  const folder = mkdtempDisposableSync(join(tmpdir(), 'lockholm-rewrite-'));
  const at = (name: string) => join(folder.path, name);
  for (const [name, id] of Object.entries({ root: 0, user: USER })) {
    mkdirSync(at(name));
    writeFileSync(at(`${name}/file`), 'old', { mode: 0o640 });
    for (const path of [name, `${name}/file`]) chownSync(at(path), id, id);
  }
  return { at, [Symbol.dispose]: folder.remove };
}

test('a file that root rewrites keeps its owner, group and mode', asRoot, async () => {
  using folders = createFolders();
  for (const name of ['root/file', 'user/file'])
    for (const uid of [0, USER]) {
      chownSync(folders.at(name), uid, USER);
      await rewriteFile(folders.at(name), `new ${uid}`);
      assert.deepEqual(describeFile(folders.at(name)), { text: `new ${uid}`, uid, gid: USER, mode: 0o640 });
    }
});

test("another user's symbolic link cannot make root rewrite one of its own files", asRoot, async () => {
  using folders = createFolders();
  symlinkSync(folders.at('root/file'), folders.at('user/to-file'));
  symlinkSync(folders.at('root'), folders.at('user/to-folder'));
  for (const name of ['user/to-file', 'user/to-folder/file'])
    await assert.rejects(rewriteFile(folders.at(name), 'new'), { message: /User 12345 controls/ });
  assert.deepEqual(describeFile(folders.at('root/file')), { text: 'old', uid: 0, gid: 0, mode: 0o640 });
});

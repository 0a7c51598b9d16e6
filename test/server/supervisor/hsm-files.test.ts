/** The move of the HSMs' files out of the data folder, and the choice of their home. */
import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { findHsmHome } from '../../../src/keys/hsm-host/home.ts';
import { claimHsmHome } from '../../../src/server/supervisor/hsm-home.ts';
import { loadSettings } from '../../../src/settings/settings.ts';

const [LOG, MARK] = ['hsm/hsm-aaaaaaaaaaa/log', 'hsm-marks/hsm-aaaaaaaaaaa'];
const HOME = 'data-hsm-files';

/** Creates a data folder that has the files of an HSM. */
function earlierServer(t: TestContext) {
  const cwd = fs.mkdtempSync(join(tmpdir(), 'lockholm-'));
  t.after(() => fs.rmSync(cwd, { recursive: true }));
  const path = (...names: readonly string[]) => join(cwd, ...names);
  const write = (name: string, text: string) => {
    fs.mkdirSync(dirname(path(name)), { recursive: true, mode: 0o700 });
    fs.writeFileSync(path(name), text, { mode: 0o600 });
  };
  write(`data/${LOG}`, 'keys');
  write(`data/${MARK}`, 'mark');
  const claim = (flags = {}) =>
    claimHsmHome(loadSettings({ flags: { seal: 'seal/seal', ...flags }, env: {}, cwd }));
  return {
    path,
    write,
    claim,
    async start(flags = {}) {
      using home = await claim(flags);
      return home.path;
    },
    filesIn: (folder: string) =>
      [LOG, MARK].flatMap((name) =>
        fs.existsSync(path(folder, name)) ? fs.readFileSync(path(folder, name), 'utf8') : [],
      ),
  };
}

test('a start moves the files, and a hard link to them leads to zeros', async (t) => {
  const { path, start, filesIn } = earlierServer(t);
  fs.linkSync(path('data', LOG), path('data/link'));
  assert.equal(await start(), path(HOME));
  assert.deepEqual(filesIn(HOME), ['keys', 'mark']);
  assert.deepEqual(fs.readdirSync(path('data')), ['link']);
  assert.deepEqual(fs.readFileSync(path('data/link')), Buffer.alloc(4));
});

test('files that appear in the data folder later are neither taken nor erased', async (t) => {
  const { write, start, filesIn } = earlierServer(t);
  await start();
  write(`data/${LOG}`, 'planted');
  await start();
  assert.deepEqual([filesIn(HOME), filesIn('data')], [['keys', 'mark'], ['planted']]);
});

for (const [when, note, left] of [
  ['during the copy', 'hsm.new/moved-from', { [`${HOME}/hsm.new/hsm-aaaaaaaaaaa/log`]: 'ke' }],
  [
    'during the erasure',
    'hsm/moved-from',
    { [`${HOME}/${LOG}`]: 'keys', [`${HOME}/${MARK}`]: 'mark', [`data/${LOG}`]: '\0\0ys' },
  ],
] as const)
  test(`a move that was interrupted ${when} is completed`, async (t) => {
    const { path, write, start, filesIn } = earlierServer(t);
    write(`${HOME}/VERSION`, 'lockholm data format 2\n');
    write(`${HOME}/${note}`, path('data'));
    for (const [name, text] of Object.entries(left)) write(name, text);
    await start();
    assert.deepEqual([filesIn(HOME), filesIn('data')], [['keys', 'mark'], []]);
  });

test('a move that failed erases nothing, even if a disk is then mounted in its place', async (t) => {
  const { path, start, filesIn } = earlierServer(t);
  fs.symlinkSync('log', path('data', `${LOG}-link`));
  await assert.rejects(start({ hsmFiles: 'other' }), /is a link/);
  fs.mkdirSync(path('other/hsm'), 0o700);
  await start({ hsmFiles: 'other' });
  assert.deepEqual(filesIn('data'), ['keys', 'mark']);
});

test('if the setting names the data folder, reports do not take an earlier home for the one in use', async (t) => {
  const { path, start } = earlierServer(t);
  await start();
  const data = path('data');
  assert.equal(findHsmHome({ data, hsmFiles: data, store: null }), await start({ hsmFiles: data }));
});

test('the files stay if the seal is beside them, or the default folder cannot be used', async (t) => {
  const { path, write, start, filesIn } = earlierServer(t);
  assert.equal(await start({ seal: 'data/seal' }), path('data'));
  write(`${HOME}/foreign`, '');
  assert.equal(await start(), path('data'));
  await assert.rejects(start({ hsmFiles: HOME }), /hsm-files .* cannot be used/);
  assert.deepEqual(filesIn('data'), ['keys', 'mark']);
});

test('the setting moves the files on, and only one server can use them', async (t) => {
  const { claim, start, filesIn } = earlierServer(t);
  await start();
  using _home = await claim({ hsmFiles: 'other' });
  assert.deepEqual([filesIn('other'), filesIn(HOME)], [['keys', 'mark'], []]);
  await assert.rejects(start({ hsmFiles: 'other' }), /another Lockholm server/);
});

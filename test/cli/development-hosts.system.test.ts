/** Commands refuse the hosts and seals of a development version before they change anything. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { lockholm } from '../support/command-line.ts';
import { contentsOf, copySample } from '../support/development-hosts.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

// Subjects: src/server/supervisor/development-host.ts src/cli/commands/machine
// Subjects: src/cli/commands/init

async function setUp(t: TestContext) {
  const folder = await temporaryFolder();
  t.after(() => folder.remove());
  const path = (name: string) => join(folder.path, name);
  /** Asserts that the command refuses the data at `named`, and leaves all files as they were. */
  async function assertRefuses(named: string, ...words: string[]): Promise<void> {
    const before = contentsOf(folder.path);
    const { code, stderr } = await lockholm(words, { env: { HOME: folder.path } });
    assert.notEqual(code, 0, words.join(' '));
    assert.ok(
      stderr.includes(`${named} was written by a development version`),
      `${words.join(' ')}: ${stderr}`,
    );
    assert.deepEqual(contentsOf(folder.path), before, words.join(' '));
  }
  return { path, assertRefuses };
}

const LISTEN = ['--listen', '127.0.0.1:0'];

for (const kind of ['key-host', 'hsm-host', 'volume-host'] as const)
  test(`the folder of a ${kind} is refused`, async (t) => {
    const { path, assertRefuses } = await setUp(t);
    const data = copySample(kind, path('data'));
    await assertRefuses(data, 'serve', '--as', kind, '--data', data, ...LISTEN);
    const init = ['init', '--as', kind, '--folder', path('site'), '--server', '127.0.0.1'];
    await assertRefuses(data, ...init, '--data', data, ...LISTEN);
  });

test('the commands for a stopped key host refuse its folder', async (t) => {
  const { path, assertRefuses } = await setUp(t);
  const data = copySample('key-host', path('data'));
  await assertRefuses(data, 'serve', '--check', '--as', 'key-host', '--data', data);
  await assertRefuses(data, 'machine', 'code', '--data', data);
  await assertRefuses(data, 'machine', 'revoke-access', '--data', data);
  await assertRefuses(data, 'machine', 'revoke-access', '--dry-run', '--data', data);
});

test('a seal is refused before a new data folder is created for it', async (t) => {
  const { path, assertRefuses } = await setUp(t);
  const plain = copySample('plain-seal', path('seal'));
  const withSlots = join(copySample('key-host', path('old')), 'seal');
  for (const [kind, seal] of [
    ['server', plain],
    ['hsm-host', plain],
    ['key-host', withSlots],
  ] as const)
    await assertRefuses(seal, 'serve', '--as', kind, '--data', path('data'), '--seal', seal, ...LISTEN);
  const init = ['init', '--as', 'key-host', '--folder', path('site'), '--server', '127.0.0.1', ...LISTEN];
  await assertRefuses(withSlots, ...init, '--existing-seal', withSlots);
});

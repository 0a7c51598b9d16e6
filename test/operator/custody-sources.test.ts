/** Tests what the custody report assumes about its own machine. */

import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { machineOf } from '../../src/custody-report/sources/machines/machine.ts';
import { describedSeal } from '../support/seal.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

let folder: Awaited<ReturnType<typeof temporaryFolder>>;
before(async () => {
  folder = await temporaryFolder();
});
after(() => folder.remove());

const machine = (seal: string, host = '127.0.0.1') =>
  machineOf({ data: folder.path, seal: describedSeal(seal), endpoint: () => 'http://127.0.0.1:4566' }, host);
const sealHere = () => join(folder.path, 'seal');

test("every access key in the data folder's credentials file counts, not only the first", async () => {
  assert.deepEqual((await machine(sealHere())).accessKeysInFolder, []);
  const profile = (name: string, id: string) =>
    `[${name}]\naws_access_key_id = ${id}\naws_secret_access_key = s\n\n`;
  await writeFile(
    join(folder.path, 'credentials'),
    profile('default', 'AKIAONE') + profile('other', 'AKIATWO'),
  );
  assert.deepEqual((await machine(sealHere())).accessKeysInFolder, ['AKIAONE', 'AKIATWO']);
});

test('a seal that cannot be found still opens unattended, but is outside the data folder', async () => {
  const { seal } = await machine('/nowhere/seal');
  assert.deepEqual([seal.inDataFolder, seal.needsQuorum], [false, undefined]);
  assert.equal((await machine(sealHere())).seal.inDataFolder, true);
});

test('only a loopback address keeps calls on the machine', async () => {
  const beyond = async (host: string) => (await machine(sealHere(), host)).listensBeyondHost;
  for (const host of ['127.0.0.1', '127.1.2.3', '::1', 'localhost'])
    assert.equal(await beyond(host), false, host);
  for (const host of ['0.0.0.0', '::', '192.0.2.1', '127.0.0.1.example.com', 'localhost.example.com', ''])
    assert.equal(await beyond(host), true, host);
});

/** The server's disk returns other bytes of the right size. */

import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { verifyRepository } from '../../src/backup/verify/repository.ts';
import { Gmac } from '../../src/base/crypto/gcm.ts';
import { RecentEntries } from '../../src/platform/audit/journal/recent.ts';
import { setUp } from './fixture.ts';

const PATH = 'notes/1';
const range = { at: 0, size: PATH.length };
const gmac = new Gmac().update(Buffer.from(PATH)).digest();

test('a checksum is the key and the tag of GMAC, however the bytes are divided', () => {
  // The tag is from `openssl mac -cipher AES-128-GCM ... GMAC`.
  const text = Buffer.from(
    '000102030405060708090a0b0c0d0e0f43f2e2e8cfa5eb2b7408d3745e1c5478',
    'hex',
  ).toString('base64');
  assert.equal(new Gmac(text).update(Buffer.from('sealed')).update(Buffer.from(' bytes')).digest(), text);
});

for (const [name, ref] of Object.entries({
  file: { gmac },
  range: { gmac, range },
  hash: { sha256: hash('sha256', PATH) },
}))
  test(`a first copy that does not match its row is not kept: ${name}`, async (t) => {
    const { change, open, folder, source, check } = await setUp(t);
    await change(ref);
    await writeFile(join(source.data, PATH), 'notes/X');
    await (await open()).save(true);
    assert.match(
      (await verifyRepository(folder)).losses.join(),
      /note a, which the server had lost or found damaged/,
    );
    await writeFile(join(source.data, PATH), PATH);
    await (await open()).save(true);
    await check();
  });

test('a damaged journal file does not cause the pruning of recovery points that have an intact copy', async (t) => {
  const { change, open, source, check } = await setUp(t);
  await (await open()).save(true);
  while (source.journal.lastSegment === 0) await change();
  await (await open()).save(false);
  const file = join(source.data, 'journal/000000000000.blocks');
  const bytes = await readFile(file);
  await writeFile(file, bytes.with(-1, ~bytes.readUInt8(bytes.length - 1)));
  t.mock.method(RecentEntries.prototype, 'from', () => undefined);
  await assert.rejects((await open()).save(true), /audit log is damaged.*000000000000/);
  await (await open()).save(false);
  await check();
  await writeFile(file, bytes);
  await (await open()).save(true);
  await check();
});

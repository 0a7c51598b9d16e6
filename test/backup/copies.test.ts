/** Copies of whole files: their checksum, their reused buffers, and the failures of their disk. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { bucketRepository } from '../../src/backup/repository/bucket.ts';
import { RepositoryCipher } from '../../src/backup/repository/cipher.ts';
import { readCopy, writeCopy } from '../../src/backup/repository/copies.ts';
import { folderRepository, initRepository } from '../../src/backup/repository/folder.ts';
import { copyName, newUpload, type Repository } from '../../src/backup/repository/repository.ts';
import { Gmac } from '../../src/base/crypto/gcm.ts';
import { temporaryFolder } from '../platform/audit/sample.ts';
import { failOnce, injectFileFaults } from '../support/file-faults.ts';
import { createVolatileFolder } from '../support/power-cut.ts';
import { hex, readVectors } from '../support/vectors.ts';
import { ignore, memoryRepository } from './in-memory.ts';
import { folderByHand } from './made-by-hand.ts';
import { useMemoryBucket } from './memory-bucket.ts';

const MIB = 2 ** 20;
const COPY = copyName('objects/aa/1');

function createSource(folder: string, size: number) {
  const [path, content] = [join(folder, `${size}`), randomBytes(size)];
  writeFileSync(path, content);
  return { path, content, gmac: new Gmac().update(content).digest() };
}

async function contentOf(repository: Repository, name: string): Promise<Buffer> {
  const chunks: Buffer[] = [];
  await readCopy(repository, name, (chunk) => chunks.push(chunk));
  return Buffer.concat(chunks);
}

test('a copy matches the vector, and is damaged if any byte, its length or its name changes', async () => {
  const { name, content, file } = readVectors<Record<'name' | 'content' | 'file', string>>('backup-copy');
  const { files, repository } = memoryRepository();
  await repository.copy(name, Buffer.from(content));
  const stored = hex(file);
  assert.deepEqual(files.get(name), stored);
  const flipped = [...stored].map((byte, at) => Buffer.from(stored.with(at, byte ^ 1)));
  const shifted = Buffer.concat([Buffer.alloc(16), stored]);
  for (const changed of [...flipped, shifted, Buffer.alloc(stored.length), Buffer.alloc(0)]) {
    files.set(name, changed);
    await assert.rejects(readCopy(repository, name), { code: 'damaged' });
  }
  files.set(COPY, stored);
  await assert.rejects(readCopy(repository, COPY), { code: 'damaged' });
});

test('the copy of a large object survives a power cut, wherever it ends', async (t) => {
  const sources = await temporaryFolder(t);
  const { folder, cutPower } = await createVolatileFolder(t);
  await initRepository(folder, 'id');
  for (const size of [5 * MIB + 1, 4 * MIB, 2 * MIB - 32, 0]) {
    const file = createSource(sources, size);
    for (const [index, source] of [file, file.content].entries()) {
      const name = copyName(`objects/aa/${size}-${index}`);
      assert.ok(await writeCopy(folderRepository(folder), name, source, ignore));
      assert.ok((await contentOf(folderRepository(cutPower()), name)).equals(file.content), name);
    }
  }
});

for (const [problem, name, isDirect, code] of [
  ['the disk is full at a direct write', 'write', true, 'ENOSPC'],
  ['a direct write fails', 'write', true, 'EIO'],
  ['the disk is full at the unaligned end', 'write', false, 'ENOSPC'],
  ['the sync fails', 'sync', false, 'EIO'],
] as const)
  test(`a copy is neither published nor reported as lost if ${problem}`, async (t) => {
    const { folder, repository } = await folderByHand(t);
    const opened = injectFileFaults(t, failOnce({ name, isDirect }, code));
    await assert.rejects(writeCopy(repository, COPY, createSource(folder, MIB + 5), ignore), { code });
    assert.deepEqual([await repository.size(COPY), await repository.list('partial')], [undefined, []]);
    assert.ok(opened.every(({ fd }) => fd === -1));
  });

test('a damaged source does not replace a copy, even if it ends with a whole chunk', async (t) => {
  const { folder, repository } = await folderByHand(t);
  await writeCopy(repository, COPY, Buffer.from('kept'), ignore);
  for (const size of [MIB, 4 * MIB]) {
    const source = { ...createSource(folder, size), gmac: new Gmac().digest() };
    assert.equal(await writeCopy(repository, COPY, source, ignore, true), false);
  }
  assert.equal(String(await contentOf(repository, COPY)), 'kept');
});

test('an upload to a bucket no longer reads a buffer that it has accepted', async (t) => {
  const cipher = new RepositoryCipher({ generation: 1, key: randomBytes(32).toString('base64') });
  const repository = bucketRepository(useMemoryBucket(t).client, cipher);
  const [upload, buffer] = [newUpload(COPY), Buffer.alloc(MIB, 'own')];
  await repository.append(upload, 0, buffer);
  buffer.fill('other');
  await turn();
  await repository.publish(upload);
  assert.ok((await repository.read(COPY, 0, MIB)).equals(Buffer.alloc(MIB, 'own')));
});

test('a copy to a bucket fails, instead of waiting, if the upload ends in the middle of a buffer', async (t) => {
  const cipher = new RepositoryCipher({ generation: 1, key: randomBytes(32).toString('base64') });
  const { client } = useMemoryBucket(t);
  t.mock.method(client, 'put', async (_key: string, chunks: AsyncIterable<Buffer>) => {
    for await (const chunk of chunks) if (chunk.length > 1024) throw new Error('the store failed');
  });
  const repository = bucketRepository(client, cipher);
  await assert.rejects(writeCopy(repository, COPY, Buffer.alloc(2 * MIB), ignore), /the store failed/);
  assert.deepEqual(await repository.list('partial'), []);
});

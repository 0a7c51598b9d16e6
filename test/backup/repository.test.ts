/** The files of a repository: what is refused, what is durable, and when a name may be used again. */

import assert from 'node:assert/strict';
import { hash, randomUUID } from 'node:crypto';
import { mkdir, readFile, stat, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { accessThrough, type RepositoryProcess } from '../../src/backup/repository/access.ts';
import { ArchiveWriter, openArchive, openOutline, readRecords } from '../../src/backup/repository/archive.ts';
import { COPY_CHUNK, checked, readCopy } from '../../src/backup/repository/copies.ts';
import { folderRepository, initRepository } from '../../src/backup/repository/folder.ts';
import { pathWithin } from '../../src/backup/repository/folder-reader.ts';
import { IDENTITY_FILE, readIdentity } from '../../src/backup/repository/identity.ts';
import { guardRemovals } from '../../src/backup/repository/removals.ts';
import { aliasName, copyName, newUpload, putFile } from '../../src/backup/repository/repository.ts';
import { syncFolder } from '../../src/base/files/durable-file.ts';
import { createVolatileFolder } from '../support/power-cut.ts';
import { authenticator, failWith, ignore, memoryRepository, VALID_MAC } from './in-memory.ts';

const MIB = 2 ** 20;
const NAME = 'points/1';
const COPY = copyName('notes/1');
const CONTENT = Buffer.from('content');
const damaged = { code: 'damaged', message: `${NAME} is damaged` };
const outage = new Error('the disk is gone');

const uint32 = (value: number) => Buffer.from(value.toString(16).padStart(8, '0'), 'hex');
const recordOf = (head: string, bodySize = 0) =>
  Buffer.concat([uint32(head.length), uint32(bodySize), Buffer.from(head)]);
const summaryOf = (records: Buffer) =>
  JSON.stringify({ records: { size: records.length, sha256: hash('sha256', records) } });

/** Anybody can compute the checksum of an archive. */
function archiveOf(records: Buffer, summary = summaryOf(records)): Buffer {
  const signed = Buffer.concat([Buffer.from(summary), VALID_MAC]);
  const checksum = hash('sha256', Buffer.concat([Buffer.from(NAME), signed]), 'buffer');
  return Buffer.concat([records, signed, checksum, uint32(summary.length)]);
}

async function readArchive(bytes: Buffer, { files, repository } = memoryRepository()) {
  files.set(NAME, bytes);
  return Array.fromAsync(readRecords(repository, await openArchive(repository, NAME)), ([head]) => head);
}

const RECORD = recordOf('["file","a"]');

test('a well-formed archive is read', async () => {
  assert.deepEqual(await readArchive(archiveOf(RECORD)), [['file', 'a']]);
});

for (const [problem, bytes] of Object.entries({
  'is shorter than its tail': Buffer.alloc(10),
  'has a changed MAC': Buffer.from(archiveOf(RECORD).with(-40, 0)),
  'has bytes that its summary does not cover': archiveOf(Buffer.concat([RECORD, RECORD]), summaryOf(RECORD)),
  'has other records than its summary says': archiveOf(recordOf('["file","b"]'), summaryOf(RECORD)),
  'has a record that is not JSON': archiveOf(recordOf('[')),
  'ends within a record': archiveOf(recordOf('["file","a"]', 1)),
}))
  test(`an archive is damaged if it ${problem}`, () => assert.rejects(readArchive(bytes), damaged));

test('a record of more than 64 MiB is neither written nor collected in memory', async (t) => {
  const stored = memoryRepository();
  const writer = new ArchiveWriter(stored.repository, NAME);
  await assert.rejects(writer.add(['file', 'a'], Buffer.alloc(64 * MIB)), /too large for a backup/);
  const read = t.mock.method(stored.repository, 'read');
  const records = Buffer.concat([recordOf('[]', 64 * MIB), Buffer.alloc(2 * COPY_CHUNK)]);
  await assert.rejects(readArchive(archiveOf(records), stored), damaged);
  assert.ok(read.mock.calls.every(({ arguments: [, at] }) => at !== COPY_CHUNK));
});

test('records are written in batches, and can span chunks', async (t) => {
  const { repository } = memoryRepository();
  const append = t.mock.method(repository, 'append');
  const sizes = [1, 2, COPY_CHUNK, 3];
  const writer = new ArchiveWriter(repository, NAME);
  for (const size of sizes) await writer.add(['file', 'a'], Buffer.alloc(size));
  const records = readRecords(repository, await writer.publish({}, authenticator));
  assert.deepEqual(await Array.fromAsync(records, ([, body]) => body.length), sizes);
  assert.equal(append.mock.callCount(), 2);
});

test('of two archives with one name, the second is refused', async () => {
  const { repository } = memoryRepository();
  const publish = () => new ArchiveWriter(repository, NAME).publish({}, authenticator);
  await publish();
  await assert.rejects(publish(), /written by another process/);
});

test('an outline without a hash is damaged', async () => {
  const { repository } = memoryRepository();
  assert.equal(await openOutline(repository, NAME), undefined);
  repository.outline = async () => ({ seal: 1, text: '{}' });
  await assert.rejects(openOutline(repository, NAME), damaged);
});

test('a missing, a damaged and an unknown repository are told apart', async () => {
  const { files, repository } = memoryRepository();
  for (const [code, text] of Object.entries({
    damaged: '{}',
    'unknown-version': '{"format":6,"id":"a"}',
  })) {
    files.set(IDENTITY_FILE, Buffer.from(text));
    await assert.rejects(readIdentity(repository), { code });
  }
  files.clear();
  await assert.rejects(readIdentity(repository), { code: 'unavailable' });
});

test('an existing copy does not need its source, and a temporary failure of the source is not a loss', async () => {
  const { repository } = memoryRepository();
  assert.equal(await repository.copy(COPY, null), false);
  assert.equal(await repository.copy(COPY, checked(ignore, { sha256: '' })), false);
  await assert.rejects(repository.copy(COPY, failWith(outage)), outage);
  await assert.rejects(readCopy(repository, COPY), /is missing/);
  await repository.copy(COPY, CONTENT);
  assert.equal(await repository.copy(COPY, null), true);
});

test('damage that the process of the repository reports does not count as an outage', async (t) => {
  const sizeAfter = (error: Error) =>
    accessThrough({ call: failWith(error) } as unknown as RepositoryProcess, t.signal).size(NAME);
  await assert.rejects(sizeAfter(Object.assign(new Error(), damaged)), { name: 'BackupError', ...damaged });
  await assert.rejects(sizeAfter(outage), outage);
});

test('a path from a repository cannot point outside its folder', () => {
  for (const path of ['../a', 'a/../../b', '/a', '.', ''])
    assert.throws(() => pathWithin('/folder', path), /invalid path/);
});

test('a new repository and a published file survive a power cut', async (t) => {
  const { folder, cutPower } = await createVolatileFolder(t);
  await initRepository(join(folder, 'repo'), 'id');
  assert.equal((await readIdentity(folderRepository(join(cutPower(), 'repo')))).id, 'id');
  await putFile(folderRepository(join(folder, 'repo')), COPY, 'content');
  assert.deepEqual(await readFile(join(cutPower(), 'repo', COPY)), CONTENT);
});

test('a long upload reaches the disk every 16 MiB, so that its end does not look like a hung disk', async (t) => {
  const { folder, cutPower } = await createVolatileFolder(t);
  await initRepository(folder, 'id');
  const upload = newUpload(COPY);
  for (const at of [0, 16 * MIB - 1]) await folderRepository(folder).append(upload, at, Buffer.alloc(1));
  await syncFolder(join(folder, 'partial'));
  assert.equal((await stat(join(cutPower(), upload.id))).size, 16 * MIB);
});

test('a repository is created only in a new or empty folder', async (t) => {
  const { folder } = await createVolatileFolder(t);
  await mkdir(join(folder, 'other'));
  await assert.rejects(initRepository(folder, 'id'), { code: 'target', message: /it is not empty/ });
  await assert.rejects(initRepository(join(folder, 'a/b'), 'id'), {
    code: 'target',
    message: /ENOENT.*mkdir/,
  });
});

test('a folder or a loop of links in place of a file is damage', async (t) => {
  const { folder } = await createVolatileFolder(t);
  await mkdir(join(folder, 'folder'));
  await symlink('loop', join(folder, 'loop'));
  for (const name of ['folder', 'loop'])
    await assert.rejects(folderRepository(folder).size(name), { message: `${name} is damaged` });
});

for (const [moment, checks, lists] of [
  ['before', 0, 0],
  ['while', 1, 1],
] as const)
  test(`a writer that is replaced ${moment} it lists a removal removes nothing`, async (t) => {
    const { repository } = memoryRepository();
    await repository.copy(COPY, CONTENT);
    const requireSoleWriter = t.mock.fn(ignore);
    requireSoleWriter.mock.mockImplementationOnce(failWith(new Error('replaced')), checks);
    await assert.rejects(repository.removeCopies([COPY], { requireSoleWriter }), /replaced/);
    await readCopy(repository, COPY);
    assert.equal((await repository.list('removing')).length, lists);
  });

test('a copy that is listed for removal is kept if it is needed again', async () => {
  const { repository } = memoryRepository();
  await repository.copy(COPY, CONTENT);
  await repository.removeCopies([COPY], { requireSoleWriter: ignore, isNeeded: () => true });
  await readCopy(repository, COPY);
});

test('a copy with a retired name reuses its existing alias, and fails if all aliases are retired too', async () => {
  const { unguarded } = memoryRepository();
  const ids = [randomUUID(), randomUUID()].sort();
  const aliases = ids.map((id) => aliasName(COPY, id));
  async function copyAfterRetiring(names: readonly string[]) {
    const list = Buffer.concat(names.map((name) => hash('sha256', name, 'buffer').subarray(0, 6)));
    for (const id of ids) {
      await unguarded.remove(`retired/${id}`);
      await unguarded.copy(`retired/${id}`, list);
    }
    return guardRemovals(unguarded).copy(COPY, null);
  }
  await unguarded.copy(aliases[1] ?? '', CONTENT);
  assert.equal(await copyAfterRetiring([COPY]), true);
  await assert.rejects(copyAfterRetiring([COPY, ...aliases]), /retired is damaged/);
});

test('lists of removals that could not be read are read again', async (t) => {
  const { unguarded, repository } = memoryRepository();
  t.mock.method(unguarded, 'list', failWith(outage), { times: 1 });
  await assert.rejects(repository.copy(COPY, CONTENT), outage);
  assert.equal(await repository.copy(COPY, CONTENT), true);
});

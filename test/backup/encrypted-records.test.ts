/** The encryption of rows and of the audit log: upgrades, rotations of the seal, damage and wrong keys. */

import assert from 'node:assert/strict';
import { createSecretKey, hash, randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { framesOfFile } from '../../src/backup/copies/log.ts';
import { ArchiveWriter, openArchive, readRecords } from '../../src/backup/repository/archive.ts';
import { RepositoryCipher } from '../../src/backup/repository/cipher.ts';
import { COPY_CHUNK } from '../../src/backup/repository/copies.ts';
import { encryptRowName } from '../../src/backup/repository/encrypted-records.ts';
import { encodeLogFile } from '../../src/backup/repository/log-files.ts';
import type { RecordHeader } from '../../src/backup/repository/recovery-point.ts';
import { copyName, listCopies, type Repository } from '../../src/backup/repository/repository.ts';
import { salvageRecords } from '../../src/backup/repository/salvage.ts';
import { hasUnencryptedPoints } from '../../src/backup/repository/unencrypted-points.ts';
import type { RestoreOptions } from '../../src/backup/restore/options.ts';
import { restoreBackup } from '../../src/backup/restore/restore.ts';
import { verifyRepository } from '../../src/backup/verify/repository.ts';
import { openSession } from '../../src/backup/write/session.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import { backupKeyOf } from '../../src/keys/seal/file/backup-key.ts';
import { encodeLogFrame, logFilePath } from '../../src/platform/audit/journal/backup-frames.ts';
import { readWithoutSeal } from './clear-text.ts';
import { openSeal, setUp, usualParts } from './fixture.ts';
import { authenticator, cipher, memoryRepository } from './in-memory.ts';

const NAME = 'points/000000000001';
const nextKey = { generation: 2, key: randomBytes(32).toString('base64') };
const rowHead = (id: string): RecordHeader => ['row', 'note', id, 1, ''];

async function writeArchive(repository: Repository, heads: readonly RecordHeader[], body = 'secret') {
  const writer = new ArchiveWriter(repository, NAME);
  for (const head of heads) await writer.add(head, Buffer.from(body));
  return writer.publish({}, authenticator);
}

test('the key id, a batch and the name of a row match the vectors', () => {
  const vectors = JSON.parse(
    readFileSync(new URL('../vectors/backup-records.json', import.meta.url), 'utf8'),
  );
  const key = backupKeyOf({ root: createSecretKey(vectors.rootKey, 'hex'), hostSecrets: new Map() });
  const own = new RepositoryCipher({ generation: 1, key });
  const [plaintext, salt] = [Buffer.from(vectors.plaintext, 'hex'), Buffer.from(vectors.salt, 'hex')];
  assert.equal(own.keyId, vectors.keyId);
  assert.equal(own.encryptBatch(vectors.name, plaintext, salt).toString('hex'), vectors.batch);
  assert.deepEqual(own.decryptBatch(vectors.name, Buffer.from(vectors.batch, 'hex')), plaintext);
  assert.equal(encryptRowName({ cipher: own }, vectors.row), vectors.storedRow);
});

test('encrypted and unencrypted records keep their order, and a damaged row is always encrypted', async () => {
  const { repository, files } = memoryRepository();
  const heads: readonly RecordHeader[] = [
    rowHead('a'),
    ['row', 'domain', 'state', 1, ''],
    ['row', 'volume-capture', 'b', 1, '', 'damaged'],
    ['block'],
    ['row', 'setting', 'theft', 1, ''],
    ['row', 'volume-capture', 'c', 1, ''],
    ['unnumbered'],
  ];
  const archive = await writeArchive(repository, heads);
  assert.deepEqual(await Array.fromAsync(readRecords(repository, archive), ([head]) => head), heads);
  assert.equal(String(files.get(NAME)).match(/secret/g)?.length, 3);
});

test('records are not read without their key, with another key, or from another file', async () => {
  const { repository } = memoryRepository();
  const archive = await writeArchive(repository, [rowHead('a')]);
  for (const other of [undefined, new RepositoryCipher(nextKey)])
    await assert.rejects(Array.fromAsync(readRecords({ ...repository, cipher: other }, archive)), {
      code: 'damaged',
    });
  assert.equal(
    cipher.decryptBatch('points/000000000002', cipher.encryptBatch(NAME, Buffer.of(1))),
    undefined,
  );
});

test('a wrong bit costs only the rows of its batch', async () => {
  const { repository, files } = memoryRepository();
  const ids = Array.from({ length: 100 }, (_, i) => String(i));
  await writeArchive(repository, ids.map(rowHead), 'x'.repeat(1000));
  const stored = files.get(NAME) ?? assert.fail();
  stored.writeUInt8(stored.readUInt8(100) ^ 1, 100);
  const found = await Array.fromAsync(salvageRecords(repository, NAME, 'row'), ([head]) => head[2]);
  assert.deepEqual(found, ids.slice(16));
});

test('the ranges of an earlier release’s interrupted attempt count as written', async () => {
  const { repository } = memoryRepository();
  for (const writtenTo of [{ ...repository, cipher: undefined }, repository]) {
    const writer = new ArchiveWriter(writtenTo, 'ranges/1');
    await writer.add(['range', 'pack', 0], Buffer.of(1));
    assert.equal(await writer.publishUnlessTaken(authenticator), true);
  }
  assert.equal((await openArchive(repository, 'ranges/1')).summary.records.keyId, undefined);
});

test('a log file is read back whether it ends before, at or after the end of a chunk', async () => {
  const { repository } = memoryRepository();
  const frameOverhead = encodeLogFrame({ first: 0, count: 1, beginsSegment: true, data: Buffer.of() }).length;
  const fullChunk = COPY_CHUNK - cipher.encryptBatch('', Buffer.of()).length - frameOverhead;
  for (const size of [fullChunk - 1, fullChunk, fullChunk + 1]) {
    const frame = { first: 0, count: 1, beginsSegment: true, data: randomBytes(size) };
    const bytes = encodeLogFrame(frame);
    const file = { first: 0, end: 1, sha256: hash('sha256', bytes), keyId: cipher.keyId };
    const frames = ReadableStream.from([bytes]).values();
    assert.ok(await repository.copy(copyName(logFilePath(file)), encodeLogFile(repository, file, frames)));
    assert.deepEqual(await Array.fromAsync(framesOfFile(repository, file)), [frame]);
  }
});

/** Returns a server whose repository has a snapshot and a later point without encryption, as 0.10.0 wrote. */
async function upgradedServer(t: TestContext) {
  const server = await setUp(t);
  const { change, open, source, clock, file } = server;
  const earlier = await open(Infinity, false, { cipher: undefined });
  for (const withSnapshot of [true, false]) {
    for (let i = 0; i < 10; i++) await change();
    await earlier.save(withSnapshot);
  }
  const upgradedAt = clock.time++;
  let restores = 0;
  const restoreWith = (options: Partial<RestoreOptions>) =>
    restoreBackup({
      backup: file(''),
      data: join(source.data, `restored-${++restores}`),
      tables: source.allTables,
      ...options,
    });
  return { ...server, upgradedAt, restoreWith };
}

test('the points of an earlier release restore until they expire, and then no row or event is readable', async (t) => {
  const { change, open, check, source, rows, clock, file, upgradedAt, restoreWith } = await upgradedServer(t);
  const parts = { ...usualParts, source: { ...source, rows }, path: '', days: () => 2 };
  const session = await openSession(parts, (await open()).pruner.repository, assert.ifError);
  const save = (withSnapshot: boolean) =>
    session.writer.write(withSnapshot).then(() => session.writer.copied());
  async function runForDay(): Promise<void> {
    await change();
    await save(false);
    await check();
    clock.time += DAY_MS;
    await session.maintain(save, false);
  }
  await runForDay();
  assert.deepEqual((await restoreWith({ at: upgradedAt })).losses, []);
  assert.notEqual((await readWithoutSeal(file(''))).events, '');
  assert.equal(await hasUnencryptedPoints(file('')), true);
  await runForDay();
  await runForDay();
  const readable = await readWithoutSeal(file(''));
  assert.deepEqual([readable.events, readable.rows], ['', []]);
  assert.equal(await hasUnencryptedPoints(file('')), false);
  await check();
});

test('a restore that cannot decrypt the later points knows that it may lack declarations', async (t) => {
  const { change, open, upgradedAt: at, restoreWith } = await upgradedServer(t);
  await change();
  await (await open()).save(false);
  assert.equal((await restoreWith({ at })).pendingRestore.mayLackFacts, true);
  assert.equal((await restoreWith({ at, openSeal })).pendingRestore.mayLackFacts, undefined);
});

test('an earlier release’s log files are encrypted even if the server can no longer read their entries', async (t) => {
  const { open, check, source } = await upgradedServer(t);
  const readBlocks = source.journal.readBlocks.bind(source.journal);
  t.mock.method(source.journal, 'readBlocks', (from: number) =>
    from < 10 ? assert.fail('the block is damaged') : readBlocks(from),
  );
  await (await open()).save(true);
  await check();
});

test('a restore without the key, or with another, is refused', async (t) => {
  const { change, open, restoreWith } = await upgradedServer(t);
  await change();
  await (await open()).save(true);
  for (const key of [undefined, nextKey])
    await assert.rejects(restoreWith({ openSeal: async () => key }), { code: 'seal' });
});

test('a rotation of the seal writes the log again but no content, and no seal is needed to verify', async (t) => {
  const { change, open, source, folder, file } = await setUp(t);
  await change();
  await (await open()).save(true);
  const before = await Array.fromAsync(listCopies(folder));
  Object.assign(source.domain.inForce, { sealGeneration: 2 });
  Object.assign(source, { rows: { get: async () => undefined } });
  const next = new RepositoryCipher(nextKey);
  await (await open(Infinity, false, { cipher: next })).save(false);
  const added = (await Array.fromAsync(listCopies(folder))).filter((name) => !before.includes(name));
  assert.match(added.join(), new RegExp(`^files/../journal\\+[\\w-]+-${next.keyId}$`));
  const { damage, losses } = await verifyRepository({ ...folder, cipher: undefined });
  const data = join(source.data, 'restored');
  const options = { backup: file(''), data, tables: source.allTables, openSeal: async () => nextKey };
  assert.deepEqual([damage, losses, (await restoreBackup(options)).losses], [[], [], []]);
});

test('the longest name of a log file in a bucket fits into a file name, as an off-site copy needs', () => {
  const path = logFilePath({ first: 0, end: 1, sha256: hash('sha256', ''), keyId: cipher.keyId });
  const alias = `${copyName(path)}~${crypto.randomUUID()}`;
  assert.ok(cipher.encryptName(alias).toString('base64url').length <= 255);
});

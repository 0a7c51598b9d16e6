/** Repositories that lost files, or that an attacker can write to. */

import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import syncFs, { existsSync } from 'node:fs';
import fs, { mkdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { ArchiveWriter, openArchive } from '../../src/backup/repository/archive.ts';
import { writeCopy } from '../../src/backup/repository/copies.ts';
import type { RecordHeader } from '../../src/backup/repository/recovery-point.ts';
import { copyName, pointName } from '../../src/backup/repository/repository.ts';
import { verifyRepository } from '../../src/backup/verify/repository.ts';
import { listSnapshots } from '../../src/backup/write/prune.ts';
import { openSession } from '../../src/backup/write/session.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import { type BackupRecord, hsmBackupTable } from '../../src/cloudhsm/model/backup.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import { event } from '../platform/audit/sample.ts';
import { withFaults } from '../support/faults.ts';
import { failingWith, replaceBuiltin } from '../support/replace-builtin.ts';
import { FIRST_BYTES, setUp } from './fixture.ts';
import { BACKUP_KEY } from './in-memory.ts';

/** Recovery point N has the time N and the file `notes/N`. */
async function withPoints(t: TestContext, count: number) {
  const fixture = await setUp(t);
  const { change, open, clock, folder, source, store } = fixture;
  const save = async (withSnapshot = false) => (await open()).save(withSnapshot);
  for (clock.time = 1; clock.time <= count; clock.time++) await change().then(() => save());
  return {
    ...fixture,
    save,
    async closeSegment() {
      while (source.journal.lastSegment === 0) await change();
    },
    /** Replaces a copy with other bytes and a matching checksum. */
    async forgeCopy(name: string) {
      await writeFile(join(source.data, 'forged'), 'forged');
      await folder.remove(name);
      await writeCopy(folder, name, { path: join(source.data, 'forged') }, () => undefined);
    },
    async forgeArchive(name: string, head: RecordHeader, changes = {}) {
      const { summary } = await openArchive<object>(folder, name);
      const archive = new ArchiveWriter(folder, name);
      await archive.add(head, Buffer.from('forged'));
      await folder.remove(name);
      await archive.publish({ ...summary, ...changes }, source.authenticator);
    },
    async maintain(now = false) {
      const parts = {
        source: { ...source, rows: await openRows(store, source.authenticator) },
        path: '',
        key: BACKUP_KEY,
        days: () => 7,
        continues: () => undefined,
        guard: { check: async () => undefined },
      };
      const session = await openSession(parts, (await open()).pruner.repository, assert.ifError);
      await session.maintain(async () => void (await session.writer.write(true)), now);
    },
  };
}

test('the loss of the newest recovery point fails verify, and makes the restore a rollback', async (t) => {
  const { folder, restore } = await withPoints(t, 2);
  await folder.remove(pointName(2));
  const { pendingRestore, losses } = await restore();
  assert.deepEqual([pendingRestore.newestPoint, losses], [null, [`${pointName(2)} is missing`]]);
  assert.deepEqual((await verifyRepository(folder)).damage, losses);
});

test('a rollback to the time of a missing recovery point reports it', async (t) => {
  const { folder, restore } = await withPoints(t, 4);
  await folder.remove(pointName(3));
  assert.deepEqual((await restore(1)).losses, []);
  assert.match((await restore(3)).losses.join(), /03 is missing/);
});

test('a running server takes a snapshot if a recovery point is missing', async (t) => {
  const { folder, restore, maintain } = await withPoints(t, 3);
  await folder.remove(pointName(2));
  await maintain();
  assert.deepEqual((await restore()).losses, []);
});

test('a restore loses only the content of an unreadable copy, and names the last complete recovery point', async (t) => {
  const { file, restore } = await withPoints(t, 4);
  for (const path of ['notes/3', 'notes/4']) await rm(file(copyName(path)));
  await mkdir(file(copyName('notes/4')));
  const { losses, lastComplete } = await restore();
  assert.deepEqual([losses, lastComplete], [['the content of note a is missing'], 2]);
  assert.deepEqual((await restore(lastComplete)).losses, []);
});

test('an I/O error stops a restore and a check, and is not damage', async (t) => {
  const { file, folder, restore } = await withPoints(t, 2);
  const { open } = fs;
  const { openSync } = syncFs;
  for (const name of [pointName(2), copyName('notes/2')]) {
    using _failing = replaceBuiltin(fs, 'open', async (...args: Parameters<typeof open>) =>
      args[0] === file(name) ? failingWith('EIO')() : open(...args),
    );
    using _failingNow = replaceBuiltin(syncFs, 'openSync', (...args: Parameters<typeof openSync>) => {
      if (args[0] === file(name)) throw Object.assign(new Error('I/O error'), { code: 'EIO' });
      return openSync(...args);
    });
    const expected = { code: 'unavailable', message: /its disk reports an I\/O error/ };
    await assert.rejects(restore(), expected);
    await assert.rejects(verifyRepository(folder), expected);
  }
  assert.deepEqual((await restore()).losses, []);
});

test('pending content is reported as lost once its server has stopped writing', async (t) => {
  const { folder, forgeArchive } = await withPoints(t, 2);
  await folder.remove((await folder.list('content')).at(-1) ?? '');
  for (const [time, losses] of [
    [Date.now(), 0],
    [2, 1],
  ]) {
    await forgeArchive(pointName(2), ['file', ''], { pending: [pointName(2)], time });
    assert.equal((await verifyRepository(folder)).losses.length, losses);
  }
});

test('nothing is pruned if the snapshot to keep has lost a file or has a damaged journal', async (t) => {
  const { closeSegment, save, open, file, folder, source } = await withPoints(t, 1);
  await closeSegment();
  await save(true);
  const kept = (await listSnapshots(folder, source)).at(-1) ?? assert.fail();
  const prune = () => open().then(({ pruner, writer }) => pruner.prune(kept, writer));
  await folder.remove(copyName(`notes/${source.journal.size}`));
  await assert.rejects(prune(), /notes.* is missing/);
  const logFile = copyName(kept.segments[0] ?? '');
  await writeFile(file(logFile), 'x', { flag: 'a' });
  await assert.rejects(prune(), /journal.* is damaged/);
  assert.equal((await folder.list('points')).length, 2);
  await folder.remove(logFile);
  await save(true);
  await prune();
});

test('a snapshot that was taken while the clock was behind does not cause earlier ones to be pruned', async (t) => {
  const { change, clock, maintain, folder } = await withPoints(t, 0);
  await change();
  for (const day of [100, 1, 101]) {
    clock.time = day * DAY_MS;
    await maintain();
  }
  assert.equal((await verifyRepository(folder)).from, 100 * DAY_MS);
});

test('a log file that was forged with a matching checksum is not restored', async (t) => {
  const { forgeCopy, folder, source, restore } = await withPoints(t, 1);
  await forgeCopy(copyName((await listSnapshots(folder, source))[0]?.segments[0] ?? ''));
  assert.match(
    (await restore()).losses.join(),
    /journal.* damaged, so the audit log lacks its entries 0 to 0/,
  );
});

test('a server that has been replaced does not damage the backup of its successor', async (t) => {
  const { closeSegment, open, save, check } = await withPoints(t, 1);
  const replaced = await open();
  await closeSegment();
  await save(true);
  await assert.rejects(replaced.save(false), /another process/);
  await check();
});

test('a server stops at its first recovery point after a promotion, instead of assuming an outage', async (t) => {
  const { change, open, save, forgeArchive } = await withPoints(t, 1);
  const replaced = await open();
  await change();
  await save();
  await forgeArchive(pointName(2), ['file', ''], { timeline: 'restore' });
  await assert.rejects(replaced.save(false), { code: 'behind' });
});

test('an on-demand backup is not used as a repository', async (t) => {
  const { change, open, maintain } = await withPoints(t, 0);
  await change();
  await (await open(Infinity, true)).save(true);
  await assert.rejects(maintain(true), /on-demand backup/);
});

for (const name of ['partial', 'files/00'])
  test(`a symbolic link at ${name} does not make the server delete its own files`, async (t) => {
    const { file, maintain, source } = await withPoints(t, 1);
    await rm(file(name), { recursive: true, force: true });
    await symlink(join(source.data, 'notes'), file(name));
    await maintain(true);
    assert.ok(existsSync(join(source.data, 'notes/1')));
  });

test('a symbolic link in place of an upload is not written through', async (t) => {
  const { file, folder, source } = await withPoints(t, 1);
  await symlink(join(source.data, 'notes/1'), file('partial/upload'));
  await assert.rejects(folder.append({ id: 'partial/upload', name: '' }, 1, Buffer.from('x')), /ELOOP/);
});

test('a range of the wrong size counts as missing', async (t) => {
  const { change, save, folder, forgeArchive, restore } = await withPoints(t, 0);
  await change(FIRST_BYTES);
  await save();
  await forgeArchive((await folder.list('ranges'))[0] ?? '', ['range', 'notes/1', 0]);
  assert.equal((await restore()).losses.length, 1);
});

test('the backup of an HSM cannot be swapped for another, such as an older one with a deleted user', async (t) => {
  const { change, save, folder, forgeCopy, restore, source } = await withPoints(t, 0);
  const content = { sha256: hash('sha256', 'notes/1', 'hex') };
  const image = { clusterId: 'cluster-a', backupId: 'backup-a', content } as never;
  source.clusters.take = async (_known, options) => ({
    images: [await options.save(image, { path: join(source.data, 'notes/1') })],
    stale: [],
  });
  const { files } = hsmBackupTable;
  assert.ok(files !== 'none');
  await change({ ...files.of({ content } as BackupRecord)[0], path: 'notes/1' });
  await save();
  assert.deepEqual((await restore()).losses, []);
  for (const name of [...(await folder.list('clusters')), copyName('notes/1')]) await forgeCopy(name);
  assert.match((await restore()).losses.join(), /cluster-a.*note a is missing/);
});

test('the undone calls include one whose event had no index yet', async (t) => {
  const { store, source, save, restore } = await withPoints(t, 1);
  await store.commit({ event: event({ name: 'DisableKey', readOnly: false }) });
  t.mock.method(source.journal, 'catchUp', async () => undefined);
  await save();
  const undone = (at: number) =>
    restore(at).then(() => readFile(join(source.data, 'restored/later-calls.jsonl'), 'utf8'));
  assert.match(await undone(1), /DisableKey/);
  assert.equal(await undone(2), '{"end":"1970-01-01T00:00:00.002Z"}\n');
});

test('a time before the first recovery point is refused, and the error names the earliest possible time', async (t) => {
  const { restore } = await withPoints(t, 2);
  await assert.rejects(restore(0), /begins at 1970-01-01T00:00:00.001Z/);
});

test('a summary of more than 64 MiB is refused without being read', async (t) => {
  const { folder } = await withPoints(t, 1);
  const claimed = 64 * 2 ** 20 + 1;
  const hostile = withFaults(folder, {
    size: async () => 2 * claimed,
    async read(_name, _at, length) {
      assert.ok(length < claimed, 'the summary is read');
      const tail = Buffer.alloc(length);
      tail.writeUInt32BE(claimed, length - 4);
      return tail;
    },
  });
  await assert.rejects(openArchive(hostile, 'points/000000000001'), { code: 'damaged' });
});

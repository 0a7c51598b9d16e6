/** One wrong bit, in a row or in any file of a repository, in a folder and in a bucket. */

import assert from 'node:assert/strict';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { isLostEntry } from '../../src/audit-verifier/log/entry.ts';
import { openBackupCopies } from '../../src/backup/copies/open.ts';
import { checkFiles } from '../../src/backup/copies/walk.ts';
import { ArchiveWriter } from '../../src/backup/repository/archive.ts';
import { IDENTITY_FILE, readIdentity } from '../../src/backup/repository/identity.ts';
import { copyName, listCopies, pointName } from '../../src/backup/repository/repository.ts';
import { verifyRestored } from '../../src/backup/restore/pending-restore.ts';
import { requireOwnRepository } from '../../src/backup/write/rollback-check.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import { readRestoredLog } from '../../src/platform/audit/journal/restored-log.ts';
import type { Row } from '../../src/platform/database/contract.ts';
import { RULES_ROW, rulesTable } from '../../src/platform/service/custodians/rules.ts';
import { repositoryChecks } from '../../src/scrub/repository.ts';
import { event } from '../platform/audit/sample.ts';
import { authenticator, flipped, openServer, putObjects } from './damaged-server.ts';
import { ignore } from './in-memory.ts';

/** Opens the repository as the scrub does, for checks that must find no damage. */
const checksOf = (server: Awaited<ReturnType<typeof openServer>>) =>
  openBackupCopies({
    open: () => ({ repository: server.files, [Symbol.dispose]: ignore }),
    authenticator,
    backup: {
      repair: () => assert.fail(),
      get state() {
        return assert.fail();
      },
    },
    requireOwn: async () => undefined,
    scratch: server.source.data,
    onFinding: () => assert.fail(),
  });

for (const place of ['folder', 'bucket']) {
  test(`in a ${place}, a wrong bit in the identity, an old log file or an archive of small objects costs little`, async (t) => {
    const server = await openServer(t, place);
    const { files, flip, restore, copies } = server;
    const { small } = await putObjects(server);
    await server.save();
    await flip(IDENTITY_FILE, 9);
    await flip((await files.list('ranges'))[0] ?? '', 10_000);
    const names = await Array.fromAsync(listCopies(files));
    await flip(names.find((name) => name.includes('journal+')) ?? '', 70);
    const { losses, pendingRestore } = await restore();
    const lost = place === 'bucket' ? 20 : 1; // In a bucket, all are in the chunk that fails its tag.
    assert.equal(losses.filter((loss) => loss.startsWith('the content of note')).length, lost);
    assert.match(losses.join(), /repository.json is damaged.*audit log lacks.*ranges\S+ is damaged/);
    assert.notEqual(pendingRestore.newestPoint, null);
    const log = await Array.fromAsync(readRestoredLog(join(server.restored, 'journal')));
    assert.deepEqual(
      log.map(({ index }) => index),
      [...Array(21).keys()],
    );
    assert.ok(log.some(isLostEntry));
    assert.equal((await copies.readRanges(small)).filter(Boolean).length, 20 - lost);
    assert.deepEqual(
      (await server.scrub()).map(({ outcome }) => outcome),
      ['repaired', 'superseded', 'repaired'],
    );
    assert.deepEqual((await restore()).losses, []);
  });

  test(`in a ${place}, the server begins a new chain after any damage to its own, and no restore skips a point`, async (t) => {
    const server = await openServer(t, place);
    const { put, save, flip, restore, restoredRow } = server;
    await save();
    for (const [round, damage] of [
      (last: number) => flip(pointName(last - 1), 70),
      (last: number) => server.files.remove(pointName(last - 1)),
      (last: number) => flip(pointName(last), place === 'bucket' ? 70 : -50),
    ].entries()) {
      for (const id of ['revocation', 'later']) await put('key', `${id}${round}`, {}).then(() => save());
      await damage(Number((await server.files.list('points')).at(-1)?.slice('points/'.length)));
      assert.equal((await restore()).pendingRestore.newestPoint, null);
      assert.equal(await restoredRow('key', `later${round}`), undefined);
      await server.restart();
      await save().then(() => server.maintain());
      assert.deepEqual((await restore()).losses, []);
      assert.deepEqual(await restoredRow('key', `later${round}`), {});
      assert.equal(server.findings.length, round + 1);
    }
  });

  test(`in a ${place}, a damaged copy is replaced only by a good one`, async (t) => {
    const server = await openServer(t, place);
    const { whole, large } = await putObjects(server);
    await server.save();
    const name = copyName(whole.path);
    await server.flip(name, 70);
    await writeFile(join(server.source.data, whole.path), flipped(large, 0));
    assert.deepEqual(await server.scrub(), [{ name, outcome: 'lost' }]);
    assert.equal(await server.copies.readFile(whole, ignore), false);
    await writeFile(join(server.source.data, whole.path), large);
    assert.deepEqual(await server.scrub(), [{ name, outcome: 'repaired' }]);
    await server.files.remove(name);
    assert.deepEqual(await server.scrub(), [{ name, outcome: 'repaired' }]);
    assert.equal(await server.copies.readFile(whole, ignore), true);
    assert.equal(server.pruningStopped(), undefined);
  });
}

test('the scrub refuses a repository other than the one that the writer has opened', async (t) => {
  const server = await openServer(t, 'folder');
  await server.save();
  const { files, source } = server;
  for (const id of [(await readIdentity(files)).id, undefined]) await requireOwnRepository(files, source, id);
  await assert.rejects(requireOwnRepository(files, source, 'another'), { code: 'target' });
});

test('a file that is pruned while the scrub pauses in it is no damage, and does not end the check', async (t) => {
  const server = await openServer(t, 'folder');
  await server.save();
  for (const id of ['a', 'b']) await server.put('key', id, {}).then(() => server.save());
  const copies = checksOf(server);
  let pause = async (): Promise<void> => {};
  const checked: string[] = [];
  for await (const { name, isIntact } of copies.checkFiles('', () => pause())) {
    assert.ok(isIntact, name);
    checked.push(name);
    if (name !== pointName(1)) continue;
    pause = async () => {
      pause = async () => {};
      await server.maintain(true);
    };
  }
  assert.equal(await server.files.size(pointName(2)), undefined);
  assert.ok(!checked.includes(pointName(2)) && checked.some((name) => name.startsWith('snapshots/')));
});

test('a snapshot that lacks a row is a lasting problem only if the next one lacks it too', async (t) => {
  const server = await openServer(t, 'folder');
  await server.put('material', 'a', {});
  await server.save();
  server.damageRow('a', (row) => ({ ...row, content: flipped(row.content, 1) }));
  const verdicts = [];
  for (const ms of [DAY_MS, DAY_MS / 24]) {
    server.clock.time += ms;
    await server.maintain();
    verdicts.push(server.awaitsRetry());
  }
  assert.deepEqual(verdicts, [true, false]);
});

test('a damaged row stops no backup, and its last good copy outlasts the retention', async (t) => {
  const server = await openServer(t, 'folder');
  const { clock, restoredRow } = server;
  await putObjects(server);
  const good = await server.put('material', 'a', { token: 'good' });
  await server.save();
  let hit = (row: Row): Row => ({ ...row, content: flipped(row.content, 11) });
  for (const id of ['a', '1']) server.damageRow(id, (row) => hit(row));
  for (let day = 0; day < 10; day++) {
    clock.time += DAY_MS;
    await server.maintain();
  }
  assert.match(server.pruningStopped() ?? '', /material a/);
  assert.ok(server.findings.some((each) => each.kind === 'row' && each.id === 'a'));
  await assert.rejects(server.maintain(true), /nothing is pruned/);
  assert.deepEqual(await server.copies.findRows([good]), [{ ...good, mac: Buffer.from(good.mac) }]);
  assert.deepEqual((await server.restore()).losses, []);
  assert.deepEqual(await restoredRow('material', 'a'), { token: 'good' });

  // Without a witness, the old copy could be an earlier state. The row stays damaged, and is not absent.
  hit = (row) => ({ ...row, content: Buffer.from('{"token":"bad"}'), mac: flipped(row.mac, 5) });
  await server.save(true);
  assert.match((await server.restore()).losses.join(), /row material a is damaged/);
  assert.deepEqual(await restoredRow('material', 'a'), { token: 'bad' });
});

test('recovery points stand in for a damaged log file, in a restore and for the server', async (t) => {
  const server = await openServer(t, 'folder');
  await server.save();
  for (const id of ['a', 'b']) await server.put('key', id, {}).then(() => server.save());
  await server.save(true);
  const [logFile = ''] = await Array.fromAsync(listCopies(server.files));
  const entries = async () =>
    (await Array.fromAsync(server.copies.readBlocks(0, 2))).reduce((sum, { count }) => sum + count, 0);
  assert.equal(await entries(), 2);
  await server.flip(logFile, 30);
  assert.equal(await entries(), 2);
  assert.match((await server.restore()).losses.join(), /earlier recovery points had its entries$/);
  await server.maintain(true);
  assert.deepEqual((await server.restore()).losses, []);
});

test('a damaged log file is not lost if a restore has packed its entries into other blocks', async (t) => {
  const server = await openServer(t, 'folder');
  const { source } = server;
  await Promise.all([source.journal.append(event()), source.journal.append(event())]);
  await server.save();
  const [name = ''] = await Array.fromAsync(listCopies(server.files));
  const { readSnapshot } = source;
  t.mock.method(source, 'readSnapshot', async () => {
    const instant = await readSnapshot();
    async function* frames(from: number, end: number) {
      for (let index = from; index < end; index++) yield* instant.frames(index, index + 1);
    }
    return { ...instant, frames };
  });
  await server.flip(name, 30);
  assert.deepEqual(await server.scrub(), [{ name, outcome: 'superseded' }]);
  assert.deepEqual((await server.restore()).losses, []);
});

test('a walk continues after its cursor, and a repository that is away is not damaged', async (t) => {
  const server = await openServer(t, 'folder');
  await putObjects(server);
  await server.save();
  const all = await Array.fromAsync(checkFiles(server.files, ''));
  for (const [i, { cursor }] of all.entries())
    assert.deepEqual(await Array.fromAsync(checkFiles(server.files, cursor)), all.slice(i + 1));
  await rm(join(server.source.data, 'repo'), { recursive: true });
  await assert.rejects(server.scrub(), { code: 'unavailable' });
});

test('the scrub can stop a check of the repository after any step', async (t) => {
  const server = await openServer(t, 'folder');
  await putObjects(server);
  await server.save();
  for (const check of repositoryChecks({
    copies: checksOf(server),
    isBucket: false,
    everyMs: () => DAY_MS,
  })) {
    const { length } = await Array.fromAsync(check.walk(undefined));
    for (let steps = 1; steps < length; steps++) {
      const walk = check.walk(undefined);
      for (let i = 0; i < steps; i++) await walk.next();
      assert.ok((await walk.return(undefined)).done);
    }
  }
});

test('a row whose version has flipped to 0 is restored with its content', async (t) => {
  const server = await openServer(t, 'folder');
  const { whole, large } = await putObjects(server);
  await server.save();
  server.damageRow('0', (row) => ({ ...row, version: 0 }));
  await server.save(true);
  assert.deepEqual((await server.restore()).losses, []);
  assert.deepEqual(await readFile(join(server.restored, whole.path)), large);
});

test('a copy of a damaged row counts only if its archive is intact, and the first start authenticates that', async (t) => {
  const server = await openServer(t, 'folder');
  const { files, restore } = server;
  const { mac } = await server.put('material', 'a', { token: 'good' });
  await server.save();
  server.damageRow('a', (row) => ({ ...row, content: flipped(row.content, 11) }));
  await server.save(true);
  await verifyRestored((await restore()).pendingRestore, authenticator);

  const [old = ''] = await files.list('snapshots');
  await server.flip(old, (await files.read(old, 0, 10_000)).indexOf('good'));
  assert.match((await restore()).losses.join(), /row material a is damaged/);

  // The restore writes the files that a row names, so a forged row could replace the journal.
  await files.remove(old);
  const forged = new ArchiveWriter(files, old);
  await forged.add(['row', 'material', 'a', 1, Buffer.from(mac).toString('base64')], Buffer.from('{}'));
  await forged.publish({}, { authenticate: async () => [Buffer.alloc(33)] });
  await assert.rejects(verifyRestored((await restore()).pendingRestore, authenticator), /was changed/);
});

test('a restore does not act on a damaged row that cannot be parsed', async (t) => {
  const server = await openServer(t, 'folder');
  await server.put(rulesTable.name, RULES_ROW, {});
  server.damageRow(RULES_ROW, (row) => ({ ...row, content: flipped(row.content, 0) }));
  await server.save();
  assert.match((await server.restore()).losses.join(), /is damaged, and has no good copy/);
});

test('a restore fails if the disk of the repository drops out, and takes nothing for lost', async (t) => {
  const server = await openServer(t, 'folder');
  await putObjects(server);
  await server.save();
  const { list } = server.files;
  t.mock.method(server.files, 'list', async (folder: string) => {
    if (folder === 'ranges') await rm(join(server.source.data, 'repo'), { recursive: true, force: true });
    return list(folder);
  });
  await assert.rejects(server.restore(), { code: 'unavailable' });
});

test('a large snapshot is read back an hour after the start, and not during it', async (t) => {
  const server = await openServer(t, 'folder');
  await server.put('key', 'large', { text: 'x'.repeat(5_000_000) });
  await server.save();
  await server.maintain();
  await server.flip((await server.files.list('snapshots'))[0] ?? '', 1000);
  await server.restart();
  await server.maintain();
  assert.equal(server.findings.length, 0);
  server.clock.time += 3_600_000;
  await server.maintain();
  assert.equal(server.findings.length, 1);
});

/** Captures of volumes on a host that fails, and their restore from a repository that lacks some. */

import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { readdir } from 'node:fs/promises';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { verifyChanges } from '../../src/backup/verify/volume-changes.ts';
import { walkBlocks } from '../../src/backup/volumes/block-walk.ts';
import { captureTable, isDifferential, Manifest, manifestCopy } from '../../src/backup/volumes/capture.ts';
import { restoreVolumes } from '../../src/backup/volumes/restore.ts';
import { openSession } from '../../src/backup/write/session.ts';
import { databasePath } from '../../src/base/files/data-files.ts';
import { listDisks } from '../../src/ebs/index.ts';
import { volumeTable } from '../../src/ebs/model/rows.ts';
import { openSqliteStore } from '../../src/platform/database/sqlite/store.ts';
import { temporaryFolder } from '../platform/audit/sample.ts';
import { deleteRow, overwriteRow } from '../support/rows.ts';
import { failWith, ignore, rowOf } from './in-memory.ts';
import { A, B, down, gone, rowIdOf, setUp, volumeOf } from './memory-volumes.ts';

test('a manifest or block that the host has lost counts as missing, but not during an outage', async () => {
  const { captures, answers } = await setUp();
  const [capture = assert.fail()] = await captures.list();
  const read = () => Promise.all([captures.readManifest(capture), captures.readBlock(capture, [0, ''])]);
  Object.assign(answers, { readManifest: failWith(gone), readStored: failWith(gone) });
  assert.deepEqual(await read(), [undefined, undefined]);
  answers.readManifest = failWith(down);
  await assert.rejects(read(), down);
});

test('a differential capture hashes only the changed blocks and their former versions', async () => {
  const { captures, images, count, drain } = await setUp();
  images.set(A, 'aXc');
  assert.equal(await count('hashStored', drain), 2);
  assert.equal(await count('hashStored', () => captures.take(true)), 3, 'a full one verifies all');
});

for (const [when, busy] of [
  ['before its turn', A],
  ['while it is taken', B],
] as const)
  test(`a full capture keeps the good hashes if a differential capture is replaced ${when}`, async () => {
    const { captures, images, manifests, answers, volumes, drain } = await setUp([A, B]);
    const { clone, readManifest } = answers;
    answers.remove = async ({ id }) => images.delete(id) && manifests.delete(id);
    answers.readManifest = (request) =>
      manifests.has(request.id) ? readManifest(request) : Promise.reject(gone);
    images.set(B, 'Xyz');
    await drain();
    answers.clone = async (request) => {
      if (request.source !== busy) return clone(request);
      answers.clone = clone;
      images.set(B, 'XYz');
      await volumes.round(ignore);
      await setImmediate();
      // All images that share the last block have its damage.
      for (const [id, blocks] of images) images.set(id, blocks.replace('z', '?'));
      return clone(request);
    };
    assert.deepEqual((await captures.take(true)).failed, []);
    const full = (await captures.list()).findLast((each) => each.disk === B && !isDifferential(each));
    assert.equal((await captures.readManifest(full ?? assert.fail()))?.get(2), hash('sha256', 'z'));

    await captures.drop([]);
    await setImmediate();
    assert.equal(manifests.size, (await captures.list()).length, 'the replaced capture is removed later');
  });

test('a stop does not wait until a full capture has read the unchanged blocks', async () => {
  const { captures, images, answers, count, drain } = await setUp([A], 'a'.repeat(100));
  const { hashStored } = answers;
  const reading = Promise.withResolvers<void>();
  answers.hashStored = (request) => {
    reading.resolve();
    return setImmediate().then(() => hashStored(request));
  };
  images.set(A, `${'a'.repeat(99)}X`);
  const taking = captures.take(true);
  await reading.promise;
  assert.equal(await count('hashStored', drain), 2, 'it still verifies and hashes the changed block');
  assert.deepEqual((await taking).captured, [A]);
  assert.equal(await count('hashStored', () => captures.take(true)), 100);
});

test('the search for copied damage does not fail if a capture is replaced meanwhile', async () => {
  const { captures, images, answers } = await setUp();
  const { listChanges } = answers;
  images.set(A, 'Xbc');
  for (const intact of [0, 1, 2, 3]) {
    let calls = 0;
    answers.listChanges = (request) => (calls++ < intact ? listChanges(request) : Promise.reject(gone));
    assert.deepEqual(await captures.listDamaged(), []);
  }
});

test('the scrub lets other work run while it skips the blocks of a large capture', async () => {
  const { captures, host } = await setUp();
  const [{ cursor = '' } = {}] = await Array.fromAsync(captures.walkBlocks(undefined));
  // Each entry has the index 0x01010101, which is before the cursor.
  captures.blocks.findManifest = async () => new Manifest(Buffer.alloc(36 * 500_000, 1));
  const walk = walkBlocks(captures, host as never, cursor.replace(/\d+$/, `${2 ** 25}`));
  assert.equal(await Promise.race([walk.next(), setImmediate('other work')]), 'other work');
  await walk.return(undefined);
});

test('the scrub reads a block once, however many captures share it, and resumes at its cursor', async () => {
  const { captures, images } = await setUp();
  images.set(A, 'aXc');
  await captures.take(true);
  const walk = (cursor?: string) => Array.fromAsync(captures.walkBlocks(cursor));
  const all = await walk();
  assert.deepEqual(
    all.map(({ index, isIntact }) => isIntact && index),
    [0, 1, 2, 1],
  );
  assert.deepEqual(await walk(all[1]?.cursor), all.slice(2));
  for (const { id } of await captures.list()) images.set(id, `?${images.get(id)?.slice(1)}`);
  assert.equal((await walk()).filter(({ isIntact }) => !isIntact).length, 2, 'each damaged one is named');
});

test('a block is not repaired if another capture lists the bytes that it has now', async () => {
  const { captures, images } = await setUp();
  const [first = assert.fail()] = await captures.list();
  images.set(A, 'Xbc');
  await captures.take(true);
  images.set(first.id, 'Xbc');
  captures.blocks.scrub = {
    copies: { readFile: async (_, take) => Boolean(take(Buffer.from('a'), 0)) },
    report: ignore,
  };
  const damage = (await captures.blocks.examine({ disk: A, index: 0 })) ?? assert.fail();
  assert.match(`${await damage.repair()}`, /has the same bytes as the server/);
});

test('if the host is down, the backup waits for it only once, and all volumes keep their captures', async () => {
  const ids = Array.from({ length: 9 }, (_, i) => `vol-0000000${i}`);
  const { captures, answers, count, drain } = await setUp(ids);
  Object.assign(answers, { writeManifest: failWith(down), listChanges: failWith(down) });
  assert.deepEqual(await captures.take(true), { obsolete: [], failed: ids, captured: [] });
  assert.equal(await count('writeManifest', () => captures.take(true)), 1);
  assert.deepEqual((await drain()).toSorted(), ids);
  assert.ok((await count('listChanges', drain)) < ids.length);
});

test('a volume that is deleted during its capture is not reported as a failure', async () => {
  const { captures, answers, rows } = await setUp();
  answers.clone = () => deleteRow(rows, volumeTable.name, rowIdOf(A)).then(failWith(gone));
  assert.deepEqual(await captures.take(true), { obsolete: await captures.list(), failed: [], captured: [] });
});

test('a volume whose first capture fails is named once', async () => {
  const { answers, rows, drain } = await setUp();
  await overwriteRow(rows, volumeTable.name, rowIdOf(B), volumeOf(B));
  answers.clone = failWith(gone);
  assert.deepEqual(await drain(), [B]);
});

test('an unchanged volume gets no differential capture, and a detached one is checked without the host', async () => {
  const { answers, rows, drain, differences } = await setUp();
  assert.deepEqual([await drain(), await differences()], [[], []]);
  await overwriteRow(rows, volumeTable.name, rowIdOf(A), volumeOf(A));
  await drain();
  answers.listChanges = failWith(down);
  assert.deepEqual(await drain(), []);
});

test('a differential capture copies only its new blocks, and replaces the previous one', async () => {
  const { images, drain, count, differences, files } = await setUp();
  images.set(A, 'Xbc');
  await drain();
  const [first = assert.fail()] = await differences();
  images.set(A, 'XYc');
  assert.equal(await count('readStored', drain), 1);
  assert.deepEqual([(await differences()).length, files.has(manifestCopy(first))], [1, false]);
});

test('a volume gets no capture of any kind while the host lacks its newest one', async () => {
  const { images, captures, drain, differences } = await setUp([A, B]);
  images.set(A, 'Xbc');
  await drain();
  const [newest = assert.fail()] = await differences();
  images.set(A, 'abc').delete(newest.id);
  assert.deepEqual([await drain(), (await captures.take(true)).failed], [[A], [A]]);
  assert.deepEqual((await captures.list()).filter(({ disk }) => disk === A).at(-1), newest);
  const [loss = assert.fail(), ...others] = await captures.check.listLosses();
  assert.deepEqual([loss.disk.id, loss.kind, others], [A, 'outdated', []]);

  await captures.drop(loss.captures);
  assert.deepEqual([await drain(), await captures.check.listLosses()], [[], []]);
});

test('a capture whose sample block has other content counts as lost', async () => {
  const { images, captures, drain, differences } = await setUp();
  images.set(A, 'aXc');
  await drain();
  await captures.take(true);
  const newest = (await captures.list()).at(-1) ?? assert.fail();
  assert.deepEqual(newest.sample, (await differences())[0]?.sample, 'an unchanged volume keeps its sample');
  images.set(newest.id, 'abc');
  await captures.check.checkAll();
  assert.deepEqual(await drain(), [A]);
});

test('a differential capture without changed blocks keeps the sample of its base', async () => {
  const { images, captures, drain, differences, rows } = await setUp();
  await overwriteRow(rows, volumeTable.name, rowIdOf(A), volumeOf(A));
  await drain();
  const [empty = assert.fail()] = await differences();
  images.set(empty.id, 'old');
  await captures.check.checkAll();
  assert.deepEqual(await drain(), [A]);
});

test('a capture or volume that is deleted during the check does not count as lost', async () => {
  const { images, captures, answers, rows } = await setUp([A, B]);
  const { describe } = answers;
  answers.describe = async (request) => {
    if (request.id === B) await deleteRow(rows, volumeTable.name, rowIdOf(B));
    if (request.id.startsWith('backup-')) await deleteRow(rows, captureTable.name, request.id);
    if (request.id !== A) images.delete(request.id);
    return describe(request);
  };
  await captures.check.checkAll();
  assert.deepEqual(await captures.check.listLosses(), []);
});

test('a promoted server removes no differential capture before its first snapshot', async () => {
  const { images, drain, differences, files, writer, state, parts, repository } = await setUp();
  images.set(A, 'Xbc');
  await drain();
  await writer.write(false);
  const [first = assert.fail()] = await differences();
  state.timeline = 'restored';
  const { volumes } = await openSession({ ...parts, continues: () => writer.head?.hash }, repository, ignore);
  images.set(A, 'XYc');
  assert.deepEqual([await volumes.drain(ignore), files.has(manifestCopy(first))], [[], true]);
});

test('a differential capture is not recorded if one of its blocks cannot be read', async () => {
  const { images, answers, drain, differences } = await setUp();
  images.set(A, 'Xbc');
  answers.readStored = async () => ({ data: Buffer.from('damaged') });
  assert.deepEqual([await drain(), await differences()], [[A], []]);
});

test('a differential capture is not recorded if its base is dropped meanwhile', async () => {
  const { captures, rows } = await setUp();
  const [volume = assert.fail()] = await listDisks(rows);
  const [base = assert.fail()] = await captures.list();
  const taking = captures.takeDifferential(volume, { own: [base], base }, () => captures.drop([base]));
  await assert.rejects(taking, /was dropped/);
  assert.deepEqual(await captures.list(), []);
});

test('replacing the capture of one volume leaves the others alone', async () => {
  const { captures, volumes, images, differences } = await setUp([A, B]);
  const { obsolete } = await captures.take(true);
  images.set(A, 'Xbc').set(B, 'Xbc');
  await volumes.replace(
    obsolete.filter(({ disk }) => disk === A),
    ignore,
  );
  assert.deepEqual(
    (await differences()).map(({ disk }) => disk),
    [A],
  );
});

test('the image of a dropped capture stays while a backup may read it', async () => {
  const { captures, capturesParts, manifests } = await setUp();
  for (const mayRemove of [false, true]) {
    capturesParts.mayRemove = async () => mayRemove;
    await captures.drop();
    await setImmediate();
    assert.equal(manifests.size, mayRemove ? 0 : 1);
  }
});

test('verify reports a damaged differential capture, and does not mistake other rows for captures', async () => {
  const { images, drain, differences, commits, writer, repository, files } = await setUp();
  images.set(A, 'Xbc');
  await drain();
  const [capture = assert.fail()] = await differences();
  commits.push(rowOf(captureTable.name, capture, capture.id), rowOf('other', { id: 'a', base: 'b' }));
  const head = await writer.write(false);
  assert.deepEqual(await verifyChanges(repository, head), []);
  files.delete(manifestCopy(capture));
  assert.deepEqual(await verifyChanges(repository, head), [`${manifestCopy(capture)} is damaged`]);
});

test('a restore names the volumes and changes whose manifests are missing, and restores the rest', async (t) => {
  const { captures, repository } = await setUp([A, B], '');
  const data = await temporaryFolder(t);
  const target = await temporaryFolder(t);
  const restore = () => restoreVolumes(repository, data, target, async () => true);
  await (await openSqliteStore(databasePath(data))).close();
  await restore();
  assert.deepEqual(await readdir(target), [], 'a server without volumes gets no files of a host');

  const saved = (await captures.list()).find(({ disk }) => disk === A) ?? assert.fail();
  const missing = { ...saved, time: 9000, sha256: hash('sha256', 'missing') };
  const all = [
    saved,
    { ...missing, id: 'backup-a', base: saved.id },
    { ...missing, id: 'backup-b', disk: B },
  ];
  await repository.copy(manifestCopy(saved), Buffer.alloc(0));
  const store = await openSqliteStore(databasePath(data));
  await store.commit({ put: [A, B].map((id) => rowOf(volumeTable.name, volumeOf(id), rowIdOf(id))) });
  await store.commit({ put: all.map((each) => rowOf(captureTable.name, each, each.id)) });
  await store.close();
  const { images, losses } = await restore();
  assert.deepEqual(images, [A, saved.id]);
  assert.match(losses.join(), new RegExp(`^the changes of ${A} .* missing .*${B} is not in the backup`));
});

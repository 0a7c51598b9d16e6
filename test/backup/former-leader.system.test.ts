/**
 * A leader that has confirmed its term freezes, and changes the repository after its successor has written to
 * it.
 */

import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { type CopySource, writeCopy } from '../../src/backup/repository/copies.ts';
import { guardRemovals } from '../../src/backup/repository/removals.ts';
import { copyName, listCopies } from '../../src/backup/repository/repository.ts';
import { verifyRepository } from '../../src/backup/verify/repository.ts';
import { listSnapshots } from '../../src/backup/write/prune.ts';
import { openSession } from '../../src/backup/write/session.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import { row } from '../platform/database/fixtures.ts';
import { FIRST_BYTES, setUp } from './fixture.ts';
import { BACKUP_KEY } from './in-memory.ts';

const SEGMENT = copyName('journal/000000000000.log');
const RETURNING = 'notes/1';

/** The repository has a copy that only its first recovery point needs, and a segment from a lost server. */
async function withHistory(t: TestContext) {
  const site = await setUp(t);
  const { change, open, source, folder, store } = site;
  await change();
  await (await open()).save(true);
  await writeCopy(folder, SEGMENT, Buffer.from('stale'), () => undefined);
  while (source.journal.lastSegment === 0) await change();
  async function saveAndPrune({ save, pruner, writer }: Awaited<ReturnType<typeof open>>): Promise<void> {
    await save(true);
    await pruner.prune((await listSnapshots(folder, source)).at(-1) ?? assert.fail(), writer);
  }
  return {
    ...site,
    saveAndPrune,
    /** The content of the first recovery point returns, as a block of a volume can. */
    bringBack: () => store.commit({ put: [row('b', 1, JSON.stringify({ path: RETURNING }), 'note')] }),
    /** Resolves with the name at which a leader has frozen, or undefined if it has completed its work. */
    async freezeAt(isChosen: (name: string) => boolean): Promise<string | undefined> {
      const { promise, resolve } = Promise.withResolvers<string>();
      const remove = (name: string) =>
        isChosen(name) ? new Promise<void>(() => resolve(name)) : folder.remove(name);
      return Promise.race([
        promise,
        saveAndPrune(await open(Infinity, false, { remove })).then(() => undefined),
      ]);
    },
  };
}

/**
 * `frozen` resolves, once the leader is about to publish in that folder, with a function that lets it do so.
 */
async function freezeAtPublishing(
  { open, folder }: Pick<Awaited<ReturnType<typeof setUp>>, 'open' | 'folder'>,
  prefix: string,
) {
  const { promise: frozen, resolve } = Promise.withResolvers<() => Promise<unknown>>();
  const publish: typeof folder.publish = async (upload) => {
    if (!upload.name.startsWith(prefix)) return folder.publish(upload);
    return new Promise(() => resolve(() => folder.publish(upload)));
  };
  return { leader: await open(Infinity, false, { publish }), frozen };
}

test('the recovery points of a new leader stay complete, whichever removal of the former leader is delayed', async (t) => {
  const delayed = new Set<string>();
  for (let count = 0; ; count++) {
    const { freezeAt, bringBack, open, folder, check } = await withHistory(t);
    let left = count;
    const name = await freezeAt(() => left-- === 0);
    if (name === undefined) break;
    await bringBack();
    await (await open()).save(true);
    await folder.remove(name);
    await check();
    delayed.add(name);
  }
  assert.ok(delayed.has(SEGMENT) && delayed.has(copyName(RETURNING)));
});

test('a third leader can prune after two in a row have frozen while removing the same copy', async (t) => {
  const { freezeAt, bringBack, open, folder, check, store, saveAndPrune } = await withHistory(t);
  const isReturning = (name: string) => name.startsWith(copyName(RETURNING));
  const first = (await freezeAt(isReturning)) ?? assert.fail();
  await bringBack();
  await (await open()).save(false);
  await store.commit({ put: [row('b', 2, JSON.stringify({ path: 'notes/2' }), 'note')] });
  const second = (await freezeAt((name) => isReturning(name) && name !== first)) ?? assert.fail();
  await store.commit({ put: [row('b', 3, JSON.stringify({ path: RETURNING }), 'note')] });
  await saveAndPrune(await open());
  for (const name of [first, second]) await folder.remove(name);
  await check();
  assert.equal((await Array.fromAsync(listCopies(folder))).filter(isReturning).length, 1);
  assert.deepEqual([(await folder.list('removing')).length, (await folder.list('retired')).length], [0, 2]);
});

test('a removal that has failed may still take effect, so its own writer avoids the name too', async (t) => {
  const { bringBack, open, folder, check, saveAndPrune } = await withHistory(t);
  const remove = (name: string) =>
    name === copyName(RETURNING) ? Promise.reject(new Error('timed out')) : folder.remove(name);
  const leader = await open(Infinity, false, { remove });
  await assert.rejects(saveAndPrune(leader), /timed out/);
  await bringBack();
  await leader.save(false);
  await folder.remove(copyName(RETURNING));
  await check();
});

test('a new leader copies the content of a snapshot that the former leader publishes late', async (t) => {
  const { change, open, folder, source, store, check } = await setUp(t);
  await (await open()).save(true);
  await change();
  const { leader, frozen } = await freezeAtPublishing({ open, folder }, 'snapshots/');
  await leader.writer.write(true);
  const thaw = await frozen;
  await (await open()).save(false);
  await thaw();
  const rows = await openRows(store, source.authenticator);
  const guard = { check: async () => undefined };
  const parts = {
    source: { ...source, rows },
    path: '',
    key: BACKUP_KEY,
    days: () => 7,
    continues: () => undefined,
    guard,
  };
  const session = await openSession(parts, (await open()).pruner.repository, assert.ifError);
  await session.maintain(() => assert.fail(), false);
  await check();
});

for (const isLostAtFirst of [false, true])
  test(`the ranges of an interrupted attempt stay, ${isLostAtFirst ? 'and what they lack is reported' : 'and are used'}`, async (t) => {
    const { change, open, folder, source } = await setUp(t);
    await (await open()).save(true);
    await change(FIRST_BYTES);
    const note = join(source.data, RETURNING);
    const away = join(source.data, 'away');
    if (isLostAtFirst) await rename(note, away);
    const { leader, frozen } = await freezeAtPublishing({ open, folder }, 'content/');
    await Promise.all([leader.writer.write(false), frozen]);
    if (isLostAtFirst) await rename(away, note);
    await (
      await open(Infinity, false, {
        remove: (name) => (name.startsWith('ranges/') ? assert.fail() : folder.remove(name)),
      })
    ).save(false);
    const { damage, losses } = await verifyRepository(folder);
    assert.deepEqual([damage, losses.length], [[], isLostAtFirst ? 1 : 0]);
  });

test('a new retired list does not cause a second alias, and pruning removes the existing one', async (t) => {
  const { freezeAt, bringBack, open, folder, source, store, check, saveAndPrune } = await withHistory(t);
  const copies = async () =>
    (await Array.fromAsync(listCopies(folder))).filter((name) => name.startsWith(copyName(RETURNING)));
  const name = (await freezeAt((each) => each === copyName(RETURNING))) ?? assert.fail();
  await bringBack();
  await (await open()).save(true);
  await folder.remove(name);
  await writeCopy(folder, 'removing/00000000-0000-0000-0000-000000000000', Buffer.alloc(6), () => undefined);
  await rm(join(source.data, RETURNING));
  await saveAndPrune(await open());
  await check();
  assert.equal((await copies()).length, 1);
  await store.commit({ put: [row('b', 2, JSON.stringify({ path: 'notes/2' }), 'note')] });
  await saveAndPrune(await open());
  assert.deepEqual(await copies(), []);
});

test('a server that is killed at any step of a pruning loses nothing, and leaves at most one list', async (t) => {
  for (let steps = 0, isKilled = true; isKilled; steps++) {
    const { bringBack, open, folder, source, check, saveAndPrune } = await withHistory(t);
    await (await open()).save(true);
    const { pruner, writer } = await open(steps);
    const kept = (await listSnapshots(folder, source)).at(-1) ?? assert.fail();
    isKilled = await pruner.prune(kept, writer).then(() => false, Boolean);
    await bringBack();
    await saveAndPrune(await open());
    await check();
    assert.deepEqual(await folder.list('removing'), []);
    assert.ok((await folder.list('retired')).length <= 1);
  }
});

test('a repository cannot fill the memory with retired lists', async (t) => {
  const { folder } = await setUp(t);
  const list = async (name: string) =>
    Array.from({ length: name === 'retired' ? 5000 : 0 }, () => `${name}/${randomUUID()}`);
  const access = guardRemovals({ ...folder, list, copy: () => assert.fail() });
  await assert.rejects(access.copy(SEGMENT, null), /use a new repository/);
});

for (const moment of ['before it lists the copies', 'before it writes its list'])
  test(`a server that was replaced ${moment} removes nothing that its successor needs`, async (t) => {
    const { bringBack, change, open, folder, source, check } = await withHistory(t);
    await (await open()).save(true);
    // A promoted successor has another database, so no term stops the former server.
    const replace = async () => {
      await Promise.all([bringBack(), change()]);
      await (await open()).save(false);
    };
    const list = async (name: string) => {
      if (name === 'files' && moment.endsWith('copies')) await replace();
      return folder.list(name);
    };
    const copy = async (name: string, bytes: CopySource) => {
      if (name.startsWith('removing/') && moment.endsWith('list')) await replace();
      return writeCopy(folder, name, bytes, () => undefined);
    };
    const { pruner, writer } = await open(Infinity, false, { list, copy });
    const kept = (await listSnapshots(folder, source)).at(-1) ?? assert.fail();
    const outcome = await pruner.prune(kept, writer).catch(String);
    await check();
    assert.match(String(outcome), /another process/);
    assert.equal((await folder.list('removing')).length, moment.endsWith('list') ? 1 : 0);
  });

test('a copy that its own writer needs again during a pruning stays, or is written after its removal', async (t) => {
  for (const moment of ['listing', 'removal']) {
    const { bringBack, open, folder, check, saveAndPrune } = await withHistory(t);
    const name = copyName(RETURNING);
    const copy = async (each: string, bytes: CopySource) => {
      const isList = each.startsWith('removing/') && leader.writer.head?.summary.number === 2;
      if (moment === 'listing' && isList) await bringBack().then(() => leader.save(false));
      return writeCopy(folder, each, bytes, () => undefined);
    };
    const remove = async (each: string) => {
      // The recovery point is published without its content, which waits for this removal.
      if (moment === 'removal' && each === name) await bringBack().then(() => leader.writer.write(false));
      return folder.remove(each);
    };
    const leader = await open(Infinity, false, { copy, remove });
    await saveAndPrune(leader);
    await leader.writer.copied();
    await leader.save(false);
    await check();
  }
});

for (const course of ['its first point has changes', 'its first point is a snapshot', 'it restarts'])
  test(`a promoted server replaces the copies that the former one removes, if ${course}`, async (t) => {
    const { bringBack, change, open, folder, source, store, check } = await withHistory(t);
    const name = copyName(RETURNING);
    await (await open()).save(true);
    const { promise: frozen, resolve } = Promise.withResolvers<void>();
    const remove = (each: string) =>
      each === name ? new Promise<void>(() => resolve()) : folder.remove(each);
    const former = await open(Infinity, false, { remove });
    const rows = await openRows(store, source.authenticator);
    const parts = {
      source: { ...source, rows, timeline: () => 'promoted' },
      path: '',
      key: BACKUP_KEY,
      days: () => 7,
      continues: () => former.writer.head?.hash,
      guard: { check: async () => undefined },
    };
    const access = (await open()).pruner.repository;
    const first = await openSession(parts, access, assert.ifError);
    // The successor's first copy reads the lists before the former server has written its own.
    await access.copy(SEGMENT, null);
    void former.pruner.prune((await listSnapshots(folder, source)).at(-1) ?? assert.fail(), former.writer);
    await frozen;
    await Promise.all([bringBack(), change()]);
    await first.writer.write(course.endsWith('snapshot'));
    await first.writer.copied();
    const { writer, maintain } = course.endsWith('restarts')
      ? await openSession(parts, (await open()).pruner.repository, assert.ifError)
      : first;
    await maintain(async (withSnapshot) => void (await writer.write(withSnapshot)), false);
    await folder.remove(name);
    await check();
  });

/** What a server does before and after it has compared itself with its repository. No server runs. */

import assert from 'node:assert/strict';
import { mkdir, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { test } from 'node:test';
import { nodeBackup } from '../../src/backup/deployment-kinds.ts';
import { BackupError, OutdatedError, ReplacedError } from '../../src/backup/errors.ts';
import { getBackup, leaveOtherRepositories, updateBackup } from '../../src/backup/record.ts';
import { writeCopy } from '../../src/backup/repository/copies.ts';
import { guardRemovals } from '../../src/backup/repository/removals.ts';
import { firstRetained, pointName } from '../../src/backup/repository/repository.ts';
import { ContinuousBackup } from '../../src/backup/write/continuous.ts';
import { refuseCopiedFolder } from '../../src/backup/write/copied-folder.ts';
import { RecoveryPointWriter } from '../../src/backup/write/recovery-point-writer.ts';
import { requireCurrentHead } from '../../src/backup/write/rollback-check.ts';
import { openSession } from '../../src/backup/write/session.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import { databasePath, nodePath, replacedPath } from '../../src/base/files/data-files.ts';
import { knownBackups } from '../../src/custody-report/sources/machines/machine.ts';
import { ClockGuard } from '../../src/platform/jobs/clock-guard.ts';
import { JobRunner, schedule } from '../../src/platform/jobs/job-runner.ts';
import { setUp, usualParts } from '../backup/fixture.ts';
import { BACKUP_KEY } from '../backup/in-memory.ts';
import { waitFor } from '../support/polling.ts';

const ignore = () => undefined;

test('nothing is destroyed until the repository has been compared, and a later outage causes no delay', async (t) => {
  const { source, rows, file } = await setUp(t);
  const { clock } = source;
  const path = file('.');
  const away = file('../away');
  await using closing = new AsyncDisposableStack();
  const backup = new ContinuousBackup({
    ...usualParts,
    // Each recovery point fails, so the outage continues after the repository has answered.
    source: {
      ...source,
      rows,
      deployment: nodeBackup,
      readSnapshot: () => Promise.reject(new Error('outage')),
    },
    path,
  });
  closing.defer(() => backup.stop());
  const ran: string[] = [];
  const run = async ({ kind }: { kind: string }) => void ran.push(kind);
  const handlers = { destroy: { destructive: true, run }, rotate: { destructive: false, run } };
  for (const kind of Object.keys(handlers))
    await rows.commit(schedule({ id: kind, kind, due: clock.now(), payload: {} }));
  const runner = new JobRunner({
    rows,
    clock,
    handlers,
    log: ignore,
    owner: 'api-process',
    guard: new ClockGuard({ rows, lastTime: clock.now }),
    isCompared: () => backup.isCompared(),
  });
  closing.defer(() => runner.stop());

  await rename(path, away);
  await backup.start();
  await runner.poll();
  await runner.idle();
  assert.deepEqual(ran, ['rotate']);
  assert.deepEqual(runner.status(), { running: 0, clock: 'trusted', held: ['destroy'] });
  assert.equal(await backup.mayRemove(), false);

  await rename(away, path);
  await waitFor('the job to run', () => runner.poll().then(() => ran.includes('destroy')));
  assert.equal(backup.isDown, true);
  assert.equal(await backup.mayRemove(), true);
});

test('a copy beside its original is refused, unlike a folder that was moved, linked or restored', async (t) => {
  const { source, file, open } = await setUp(t);
  const { writer } = await open();
  const point = await writer.write(false);
  await writer.copied();
  const copy = { ...source, writer: 'node-a', data: file('../copy') };
  await mkdir(copy.data);
  for (const { data } of [source, copy]) await writeFile(databasePath(data), '');
  await writeFile(nodePath(source.data), 'node-a\n');
  await assert.rejects(refuseCopiedFolder(point, copy), { code: 'behind' });

  await refuseCopiedFolder(point, { ...copy, timeline: () => 'restored' });
  await refuseCopiedFolder(point, { ...copy, writer: 'node-b' });
  await symlink(source.data, file('../link'));
  await refuseCopiedFolder(point, { ...copy, data: file('../link') });
  await rm(databasePath(source.data));
  await refuseCopiedFolder(point, copy);
});

test('a copy elsewhere that runs for a week leaves the last recovery point of the original in the repository', async (t) => {
  const { source, rows, folder, file, clock, open, change, restore } = await setUp(t);
  await change();
  await (await open()).save(false);
  const stopped = clock.time;
  const access = guardRemovals({
    ...folder,
    copy: (name, path) => writeCopy(folder, name, path, ignore),
  });
  const parts = {
    path: file('.'),
    key: BACKUP_KEY,
    days: () => 7,
    guard: { check: async () => undefined },
    continues: ignore,
  };
  const copy = await openSession({ ...parts, source: { ...source, rows } }, access, ignore);
  const writePoint = async (withSnapshot: boolean) => void (await copy.writer.write(withSnapshot));
  async function runForDay(): Promise<void> {
    clock.time += DAY_MS;
    await change();
    await writePoint(false);
    await copy.maintain(writePoint, false);
  }
  for (let day = 0; day < 7; day++) await runForDay();
  assert.deepEqual((await restore(stopped)).losses, []);
  await runForDay();
  assert.ok((await firstRetained(folder)) > 1);
});

test('a server that is behind a repository treats it as its own only if it has written to it', async (t) => {
  const { source, rows, folder, file, open, change } = await setUp(t);
  await change();
  const { pruner, save } = await open();
  await save(false);
  const parts = {
    source: { ...source, rows },
    path: file('.'),
    key: BACKUP_KEY,
    days: () => 7,
    guard: { check: async () => undefined },
    continues: ignore,
  };
  const behind = {
    ...parts,
    source: { ...parts.source, store: { ...source.store, position: async () => '0' } },
  };
  await assert.rejects(requireCurrentHead(folder, behind), { isProven: false });
  const { writer } = await openSession(parts, pruner.repository, ignore);
  await change();
  await writer.write(false);
  await writer.copied();
  await assert.rejects(requireCurrentHead(folder, behind), { isProven: true });
});

test('a restored server counts as replaced by a recovery point of its successor, but not by an older or foreign point', async (t) => {
  const { source, rows, folder, file, open, change } = await setUp(t);
  const { pruner, writer } = await open();
  await writer.write(false);
  await writer.copied();
  const parts = {
    source: { ...source, rows, timeline: () => 'restored' },
    path: file('.'),
    key: BACKUP_KEY,
    days: () => 7,
    guard: { check: async () => undefined },
    continues: ignore,
  };
  const own = await openSession({ ...parts, continues: () => writer.head?.hash }, pruner.repository, ignore);
  await change();
  await own.writer.write(false);
  await own.writer.copied();
  await change();
  await (await open()).save(false);
  await assert.rejects(requireCurrentHead(folder, parts), ReplacedError);
  await assert.rejects(own.writer.checkNotReplaced(), ReplacedError);
  const elsewhere = new RecoveryPointWriter({
    source: parts.source,
    repository: pruner.repository,
    id: 'other',
    head: own.writer.head,
    isOnDemand: false,
    announce: async () => undefined,
    failed: ignore,
  });
  await assert.rejects(elsewhere.checkNotReplaced(), /belongs to another repository/);

  for (const number of [2, 3]) await folder.remove(pointName(number));
  await assert.rejects(requireCurrentHead(folder, parts), /check that --backup/);
});

const earlier = {
  id: 'earlier',
  kind: 'repository',
  path: '/earlier',
  status: 'Complete',
  created: 1,
} as const;

test('a drill that was promoted on a former repository does not cause recovery mode', async (t) => {
  const { source, rows, folder, file, open, change } = await setUp(t);
  const { repository } = (await open()).pruner;
  const parts = {
    source: { ...source, rows },
    path: file('.'),
    key: BACKUP_KEY,
    days: () => 7,
    guard: { check: async () => undefined },
    continues: ignore,
  };
  await updateBackup(rows, earlier.id, () => earlier);
  const { id, writer } = await openSession(parts, repository, ignore);
  await writer.write(false);
  await writer.copied();
  assert.equal((await getBackup(rows, earlier.id))?.value.isLeft, true);

  const drill = new RecoveryPointWriter({
    source: { ...source, timeline: () => 'drill' },
    repository,
    id,
    head: writer.head,
    isOnDemand: false,
    announce: async () => undefined,
    failed: ignore,
  });
  await change();
  await drill.write(false);
  await drill.copied();
  await assert.rejects(requireCurrentHead(folder, parts), ReplacedError);
  await leaveOtherRepositories(rows, 'next');
  await assert.rejects(
    requireCurrentHead(folder, parts),
    (error) => error instanceof BackupError && error.code === 'behind' && !(error instanceof OutdatedError),
  );
});

test('if a recovery point cannot be authenticated during a rotation of the seal, the custodians must decide', async (t) => {
  const { source, rows, folder, file, open } = await setUp(t);
  const parts = {
    source: { ...source, rows },
    path: file('.'),
    key: BACKUP_KEY,
    days: () => 7,
    guard: { check: async () => undefined },
    continues: ignore,
  };
  const { writer } = await openSession(parts, (await open()).pruner.repository, ignore);
  await writer.write(false);
  await writer.copied();
  const domain = { inForce: { ...source.domain.inForce, sealGeneration: 2 } };
  const store = { ...source.store, position: async () => '-1' };
  await assert.rejects(requireCurrentHead(folder, { ...parts, source: { ...parts.source, domain, store } }), {
    message: /cannot be authenticated/,
    isProven: false,
  });
});

test('replaced data is assumed to contain the HSMs of clusters that no longer have a row', async (t) => {
  const { source, rows } = await setUp(t);
  const hsmImages = { 'cluster-manual': false, 'cluster-automatic': true };
  await updateBackup(rows, earlier.id, () => ({ ...earlier, holds: { domainKeys: [1], hsmImages } }));
  await mkdir(replacedPath(source.data));
  const backups = await knownBackups(rows, { data: source.data, backup: null });
  assert.deepEqual(backups.find(({ id }) => id === 'replaced')?.hsmImages, hsmImages);
});

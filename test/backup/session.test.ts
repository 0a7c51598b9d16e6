/** Which repositories a server continues, which recovery points it writes, and when it refuses to prune. */

import assert from 'node:assert/strict';
import { mkdir, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { BackupError, OutdatedError, ReplacedError, RolledBackError } from '../../src/backup/errors.ts';
import { backupTable, leaveOtherRepositories } from '../../src/backup/record.ts';
import { ArchiveWriter, openRecoveryPoint, readRecords } from '../../src/backup/repository/archive.ts';
import { IDENTITY_FILE, identityText } from '../../src/backup/repository/identity.ts';
import type { RecordHeader, RecoveryPoint } from '../../src/backup/repository/recovery-point.ts';
import {
  copyName,
  endName,
  pointName,
  snapshotName,
  startName,
} from '../../src/backup/repository/repository.ts';
import { writeUnnumbered } from '../../src/backup/repository/unnumbered.ts';
import { listSnapshots, Pruner } from '../../src/backup/write/prune.ts';
import { hasPoint, requireCurrentHead } from '../../src/backup/write/rollback-check.ts';
import { openSession } from '../../src/backup/write/session.ts';
import { DAY_MS } from '../../src/base/clock.ts';
import { databasePath, nodePath } from '../../src/base/files/data-files.ts';
import { event } from '../platform/audit/sample.ts';
import { createVolatileFolder } from '../support/power-cut.ts';
import { deleteRow } from '../support/rows.ts';
import { ignore, memoryServer, rowOf, VALID_MAC } from './in-memory.ts';

const FORGED_MAC = Buffer.alloc(33);
const EMPTY = Buffer.alloc(0);
const rotated = { seal: 2, rotations: { 1: VALID_MAC.toString('base64') } };

/** A server that has written its first recovery point. */
async function setUp() {
  const server = memoryServer();
  const { parts, repository, files } = server;
  const open = () => openSession(parts, repository, ignore);
  const { writer, maintain } = await open();
  const first = await writer.write(false);
  return {
    ...server,
    open,
    writer,
    first,
    maintain: (now: boolean) => maintain((withSnapshot) => writer.write(withSnapshot).then(ignore), now),
    /** Writes a recovery point behind the server's back. */
    async plant(changes: Partial<RecoveryPoint>, mac = VALID_MAC, ...records: RecordHeader[]) {
      const point = { ...first, number: 2, ...changes };
      files.delete(pointName(point.number));
      const archive = new ArchiveWriter(repository, pointName(point.number));
      for (const head of records) await archive.add(head, Buffer.from('{"path":"seal"}'));
      return archive.publish(point, { authenticate: async () => [mac] });
    },
  };
}

test('a repository of format 4 is continued in format 5, which is not reported as a repair', async (t) => {
  const { files, source, maintain, repository } = await setUp();
  const report = t.mock.method(source, 'report');
  files.set(IDENTITY_FILE, Buffer.from(identityText('repo', 4)));
  await maintain(false);
  assert.equal(String(files.get(IDENTITY_FILE)), '{"format":5,"id":"repo"}\n');
  assert.equal(report.mock.callCount(), 0);
  assert.partialDeepStrictEqual((await openRecoveryPoint(repository, pointName(1))).summary, { format: 5 });
});

interface Refusal {
  readonly point: Partial<RecoveryPoint>;
  readonly mac?: typeof VALID_MAC;
  readonly repository?: 'former' | 'unknown';
  /** The generation of the server's seal. */
  readonly seal?: number;
  readonly error: readonly [type: unknown, message: RegExp];
}

const otherTimeline = { timeline: 'other' };
const refusals: Record<string, Refusal> = {
  'is forged': { point: {}, mac: FORGED_MAC, error: [BackupError, /was forged, or written/] },
  'is later than its own data': { point: { position: '9' }, error: [RolledBackError, /was put back/] },
  'is that of a successor': { point: otherTimeline, error: [ReplacedError, /has replaced it/] },
  'is that of a successor with a later seal': {
    point: rotated,
    mac: FORGED_MAC,
    error: [ReplacedError, /after a rotation/],
  },
  'has another history, in a repository that it has left': {
    point: otherTimeline,
    repository: 'former',
    error: [BackupError, /another history/],
  },
  'has another history, in a repository that it does not know': {
    point: otherTimeline,
    repository: 'unknown',
    error: [OutdatedError, /another history/],
  },
  'has a later seal, in a repository that it does not know': {
    point: rotated,
    mac: FORGED_MAC,
    repository: 'unknown',
    error: [OutdatedError, /another history/],
  },
  'is not authentic, just after a rotation': {
    point: { seal: 2 },
    mac: FORGED_MAC,
    seal: 2,
    error: [OutdatedError, /cannot be authenticated/],
  },
  'has another history and the earlier seal, just after a rotation': {
    point: otherTimeline,
    seal: 2,
    error: [OutdatedError, /cannot be authenticated/],
  },
  'has another history and an earlier seal, in a repository that it does not know': {
    point: otherTimeline,
    seal: 2,
    repository: 'unknown',
    error: [BackupError, /written by another server/],
  },
};

for (const [
  name,
  {
    point,
    mac,
    repository,
    seal = 1,
    error: [type, message],
  },
] of Object.entries(refusals))
  test(`a server does not continue a recovery point that ${name}`, async () => {
    const { plant, state, source, open } = await setUp();
    await plant(point, mac);
    state.sealGeneration = seal;
    if (repository === 'former') await leaveOtherRepositories(source.rows, 'new');
    if (repository === 'unknown') await deleteRow(source.rows, backupTable.name, 'repo');
    await assert.rejects(open(), { constructor: type, message });
  });

test('a server continues the recovery point that it was restored from, and its own point of an earlier seal', async () => {
  const { plant, state, repository, parts } = await setUp();
  const restored = await plant(otherTimeline);
  assert.deepEqual(
    (await requireCurrentHead(repository, { ...parts, continues: () => restored.hash })).head,
    restored,
  );
  const earlier = await plant({}, FORGED_MAC);
  state.sealGeneration = 2;
  assert.deepEqual((await requireCurrentHead(repository, parts)).head, earlier);
});

test('a repository whose recovery points were removed does not count as new', async () => {
  const { files, open } = await setUp();
  files.set(startName(2), EMPTY).delete(pointName(1));
  await assert.rejects(open(), /its recovery points were removed/);
});

test('a copy of the data folder does not continue the repository of its original', async (t) => {
  const { plant, source, open } = await setUp();
  const { folder } = await createVolatileFolder(t);
  source.data = join(folder, 'copy');
  await mkdir(source.data);
  for (const path of [databasePath(source.data), databasePath(folder), nodePath(folder)])
    await writeFile(path, source.writer);
  await plant({ folder });
  await assert.rejects(open(), /This data folder is a copy/);
});

test('a journal covers a recovery point only if it has the last event and the unnumbered events of that point', async () => {
  const { first, repository } = await setUp();
  const journal = { ...first.journal, size: 1, lastEvent: 'last' };
  const unnumbered = event();
  const archive = new ArchiveWriter(repository, pointName(2));
  await writeUnnumbered(archive, [unnumbered]);
  const point = await archive.publish(
    { ...first, number: 2, journal },
    { authenticate: async () => [VALID_MAC] },
  );
  const has = (...ids: string[]) =>
    hasPoint(repository, point, '0', {
      first: 0,
      read: () => ids.map((id, index) => ({ id, index })) as never,
    });
  assert.equal(await has('last', unnumbered.id), true);
  assert.equal(await has('other', unnumbered.id), false);
  assert.equal(await has('last', 'other'), false);
});

test('rows that are in no backup neither cause a recovery point nor appear in one', async () => {
  const { commits, writer, repository } = await setUp();
  commits.push(rowOf('heartbeat', {}));
  assert.equal((await writer.write(false)).number, 1);
  commits.push(rowOf('key', {}));
  await writer.write(false);
  const records = readRecords(repository, await openRecoveryPoint(repository, pointName(2)));
  assert.deepEqual(await Array.fromAsync(records, ([[, table]]) => table), ['key']);
});

for (const [name, point, error] of [
  ['its last point was exchanged', { number: 1, time: 9 }, { code: 'damaged', message: /01 is damaged/ }],
  ['a former leader has written it', {}, { code: 'unavailable' }],
  ['a successor has written it', otherTimeline, { constructor: ReplacedError }],
  [
    'it was copied from another repository',
    { ...otherTimeline, repository: 'other' },
    { constructor: BackupError, code: 'behind' },
  ],
] as const)
  test(`a running server fails to write the next recovery point if ${name}`, async () => {
    const { plant, writer } = await setUp();
    await plant(point);
    await assert.rejects(writer.write(true), error);
  });

test('no recovery point names the image of a cluster that was not copied', async () => {
  const { source, writer } = await setUp();
  source.clusters.take = async (_known, options) => ({
    images: [await options.save({ backupId: 'a' } as never, { path: '/nonexistent/image' })],
    stale: [],
  });
  await assert.rejects(writer.write(true), /image of .* cannot be read/);
});

test('no snapshot names a log file that was not copied', async (t) => {
  const { source, parts, repository } = memoryServer();
  const instant = await source.readSnapshot();
  const extent = { ...instant.extent, size: 1 };
  t.mock.method(source, 'readSnapshot', async () => ({ ...instant, extent, async *frames() {} }));
  t.mock.method(repository, 'copy', async () => false);
  const { writer } = await openSession(parts, repository, ignore);
  await assert.rejects(writer.write(true), /audit log cannot be read/);
});

test('a forged row in a pending recovery point cannot make the server copy one of its own files', async () => {
  const { plant, open, files } = await setUp();
  const row = ['row', 'note', 'a', 1, FORGED_MAC.toString('base64')] as const;
  await plant({ pending: [pointName(2)], content: 'content/2' }, VALID_MAC, row);
  const { writer } = await open();
  await writer.copied();
  assert.ok(!files.has('content/2') && !files.has(copyName('seal')));
  assert.equal((await writer.write(false)).hasChanges, false);
});

test('the next writer completes a pending recovery point, and skips what needs no copy', async () => {
  const { plant, open, first, files } = await setUp();
  const pending = [snapshotName(first), pointName(2)];
  await plant({ pending, content: 'content/2' }, VALID_MAC, ['row', 'note', 'deleted', 0, '']);
  await (await open()).writer.copied();
  assert.ok(files.has('content/2'));
});

test('a snapshot is ignored if its recovery point was never written', async () => {
  const { plant, repository, source } = await setUp();
  assert.equal((await listSnapshots(repository, source)).length, 1);
  await plant({ number: 1, id: 'a-later-attempt' });
  assert.deepEqual(await listSnapshots(repository, source), []);
});

test('maintenance prunes nothing within the retention, unless it is asked to', async () => {
  const { maintain, files, repository } = await setUp();
  const before = [...files.keys()];
  await maintain(false);
  assert.deepEqual([...files.keys()], before);
  await maintain(true);
  assert.deepEqual(await repository.list('points'), [pointName(2)]);
});

test('recovery points from before a rotation of the seal expire on their own day', async () => {
  const { open, source, state, repository } = await setUp();
  const oldestAfter = async (day: number) => {
    state.time = day * DAY_MS;
    const { writer, maintain } = await open();
    await maintain((withSnapshot) => writer.write(withSnapshot).then(ignore), false);
    const [oldest = ''] = await repository.list('points');
    return (await openRecoveryPoint(repository, oldest)).summary.time / DAY_MS;
  };
  for (const day of [1, 2, 3]) await oldestAfter(day);
  const mac = Buffer.alloc(33, 2);
  state.sealGeneration = 2;
  source.authenticator = {
    authenticate: async () => [mac],
    verify: async (rows) => rows.map((row) => mac.equals(row.mac)),
  };
  const oldest: number[] = [];
  for (const day of [4, 7, 8, 9, 10, 11]) oldest.push(await oldestAfter(day));
  assert.deepEqual(oldest, [0, 0, 1, 2, 3, 4]);
});

test('nothing is pruned while a volume cannot be read, or content is lost', async () => {
  const { maintain, source, commits, files } = await setUp();
  source.captures.take = async () => ({ obsolete: [], failed: ['vol-a'], captured: [] });
  await assert.rejects(maintain(true), /vol-a could not be read/);
  commits.push(rowOf('note', { path: 'lost' }));
  await assert.rejects(maintain(true), /lacks content that is lost or damaged \(note a\)/);
  assert.ok(files.has(pointName(1)));
});

test('content that a recovery point lacks counts as lost until a later snapshot is complete', async () => {
  const { open, commits } = await setUp();
  const { writer, maintain, lacksContent } = await open();
  commits.push(rowOf('note', { path: 'lost' }));
  await writer.write(false);
  await writer.copied();
  commits[0] = rowOf('key', {});
  const duringSnapshot: boolean[] = [];
  await maintain(async (withSnapshot) => {
    if (withSnapshot) duringSnapshot.push(lacksContent());
    await writer.write(withSnapshot);
  }, true);
  assert.deepEqual([duringSnapshot, lacksContent()], [[true], false]);
});

test('a server that is replaced after its snapshot does not prune', async () => {
  const { open, plant, files } = await setUp();
  const { writer, maintain } = await open();
  async function writePoint() {
    await writer.write(true);
    await plant({ ...otherTimeline, number: 3 });
  }
  await assert.rejects(maintain(writePoint, true), ReplacedError);
  assert.ok(files.has(pointName(1)));
});

async function beforePruning() {
  const server = await setUp();
  const { writer, repository, source } = server;
  await writer.write(true);
  await writer.copied();
  const kept = (await listSnapshots(repository, source)).at(-1) ?? assert.fail();
  return {
    ...server,
    kept,
    prune: () => new Pruner(repository, async () => new Set(), tmpdir()).prune(kept, writer),
  };
}

test('nothing is pruned if the snapshot to keep is damaged', async () => {
  const { files, kept, prune } = await beforePruning();
  files.set(snapshotName(kept), EMPTY);
  await assert.rejects(prune(), /snapshots.* is damaged/);
  assert.ok(files.has(pointName(1)));
});

test('no copy is pruned if another writer has added a recovery point, or the disk lists no indexes', async () => {
  const { files, prune, repository, unguarded } = await beforePruning();
  files.set(copyName('notes/1'), EMPTY).set(endName(3), EMPTY);
  await assert.rejects(prune(), /another process has changed its recovery points/);
  files.delete(endName(3));
  repository.list = async (folder) => (folder === 'content' ? [] : unguarded.list(folder));
  await assert.rejects(prune(), /content.* is missing/);
  assert.ok(files.has(copyName('notes/1')));
});

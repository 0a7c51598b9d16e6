/** When the records of last copies begin and end. */

import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { test } from 'node:test';
import { describeRotationLoss, LastCopies } from '../../src/backup/last-copies/list.ts';
import { copyPlace, listCopyRecords } from '../../src/backup/last-copies/records.ts';
import { type BackupRecord, updateBackup } from '../../src/backup/record.ts';
import type { RepositoryAccess } from '../../src/backup/repository/removals.ts';
import { blockCopy, type Capture, encodeEntry, manifestCopy } from '../../src/backup/volumes/capture.ts';
import { LastCopyTracker } from '../../src/backup/write/last-copy-tracker.ts';
import type { StoredImage } from '../../src/cloudhsm/images/image.ts';
import { memoryServer } from './in-memory.ts';

const CLUSTER = 'cluster-a';
const BUCKET = 's3://backups/lockholm';
const BYTES = Buffer.from('image');
const IMAGE = {
  clusterId: CLUSTER,
  backupId: 'backup-a',
  copy: 'clusters/000000000001-backup-a',
  created: 0,
  content: { size: BYTES.length, sha256: hash('sha256', BYTES) },
} as StoredImage;
/** What the record of a repository says about an image. */
const HOLDS = { domainKeys: [], hsmImages: { [CLUSTER]: false } };

/** Returns a server that has written to the repository `first`. `standing` is that of every HSM cluster. */
async function serverWith(record: Partial<BackupRecord>, standing = 'certain') {
  const { source, repository, files } = memoryServer();
  const { rows } = source;
  const first = { id: 'first', kind: 'repository', status: 'Complete', path: '/first', created: 0 } as const;
  await updateBackup(rows, first.id, () => ({ ...first, ...record }));
  const examine = async (images: ReadonlyMap<string, unknown>) =>
    new Map(images.keys().map((id) => [id, { standing, reason: 'its HSMs are lost' }]));
  const lastCopies = new LastCopies({
    ...source,
    settings: { data: '/data', backup: '/second', keyHost: null },
    clusters: { examine },
    volumeHost: {},
  } as never);
  return {
    source,
    repository,
    files,
    lastCopies,
    trackerAt: (place = copyPlace('second', '/second'), access: RepositoryAccess = repository) =>
      new LastCopyTracker({ source, repository: access, lastCopies, place }),
    leftOfKind: async (kind: string) =>
      (await listCopyRecords(rows)).flatMap(({ value }) =>
        value.isLeft && value.kind === kind ? value.id : [],
      ),
  };
}

test('a move during the upgrade from 0.9.0 waits for the image of lost HSMs, until it is given up', async () => {
  const { trackerAt, lastCopies, leftOfKind } = await serverWith({ holds: HOLDS });
  await assert.rejects(trackerAt().begin(), { code: 'target', message: /cluster-a.*back to \/first/ });
  const [copy = assert.fail()] = await lastCopies.listLeftBehind();
  await lastCopies.markLost(copy);
  await trackerAt().begin();
  assert.deepEqual(await leftOfKind('image'), []);
});

test('back at the repository of 0.9.0, the image is recorded, and a move offers to carry it over', async () => {
  const { trackerAt } = await serverWith({ holds: HOLDS });
  await assert.rejects(trackerAt().begin(), { code: 'target' });
  const back = trackerAt(copyPlace('first', '/first'));
  await back.begin();
  await back.recordImages([IMAGE]);
  await assert.rejects(trackerAt().begin(), /carry-over \/first \/second/);
});

test('an image of 0.9.0 stops a rotation, and otherwise is left behind until a new one arrives', async () => {
  const { trackerAt, lastCopies, leftOfKind } = await serverWith({ path: BUCKET, holds: HOLDS }, 'possible');
  assert.match((await describeRotationLoss(lastCopies, undefined)) ?? '', /cluster-a/);
  const rotated = trackerAt(copyPlace('first', BUCKET, 2));
  await rotated.begin();
  assert.deepEqual(await rotated.findNewerImages([], 2), []);
  await rotated.recordImages([]);
  assert.deepEqual(await leftOfKind('image'), [CLUSTER]);
  await rotated.recordImages([IMAGE]);
  assert.deepEqual(await leftOfKind('image'), []);
});

test('an image whose file has a damaged checksum is not listed again, because that would stop pruning', async () => {
  const { trackerAt, repository, files } = await serverWith({});
  const tracker = trackerAt(copyPlace('first', '/first'));
  await repository.copy(IMAGE.copy, BYTES);
  await tracker.recordImages([IMAGE]);
  assert.deepEqual(await tracker.findNewerImages([], 2), [IMAGE]);
  const file = files.get(IMAGE.copy) ?? assert.fail();
  file.writeUInt8(file.readUInt8(file.length - 1) ^ 1, file.length - 1);
  assert.deepEqual(await tracker.findNewerImages([], 2), []);
});

test('the record of a volume ends although it changes during each search of its full capture', async () => {
  const { source, repository, files, trackerAt, leftOfKind } = await serverWith({});
  const block = hash('sha256', BYTES);
  const manifest = encodeEntry([0, block]);
  const sha256 = hash('sha256', manifest);
  const full: Capture = { id: 'full', disk: 'vol-a', time: 0, pool: '', size: 0, encrypted: true, sha256 };
  const save = async (capture: Capture) => {
    await repository.copy(blockCopy(capture, block), BYTES);
    await repository.copy(manifestCopy(capture), manifest);
  };
  let changes: Capture = { ...full, id: 'changes', base: full.id };
  source.captures.list = async () => [full, changes];
  const tracker = trackerAt(copyPlace('first', BUCKET, 2), {
    ...repository,
    async copy(name, content) {
      if (name === blockCopy(full, block)) {
        files.delete(manifestCopy(changes));
        changes = { ...changes, id: `${changes.id}-next` };
        await save(changes);
      }
      return repository.copy(name, content);
    },
  });
  await tracker.begin();
  await tracker.settleCopies();
  assert.deepEqual(await leftOfKind('disk'), [full.disk]);
  await save(full);
  for (let round = 0; round < 2; round++) await tracker.settleCopies();
  assert.deepEqual(await leftOfKind('disk'), []);
});

test('what the server is still copying gets no advice to carry it over, which would copy nothing', async () => {
  const { trackerAt, lastCopies } = await serverWith({});
  await trackerAt().begin();
  const advice = lastCopies.describe(await lastCopies.listLeftBehind()) ?? '';
  assert.match(advice, /still being backed up/);
  assert.doesNotMatch(advice, /carry-over/);
});

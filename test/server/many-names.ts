/**
 * npm run soak -- names [MILLIONS]: sweeps and prunes more files than fit in a Set, and checks the memory of
 * the process. The files and their rows are simulated. The temporary files and the backup's index are real.
 */
import assert from 'node:assert/strict';
import { rm } from 'node:fs/promises';
import { afterEach, test } from 'node:test';
import { ArchiveWriter } from '../../src/backup/repository/archive.ts';
import { copyName } from '../../src/backup/repository/repository.ts';
import { listSnapshots } from '../../src/backup/write/prune.ts';
import { assertDefined } from '../../src/base/ids.ts';
import type { Table } from '../../src/platform/database/table.ts';
import type { ObjectRow } from '../../src/s3/model/rows.ts';
import { sweep } from '../../src/s3/model/storage/sweep.ts';
import { setUp } from '../backup/fixture.ts';
import { temporaryFolder } from '../platform/audit/sample.ts';

const SHARDS = 256;
const PER_SHARD = Math.ceil((Number(process.argv[2] ?? 17) * 1e6) / SHARDS);
const FILES = SHARDS * PER_SHARD;
const MAX_MIB = 512;
/** One file in this many is unused. */
const UNUSED_EVERY = 10_007;

const hex = (number: number, digits: number): string => number.toString(16).padStart(digits, '0');
const nameOf = (i: number): string => hex(i % SHARDS, 2) + hex(i, 30);
const pathOf = (i: number): string => `objects/${hex(i % SHARDS, 2)}/${nameOf(i)}`;
const numbersIn = (shard: number): number[] =>
  Array.from({ length: PER_SHARD }, (_, n) => n * SHARDS + shard);
const unused = Array.from({ length: Math.ceil(FILES / UNUSED_EVERY) }, (_, n) => n * UNUSED_EVERY);

function* used(): Generator<number> {
  for (let i = 0; i < FILES; i++) if (i % UNUSED_EVERY !== 0) yield i;
}

afterEach((t) => {
  const { maxRSS, userCPUTime, systemCPUTime } = process.resourceUsage();
  const mib = Math.round(maxRSS / 1024);
  t.diagnostic(
    `so far at most ${mib} MiB, and ${Math.round((userCPUTime + systemCPUTime) / 1e6)} CPU-seconds`,
  );
  assert.ok(mib < MAX_MIB);
});

test(`a sweep of ${FILES} files removes exactly the unused ones`, async (t) => {
  const row: Omit<ObjectRow, 'generation'> = {
    gmac: '',
    size: 0,
    modified: 0,
    wrap: { by: 'customer', objectKey: '' },
    earlier: [],
    head: '',
  };
  const removed: string[] = [];
  async function* scan<T>({ name }: Table<T>) {
    if (name !== 'object') return;
    for (const i of used())
      yield { id: 'bucket/key', version: 1, mac: '', value: { ...row, generation: nameOf(i) } as T };
  }
  await sweep({
    rows: { get: () => assert.fail() },
    deletionGuard: { read: (work) => work({ scan }), report: () => assert.fail() },
    reclaimer: { watchDeletedParts: () => new DisposableStack(), checkOpen: () => undefined },
    files: {
      path: () => assert.fail(),
      list: async (shard) => numbersIn(shard).map(nameOf),
      remove: (names) => void removed.push(...names),
      finishRemovals: async () => undefined,
      watchUploads: () => new DisposableStack(),
    },
    packs: { allocatedBytes: async () => 0, removeUnfinished: async () => undefined },
    partFilesOf: () => assert.fail(),
    scratch: await temporaryFolder(t),
  });
  assert.deepEqual(removed.sort(), unused.map(nameOf).sort());
});

test(`a pruning of ${FILES} copies removes exactly the unused ones`, async (t) => {
  const { folder, source, file, change, open } = await setUp(t);
  await change();
  await (await open()).save(true);
  const kept = assertDefined((await listSnapshots(folder, source)).at(-1), 'snapshot');
  const name = assertDefined(kept.content ?? undefined, 'content index');
  await rm(file(name));
  const index = new ArchiveWriter(folder, name);
  for (const i of used()) await index.add(['file', pathOf(i)]);
  await index.publish({ lost: 0 }, source.authenticator);

  const removed: string[] = [];
  const isSimulated = (each: string): boolean => each.includes('/objects+');
  const { pruner, writer } = await open(Infinity, false, {
    async list(listed) {
      if (listed === 'files') return Array.from({ length: SHARDS }, (_, shard) => `files/${hex(shard, 2)}`);
      if (!listed.startsWith('files/')) return folder.list(listed);
      return numbersIn(Number.parseInt(listed.slice(-2), 16)).map((i) => copyName(pathOf(i)));
    },
    size: async (each) => (isSimulated(each) ? 1 : folder.size(each)),
    remove: async (each) => (isSimulated(each) ? void removed.push(each) : folder.remove(each)),
  });
  await pruner.prune(kept, writer);
  assert.deepEqual(removed.sort(), unused.map((i) => copyName(pathOf(i))).sort());
});

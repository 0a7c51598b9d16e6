/** Captures that are taken or removed at the same time. */

import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { captureTable } from '../../src/backup/volumes/capture.ts';
import { Captures, type CapturesParts } from '../../src/backup/volumes/captures.ts';
import { writeManifest } from '../../src/backup/volumes/write-manifest.ts';
import { JsonLog } from '../../src/base/log.ts';
import { volumeTable } from '../../src/ebs/model/rows.ts';
import { BLOCK_SIZE } from '../../src/keys/volume-host/layout.ts';
import { openLocalVolumes } from '../../src/keys/volume-host/local.ts';
import { manifestIds } from '../../src/keys/volume-host/manifests.ts';
import { untypedTable } from '../../src/platform/database/table.ts';
import { temporaryFolder } from '../platform/audit/sample.ts';
import { startKms } from '../support/kms.ts';
import { waitFor } from '../support/polling.ts';
import { setUp } from './fixture.ts';

test('a capture is not removed if another node completes it while the removal waits for the backup', async (t) => {
  await using closing = new AsyncDisposableStack();
  const data = closing.adopt(await mkdtemp(join(tmpdir(), 'lockholm-captures-')), (path) =>
    rm(path, { recursive: true }),
  );
  const { rows, clock } = closing.adopt(await startKms(), (kms) => kms.stop());
  const { client: host } = closing.use(await openLocalVolumes(data));
  const completed = 'backup-a';
  const abandoned = 'backup-b';
  for (const id of [completed, abandoned])
    await host.call('writeManifest', { id, at: 0, data: Buffer.alloc(0) });
  const capture = {
    id: completed,
    disk: 'vol',
    time: 0,
    pool: 'pool',
    size: BLOCK_SIZE,
    encrypted: true,
    sha256: '',
  };
  const mayRemove = () => rows.commit(captureTable.insert(completed, capture)).then(() => true);
  const log = new JsonLog('warn', assert.fail);
  const call = t.mock.method(host, 'call');
  await new Captures({ data, rows, clock, log, host, signal: t.signal, mayRemove }).drop([]);
  await waitFor(
    'the removal of the abandoned manifest',
    async () => !(await manifestIds(data)).includes(abandoned),
  );
  // The manifest is gone before the host answers, and closing the host would fail that call.
  await Promise.all(call.mock.calls.map(({ result }) => result));
  assert.deepEqual(await manifestIds(data), [completed]);
});

test('a capture does not take its sample from beyond its end, where a related volume has one', async (t) => {
  await using local = await openLocalVolumes(await temporaryFolder(t));
  const host = local.client;
  const [small, large] = [
    { id: 'small', size: BLOCK_SIZE },
    { id: 'large', size: 2 * BLOCK_SIZE },
  ];
  await host.call('create', { ...small, pool: 'pool', encrypted: false });
  await host.call('clone', { ...large, source: small.id, frozen: false });
  await host.call('writeStored', { id: large.id, index: 1, data: Buffer.alloc(BLOCK_SIZE, 1) });
  const { manifest, sample = assert.fail() } = await writeManifest(host, large, { known: [] }, t.signal);
  const sha256 = hash('sha256', manifest.bytes, 'hex');
  const related = { ...large, disk: 'vol', time: 0, pool: 'pool', encrypted: false, sha256, sample };
  assert.equal((await writeManifest(host, small, { known: [related] }, t.signal)).sample, undefined);
});

test('the first capture of a new volume does not wait for the daily capture of another', async (t) => {
  const { rows, source } = await setUp(t);
  const create = (id: string) =>
    rows.commit(untypedTable(volumeTable.name).insert(id, { id, pool: id, size: 1, state: 'ready' }));
  let beforeClone = async (_volume: string): Promise<unknown> => undefined;
  async function call(name: string, request: { source: string }) {
    if (name === 'clone') await beforeClone(request.source);
    return { pool: 'pool', size: BLOCK_SIZE, encrypted: false, blocks: [], data: Buffer.alloc(0) };
  }
  const parts = { rows, clock: source.clock, host: { call }, signal: t.signal };
  const captures = new Captures(parts as unknown as CapturesParts);
  await create('vol-old');
  await captures.takeMissing();
  const first = await captures.list();
  beforeClone = async (volume) =>
    volume === 'vol-old' && create('vol-new').then(() => captures.takeMissing());
  assert.deepEqual(await captures.take(true), { obsolete: first, failed: [], captured: ['vol-old'] });
  assert.deepEqual((await captures.list()).map(({ disk }) => disk).sort(), ['vol-new', 'vol-old', 'vol-old']);
});

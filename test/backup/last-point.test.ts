/** A recovery point that may be the server's last must not take a silent HSM's image for current. */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { bindBackup } from '../../src/backup/start.ts';
import type { BackupSource } from '../../src/backup/write/source.ts';
import { ClusterImages } from '../../src/cloudhsm/operator/cluster-images.ts';
import { loadSettings } from '../../src/settings/settings.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { BACKUP_KEY } from './in-memory.ts';

const ignore = (): undefined => undefined;
const cluster = { id: 'cluster-a', account: '1', state: 'ACTIVE', hsms: [{ id: 'hsm-a', state: 'ACTIVE' }] };
const image = { clusterId: cluster.id, created: 1, content: { changes: { 'hsm-a': 3 } } };

/** Returns the images of a server with one cluster, whose HSM has not reported. */
function withSilentHsm(data: string): ClusterImages {
  const parts = {
    rows: {
      scanPastDamage: async (_table: unknown, _prefix: string, { after }: { after?: string } = {}) =>
        after ? [] : [{ id: `1/us-east-1/${cluster.id}`, value: cluster }],
    },
    host: { status: ignore, state: ignore },
    images: { recordList: ignore, refresh: ignore },
    reverts: { find: async () => ({ reverted: new Set() }) },
  };
  return new ClusterImages(parts as never, data);
}

/** Binds the backup of a single server, with no writer. `staleClusters` does the HSM step of a point. */
async function setUp(t: TestContext) {
  const folder = await temporaryFolder();
  const closing = new AsyncDisposableStack();
  t.after(() => closing.disposeAsync().then(folder.remove));
  const flags = { data: join(folder.path, 'data'), backup: join(folder.path, 'backup') };
  const settings = loadSettings({ flags, env: {}, cwd: folder.path });
  const handOver = { isPaused: false };
  const source = Promise.withResolvers<BackupSource>();
  const { cleanStop } = await bindBackup({
    settings,
    live: { current: settings },
    closing,
    handOver,
    clusters: withSilentHsm(settings.data),
    commits: { createBackup: (parts: { source: BackupSource }) => source.resolve(parts.source) },
    deployment: { stopsClients: true, snapshotOwner: ignore, recoverSnapshots: ignore },
    seal: async () => ({ BackupKey: BACKUP_KEY }),
    audit: { journal: {} },
    tree: {},
    hsmHost: {},
  } as never);
  async function staleClusters(): Promise<readonly string[]> {
    const options = { renew: false, isOnDemand: true, save: () => assert.fail() };
    const { stale } = await (await source.promise).clusters.take([image] as never, options);
    return stale.map(({ problem }) => problem);
  }
  return { cleanStop, handOver, staleClusters };
}

test('a silent HSM counts as stale once a stop has only its last recovery point left', async (t) => {
  const { cleanStop, staleClusters } = await setUp(t);
  assert.deepEqual(await staleClusters(), []);
  await cleanStop.begin();
  assert.deepEqual(await staleClusters(), ['An HSM does not respond.']);
});

test('a silent HSM counts as stale while the server is paused for a hand-over', async (t) => {
  const { handOver, staleClusters } = await setUp(t);
  handOver.isPaused = true;
  assert.deepEqual(await staleClusters(), ['An HSM does not respond.']);
});

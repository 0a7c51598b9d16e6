/** Which images of other machines reach the repository, and what a tenant learns if none does. */

import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { type TestContext, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import type { ClusterRecord } from '../../src/cloudhsm/cluster.ts';
import { RemoteImages } from '../../src/cloudhsm/images/remote-images.ts';
import type { HsmHosts } from '../../src/keys/hsm-host/hosts.ts';

const BYTES = Buffer.from('image');
const STATED = { size: BYTES.length, keys: 0, sha256: hash('sha256', BYTES, 'buffer') };

const clusterOf = (id: string, account = 'own') =>
  ({
    id,
    account,
    state: 'ACTIVE',
    elsewhere: 'm',
    hsms: [{ id, state: 'ACTIVE' }],
  }) as unknown as ClusterRecord;

/** The machine answers at once, so every fetch has ended after one `setImmediate`. */
function setUp(
  t: TestContext,
  call: (name: string, request: { hsmId: string }) => Promise<object>,
  repository = {},
) {
  const now = performance.now() + 60_000;
  t.mock.method(performance, 'now', () => now);
  const host = {
    isLeading: true,
    find: () => ({ backupTarget: { kind: 'server' } }),
    state: () => 'active',
    status: () => ({ changes: 1 }),
    call,
  } as unknown as HsmHosts;
  const images = new RemoteImages({ host, clock: { now: () => 0 } });
  images.repository = {
    images: [],
    refusesInOutage: true,
    isFailing: false,
    isOnDataDisk: false,
    read: async () => undefined,
    wake: () => undefined,
    ...repository,
  };
  async function fetch(...clusters: ClusterRecord[]) {
    for (const cluster of clusters) images.refresh(cluster);
    await setImmediate();
    return images.whyNotBackedUp(clusters.at(-1)) ?? 'fetched';
  }
  return { images, fetch };
}

test('an image that does not match its hash is given to no point', async (t) => {
  const { images, fetch } = setUp(t, async () => ({ ...STATED, part: Buffer.from('other') }));
  assert.match(await fetch(clusterOf('a')), /does not match its hash/);
  assert.equal(await images.take(clusterOf('a'), undefined, () => assert.fail()), undefined);
});

test('an account that has reached its rate limit sends no more images, but other accounts do', async (t) => {
  const asked: string[] = [];
  const { fetch } = setUp(t, async (name, { hsmId }) => {
    asked.push(`${name} ${hsmId}`);
    if (hsmId !== 'huge') return { ...STATED, part: BYTES };
    return name === 'makeImage' ? { ...STATED, size: 129 * 2 ** 20 } : Promise.reject(new Error('lost'));
  });
  assert.match(await fetch(clusterOf('huge'), clusterOf('concurrent')), /too many images/);
  assert.match(await fetch(clusterOf('later')), /too many images/);
  assert.deepEqual(asked, ['makeImage huge', 'makeImage concurrent', 'readImage huge']);
  assert.equal(await fetch(clusterOf('foreign', 'other')), 'fetched');
});

test('if the operator accepts keys without a backup, they are created with a warning', async (t) => {
  const { images } = setUp(t, () => Promise.reject(new Error('lost')), {
    refusesInOutage: false,
    isFailing: true,
  });
  await images.awaitImage(clusterOf('a'));
  assert.match(images.whyNotBackedUp(clusterOf('a')) ?? '', /backup is failing/);
});

test('keys in a device do not count as backed up', (t) => {
  const { images } = setUp(t, () => assert.fail());
  assert.equal(
    images.whyNotBackedUp({ ...clusterOf('a'), device: 'token' }),
    'The keys are only in the hardware HSM token.',
  );
});

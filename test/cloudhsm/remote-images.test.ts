/** Which images of other machines reach the repository, and what a tenant learns if none does. */

import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { type TestContext, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import type { ClusterRecord } from '../../src/cloudhsm/model/cluster.ts';
import { hsmStates } from '../../src/keys/hsm/protocol/values.ts';
import { waitFor } from '../support/polling.ts';
import { clusterOf, type Script, scriptImages } from './scripted-images.ts';

const BYTES = Buffer.from('image');
const STATED = {
  size: BYTES.length,
  keys: 0,
  sha256: hash('sha256', BYTES, 'buffer'),
  handles: Buffer.alloc(0),
};

/** The machine answers at once, so every fetch has ended after one `setImmediate`. */
async function setUp(t: TestContext, call: Script['call'], more: Omit<Script, 'call'> = {}) {
  const images = await scriptImages(t, { call, ...more });
  const now = performance.now() + 60_000;
  t.mock.method(performance, 'now', () => now);
  async function fetch(...clusters: ClusterRecord[]) {
    for (const cluster of clusters) images.refresh(cluster);
    await setImmediate();
    return images.whyNotBackedUp(clusters.at(-1)) ?? 'fetched';
  }
  return { images, fetch };
}

test('an image that does not match its hash is given to no point', async (t) => {
  const { images, fetch } = await setUp(t, async () => ({ ...STATED, part: Buffer.from('other') }));
  assert.match(await fetch(clusterOf('a')), /does not match its hash/);
  assert.equal(await images.take(clusterOf('a'), undefined, () => assert.fail()), undefined);
});

test('an account that has reached its rate limit sends no more images, but other accounts do', async (t) => {
  const asked: string[] = [];
  const { fetch } = await setUp(t, async (name, { hsmId }) => {
    asked.push(`${name} ${hsmId}`);
    if (hsmId !== 'huge') return { ...STATED, part: BYTES };
    return name === 'makeImageWithKeys'
      ? { ...STATED, size: 129 * 2 ** 20 }
      : Promise.reject(new Error('lost'));
  });
  assert.match(await fetch(clusterOf('huge'), clusterOf('concurrent')), /too many images/);
  assert.match(await fetch(clusterOf('later')), /too many images/);
  assert.deepEqual(asked, ['makeImageWithKeys huge', 'makeImageWithKeys concurrent', 'readImage huge']);
  assert.equal(await fetch(clusterOf('foreign', 'other')), 'fetched');
});

test('if the operator accepts keys without a backup, they are created with a warning', async (t) => {
  const { images } = await setUp(t, () => Promise.reject(new Error('lost')), {
    repository: { refusesInOutage: false, isFailing: true },
  });
  await images.awaitKey(clusterOf('a'), '0'.repeat(16));
  assert.match(images.whyNotBackedUp(clusterOf('a')) ?? '', /backup is failing/);
});

test('keys in a device do not count as backed up', async (t) => {
  const { images } = await setUp(t, () => assert.fail());
  assert.equal(
    images.whyNotBackedUp({ ...clusterOf('a'), device: 'token' }),
    'The keys are only in the hardware HSM token.',
  );
});

/** Returns an image at which the cluster's HSM had made `changes`. */
const earlierImage = (changes: number) => ({
  clusterId: 'a',
  backupId: 'backup-a',
  created: 0,
  copy: 'copy',
  content: { size: 1, sha256: '', keys: 0, hostOpens: false, changes: { a: changes } },
  remote: { target: 'server', machine: 'm' } as const,
});

test('an HSM whose count went back replaces no image', async (t) => {
  const call = async (name: string) => {
    assert.match(name, /^(?:describe|listKeys)$/);
    return { running: true, state: hsmStates.indexOf('active'), changes: 1, handles: Buffer.alloc(0) };
  };
  const { fetch } = await setUp(t, call, { repository: { images: [earlierImage(5)] } });
  await waitFor('the refusal', async () => /were reverted/.test(await fetch(clusterOf('a'))));
});

test('an image that a node fetched in an earlier term does not replace that of a later leader', async (t) => {
  const { images, fetch } = await setUp(t, async () => ({ ...STATED, part: BYTES }));
  assert.equal(await fetch(clusterOf('a')), 'fetched');
  images.beginTerm();
  const later = earlierImage(1);
  assert.equal(await images.take(clusterOf('a'), later, () => assert.fail('the image was replaced')), later);
});

test('no image is requested before the repository has been read', async (t) => {
  const call = t.mock.fn(async () => ({}));
  await (await setUp(t, call, { repository: { images: undefined } })).fetch(clusterOf('a'));
  assert.equal(call.mock.callCount(), 0);
});

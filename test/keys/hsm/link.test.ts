import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { makePair } from '../../../src/base/processes/socket-pair.ts';
import { toHsm } from '../../../src/keys/hsm/protocol/host-messages.ts';
import { HsmLink } from '../../../src/keys/hsm/protocol/link.ts';

test('each call has its own deadline, which does not delay later ones', async () => {
  const [near, far] = await makePair();
  far.resume();
  const link = new HsmLink(near, toHsm, { pauseWhenBlocked: true, deadlineMs: 20 });
  let ended = false;
  const long = link.call('readBackup', { offset: 0, length: 1 }, 60_000).finally(() => {
    ended = true;
  });
  long.catch(() => undefined);
  await assert.rejects(link.call('describe', {}), { code: 'unavailable', message: /in time/ });
  assert.equal(ended, false);
  link.close();
  far.destroy();
  await assert.rejects(long, { code: 'unavailable', message: /closed/ });
});

test('the first of many calls are sent while the others are encoded', async () => {
  const [near, far] = await makePair();
  far.resume();
  const link = new HsmLink(near, toHsm, { pauseWhenBlocked: true });
  const calls: Promise<unknown>[] = [];
  const call = (count: number) => {
    for (let i = 0; i < count; i += 1) calls.push(link.call('describe', {}));
    return near.bytesWritten;
  };
  assert.equal(call(7), 0);
  const early = call(1);
  assert.ok(early > 0);
  assert.equal(call(20), early);
  await once(far, 'data');
  const ended = Promise.allSettled(calls);
  link.close();
  far.destroy();
  assert.equal((await ended).length, 28);
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { BackupState } from '../../src/backup/write/backup.ts';
import { BulkSpace } from '../../src/backup/write/bulk-space.ts';
import { MIB } from '../../src/base/lru-cache.ts';
import { claimingBody } from '../../src/s3/model/writing/bulk-work.ts';

function setUp(bytes: number) {
  const clock = { time: 10_000, now: () => clock.time };
  const backup: { state: Pick<BackupState, 'space' | 'shortfall'> } = {
    state: { space: { bytes, time: 0 } },
  };
  const space = new BulkSpace(clock, () => backup.state);
  return { clock, backup, space, refusalOf: (planned: number) => space.claim().add(0, planned) };
}

test('content counts until a later measurement includes it, and a claim until its call ends', () => {
  const { backup, space, refusalOf } = setUp(100);
  space.count(60);
  {
    using claim = space.claim();
    assert.equal(claim.add(30), undefined);
    assert.deepEqual([refusalOf(10), refusalOf(11)], [undefined, 'full']);
  }
  backup.state = { space: { bytes: 100, time: 9999 } };
  assert.deepEqual([refusalOf(40), refusalOf(41)], [undefined, 'full']);
  backup.state = { space: { bytes: 100, time: 11_000 } };
  assert.equal(refusalOf(100), undefined);
});

test('bulk work waits for the first measurement and while content is behind, but not for a clock that was set back', () => {
  const { clock, backup, space, refusalOf } = setUp(100);
  space.count(100);
  clock.time = 0;
  assert.equal(refusalOf(1), undefined);
  backup.state = { ...backup.state, shortfall: { since: 0, bytes: {} } };
  assert.equal(refusalOf(1), 'full');
  backup.state = {};
  assert.equal(refusalOf(1), 'unmeasured');
});

test('a stalled upload holds little space, and is refused when its rest no longer fits', async () => {
  const { space, refusalOf } = setUp(10 * MIB);
  const body = {
    length: 8 * MIB,
    trailers: new Map(),
    async *[Symbol.asyncIterator]() {
      yield* [Buffer.alloc(1), Buffer.alloc(2 * MIB)];
    },
  };
  const pieces = claimingBody(body, space.claim())[Symbol.asyncIterator]();
  await pieces.next();
  assert.equal(refusalOf(9 * MIB), undefined);
  space.count(5 * MIB);
  await assert.rejects(pieces.next(), { code: 'BackupNotReady' });
});

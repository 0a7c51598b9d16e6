import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CommitDelay } from '../../../src/platform/audit/journal/commit-delay.ts';

test('a write waits briefly for as many events as recent writes had', async () => {
  const commitDelay = new CommitDelay();
  const write = async (events: unknown[]): Promise<boolean> => {
    let begun = false;
    const waited = commitDelay.waitFor(events).then(() => {
      begun = true;
    });
    await Promise.resolve();
    await Promise.resolve();
    const atOnce = begun;
    if (!atOnce) {
      events.push('another');
      commitDelay.notify(events.length);
    }
    await waited;
    return atOnce;
  };
  assert.equal(await write(['a']), true, 'a client alone waits for nobody');
  assert.equal(await write(['a', 'b', 'c', 'd']), true);
  assert.equal(await write(['a', 'b', 'c', 'd']), true);
  const few = ['a', 'b'];
  assert.equal(await write(few), false);
  assert.equal(few.length, 3);
});

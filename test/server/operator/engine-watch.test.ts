import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EngineWatch } from '../../../src/server/operator/engine-watch.ts';

test('a server is not ready while engines are down or unresponsive', () => {
  const watch = new EngineWatch();
  assert.equal(watch.unready, undefined);
  watch.silent('slow', true);
  assert.equal(watch.unready, 'an engine does not answer');
  watch.lost('slow');
  assert.equal(watch.unready, 'an engine is being started again');
  watch.opened('slow');
  assert.equal(watch.unready, undefined);
  watch.silent('fast', true);
  watch.silent('fast', false);
  assert.equal(watch.unready, undefined);
});

test('restart counts come from the supervisor, not from the API process', () => {
  const watch = new EngineWatch();
  watch.started('fast', 3);
  watch.opened('fast');
  watch.started('slow', 0);
  watch.opened('slow');
  assert.deepEqual(watch.states(), [
    { lane: 'fast', restarts: 3 },
    { lane: 'slow', restarts: 0 },
  ]);
});

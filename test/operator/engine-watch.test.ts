import assert from 'node:assert/strict';
import { test } from 'node:test';
import { makePair } from '../../src/base/processes/socket-pair.ts';
import { routesOf, serveApiProcess } from '../../src/keys/engine/api-process-connection.ts';
import { EngineWatch } from '../../src/operator/engine-watch.ts';
import { connectEngines, EnginePairs } from '../../src/server/api-process/engines.ts';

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

test('an engine that leaves a call unanswered is reported, unless the key host is the cause', async (t) => {
  let now = 0;
  t.mock.method(performance, 'now', () => now);
  const pairs = new EnginePairs();
  const { engine, watch } = connectEngines(pairs, () => undefined);
  t.after(() => engine.close());
  const [received, reply] = [Promise.withResolvers<void>(), Promise.withResolvers<{ signature: Buffer }>()];
  const routes = routesOf({
    hello: () => ({ lane: 1, epoch: 1, sealed: false }),
    signStatement() {
      received.resolve();
      return reply.promise;
    },
  });
  const [near, far] = await makePair();
  serveApiProcess(far, routes, () => undefined, 'slow');
  pairs.give('slow', near, 0);
  const call = engine.call('signStatement', { purpose: '', digest: Buffer.alloc(32) });
  await received.promise;
  assert.equal(watch.stall, undefined);
  now = 6000;
  assert.equal(watch.stall, 'the slow engine does not answer calls in time');
  watch.keyHost('the key host is unreachable');
  assert.equal(watch.stall, undefined);
  watch.keyHost(undefined);
  reply.resolve({ signature: Buffer.alloc(64) });
  await call;
  assert.equal(watch.stall, undefined);
});

import assert from 'node:assert/strict';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { RemoteEngines } from '../../../src/server/key-host/remote-engines.ts';

test('engines stop once, and a lane that opens afterwards is closed instead of given to the API process', async (t) => {
  const opened = Promise.withResolvers<PassThrough>();
  const connection = { call: async () => ({}), openLane: () => opened.promise, ended: t.signal };
  const onPair = t.mock.fn((_lane: string, socket: Socket) => socket.destroy());
  const onStop = t.mock.fn();
  const parts = { id: 1, connection: () => connection as never, onProblem: () => undefined, onStop };
  const engines = new RemoteEngines({ onPair } as never, parts);
  await turn();
  await engines.stop();
  await engines.stop();
  const lane = new PassThrough();
  opened.resolve(lane);
  await once(lane, 'close');
  assert.deepEqual([onPair.mock.callCount(), onStop.mock.callCount()], [0, 1]);
});

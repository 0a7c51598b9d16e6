import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { makePair } from '../../../src/base/processes/socket-pair.ts';

test('concurrent pairs are connected correctly, and keep early data', async () => {
  const pairs = await Promise.all(Array.from({ length: 8 }, makePair));
  for (const [index, [near]] of pairs.entries()) await new Promise((done) => near.write(`to ${index}`, done));
  for (const [index, [near, far]] of pairs.entries()) {
    const [chunk] = (await once(far.resume(), 'data')) as [Buffer];
    assert.equal(chunk.toString(), `to ${index}`);
    near.destroy();
    far.destroy();
  }
});

test('this process reads nothing from an end that it passes on, and the child inherits no other', async () => {
  const [given, kept] = await makePair();
  await new Promise((done) => kept.write('secret', done));
  await setImmediate();
  await setImmediate();
  const child = spawn('/bin/cat', [], { stdio: [given, 'pipe', 'inherit'] });
  given.destroy();
  // The child's input ends only if it has no copy of this end.
  kept.destroy();
  assert.equal(await text(child.stdout), 'secret');
});

test('sending many sockets to a child leaks no listeners', async () => {
  const child = spawn(process.execPath, ['-e', 'process.on("message", (_, socket) => socket.destroy())'], {
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  });
  const before = child.listenerCount('exit');
  for (let sent = 0; sent < 3; sent += 1) {
    const [near, far] = await makePair();
    child.send({}, far);
    await once(near.resume(), 'close');
  }
  assert.equal(child.listenerCount('exit'), before);
  child.disconnect();
  await once(child, 'exit');
});

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { makePair } from '../../../src/base/processes/socket-pair.ts';

test('concurrent pairs are connected correctly, keep early data, and leave no file', async () => {
  const temporary = process.env.TMPDIR;
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-test-'));
  process.env.TMPDIR = folder;
  try {
    const pairs = await Promise.all(Array.from({ length: 8 }, makePair));
    for (const [index, [near]] of pairs.entries()) near.write(`to ${index}`);
    await sleep(20);
    for (const [index, [near, far]] of pairs.entries()) {
      far.resume();
      const [chunk] = (await once(far, 'data')) as [Buffer];
      assert.equal(chunk.toString(), `to ${index}`);
      near.destroy();
      far.destroy();
    }
    assert.deepEqual(readdirSync(folder), []);
  } finally {
    if (temporary === undefined) delete process.env.TMPDIR;
    else process.env.TMPDIR = temporary;
    rmSync(folder, { recursive: true });
  }
});

test('a temporary folder with a long name works', async () => {
  const temporary = process.env.TMPDIR;
  process.env.TMPDIR = join(tmpdir(), 'x'.repeat(120));
  try {
    for (const end of await makePair()) end.destroy();
  } finally {
    if (temporary === undefined) delete process.env.TMPDIR;
    else process.env.TMPDIR = temporary;
  }
});

test('a temporary folder that cannot be written is named', async () => {
  const temporary = process.env.TMPDIR;
  process.env.TMPDIR = '/no-such-folder';
  try {
    await assert.rejects(makePair(), /TMPDIR names \/no-such-folder, which is not a writable folder/);
  } finally {
    if (temporary === undefined) delete process.env.TMPDIR;
    else process.env.TMPDIR = temporary;
  }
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

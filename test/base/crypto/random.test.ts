import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { test } from 'node:test';
import { fillRandom, randomBelow, randomBytes, randomUUID } from '../../../src/base/crypto/random.ts';
import { replaceBuiltin } from '../../support/replace-builtin.ts';

/** Makes the kernel fill each read with the next of these bytes. */
const kernelReturns = (...bytes: number[]): Disposable =>
  replaceBuiltin(fs, 'readSync', (_fd: number, target: Uint8Array, at: number, size: number) => {
    target.fill(bytes.shift() ?? assert.fail('too many reads'), at, at + size);
    return size;
  });

test('exactly the requested range is filled, also if that takes several reads', () => {
  using _ = kernelReturns(1, 2);
  assert.deepEqual(
    fillRandom(Buffer.alloc(310), 4, 304),
    Buffer.concat([Buffer.alloc(4), Buffer.alloc(256, 1), Buffer.alloc(44, 2), Buffer.alloc(6)]),
  );
});

test('random bytes share no memory with other buffers', () => {
  assert.equal(randomBytes(32).buffer.byteLength, 32);
});

test('an integer is below its limit, and values that would bias it are rejected', () => {
  for (const limit of [0, 1.5, 2 ** 48 + 1]) assert.throws(() => randomBelow(limit), RangeError);
  using _ = kernelReturns(0xff, 0x01, 0xff);
  assert.equal(randomBelow(10), 0x0101_0101_0101 % 10);
  assert.equal(randomBelow(2 ** 48), 2 ** 48 - 1);
});

test('a UUID has version 4', () => {
  using _ = kernelReturns(0xff, 0);
  assert.equal(randomUUID(), 'ffffffff-ffff-4fff-bfff-ffffffffffff');
  assert.equal(randomUUID(), '00000000-0000-4000-8000-000000000000');
});

test('on Windows, random bytes need no device', () => {
  const module = new URL('../../../src/base/crypto/random.ts', import.meta.url);
  const script = `
    const fs = require('node:fs');
    const { openSync } = fs;
    fs.openSync = (path, ...rest) => openSync(path === '/dev/urandom' ? '/missing' : path, ...rest);
    Object.defineProperty(process, 'platform', { value: 'win32' });
    import('${module}').then(({ fillRandom }) => console.log(fillRandom(Buffer.alloc(20), 2, 18).toString('hex')));`;
  const printed = execFileSync(process.execPath, ['--eval', script], { encoding: 'utf8' });
  assert.match(printed, /^0000(?!0{32})[0-9a-f]{32}0000\n$/);
});

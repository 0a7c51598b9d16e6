import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { createSealer, type Sealer } from '../../src/s3/envelope/chunk-sealer.ts';
import { CHUNK_SIZE } from '../../src/s3/envelope/layout.ts';

const key = randomBytes(32);

function sealInPieces(sealer: Sealer, plaintext: Buffer, pieceSize: number): Buffer {
  const sealed: Buffer[] = [];
  for (let at = 0; at < plaintext.length; at += pieceSize)
    sealed.push(...sealer.push(plaintext.subarray(at, at + pieceSize)));
  return Buffer.concat([...sealed, ...sealer.finish()]);
}

test('a stream is encrypted to the same bytes, whether or not its length is known', () => {
  const aroundChunks = [1, 2, 3].flatMap((chunks) => [-1, 0, 1].map((more) => chunks * CHUNK_SIZE + more));
  for (const length of [0, 1, ...aroundChunks]) {
    const plaintext = randomBytes(length);
    const expected = sealInPieces(createSealer(key, undefined), plaintext, CHUNK_SIZE);
    for (const pieceSize of [1000, CHUNK_SIZE / 4, CHUNK_SIZE, CHUNK_SIZE + 1, 4 * CHUNK_SIZE]) {
      const sealed = sealInPieces(createSealer(key, length), plaintext, pieceSize);
      assert.ok(sealed.equals(expected), `${length} bytes in pieces of ${pieceSize}`);
    }
  }
});

test('a stream with another length than announced is refused', () => {
  for (const length of [CHUNK_SIZE, 2 * CHUNK_SIZE - 1, 2 * CHUNK_SIZE + 1])
    assert.throws(
      () => sealInPieces(createSealer(key, 2 * CHUNK_SIZE), Buffer.alloc(length), 1000),
      RangeError,
    );
});

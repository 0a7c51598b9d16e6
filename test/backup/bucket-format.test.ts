import assert from 'node:assert/strict';
import { createSecretKey, hash, randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { test } from 'node:test';
import {
  CHUNK_SIZE,
  HEADER_SIZE,
  Layout,
  matchesHash,
  RepositoryCipher,
} from '../../src/backup/repository/cipher.ts';
import { backupKeyOf } from '../../src/keys/seal/file/backup-key.ts';
import { loadSettings } from '../../src/settings/settings.ts';

const vectors = JSON.parse(readFileSync(new URL('../vectors/backup-bucket.json', import.meta.url), 'utf8'));
const key = backupKeyOf({ root: createSecretKey(vectors.rootKey, 'hex'), hostSecrets: new Map() });
const cipher = new RepositoryCipher({ generation: vectors.generation, key });

function decrypt(objectKey: string, object: Buffer): Buffer | undefined {
  const layout = new Layout(objectKey, object.length);
  return cipher.decrypt(
    objectKey,
    object.subarray(0, HEADER_SIZE),
    layout,
    0,
    object.subarray(HEADER_SIZE, layout.outlineAt),
  );
}

test('keys, names and objects match the vectors', async () => {
  assert.equal(key, vectors.backupKey);
  assert.equal(cipher.encryptName(vectors.name).toString('base64url'), vectors.encryptedName);
  assert.equal(cipher.decryptName(Buffer.from(vectors.encryptedName, 'base64url')), vectors.name);
  assert.equal(vectors.objects.length, 4);
  for (const { objectKey, fill, size, outline, sha256 } of vectors.objects) {
    const file = Buffer.alloc(size, fill);
    const parts = [file.subarray(0, 7), file.subarray(7)];
    const object = await buffer(
      cipher.encrypt(objectKey, parts, () => outline, Buffer.from(vectors.salt, 'hex')),
    );
    assert.equal(hash('sha256', object), sha256);
    assert.ok(decrypt(objectKey, object)?.equals(file));
    assert.ok(await matchesHash(objectKey, Readable.from([object.subarray(0, -5), object.subarray(-5)])));
  }
});

test('a file round-trips and gives the same object, however its input is split', async () => {
  const salt = Buffer.from(vectors.salt, 'hex');
  const encrypt = (parts: Iterable<Buffer>) => buffer(cipher.encrypt('ranges/1', parts, () => '', salt));
  function* split(file: Buffer, partSize: number): Generator<Buffer> {
    for (let at = 0; at < file.length; at += partSize) {
      yield file.subarray(at, at + partSize);
      yield Buffer.alloc(0);
    }
  }
  const boundaries = [CHUNK_SIZE, 2 * CHUNK_SIZE].flatMap((size) => [size - 1, size, size + 1]);
  for (const size of [0, 1, ...boundaries, 3 * CHUNK_SIZE + 7]) {
    const file = randomBytes(size);
    const object = await encrypt([file]);
    assert.ok(decrypt('ranges/1', object)?.equals(file), `${size} bytes`);
    for (const partSize of [1000, CHUNK_SIZE / 2, ...boundaries])
      assert.ok(object.equals(await encrypt(split(file, partSize))), `${size} bytes in parts of ${partSize}`);
  }
});

test('an object that is renamed, reordered or cut at a chunk does not decrypt', async () => {
  const object = await buffer(cipher.encrypt('ranges/1', [randomBytes(3 * CHUNK_SIZE)], () => ''));
  const layout = new Layout('ranges/1', object.length);
  const withChunks = (...indexes: number[]) =>
    Buffer.concat([
      object.subarray(0, HEADER_SIZE),
      ...indexes.map((i) => object.subarray(layout.chunkAt(i), layout.chunkAt(i + 1))),
      object.subarray(layout.hashAt),
    ]);
  assert.ok(decrypt('ranges/1', withChunks(0, 1, 2)));
  assert.ok(!decrypt('ranges/2', object));
  assert.ok(!decrypt('ranges/1', withChunks(1, 0, 2)));
  assert.ok(!decrypt('ranges/1', withChunks(0, 1)));
});

test('a repository in a bucket needs an endpoint, and a prefix apart from the objects', () => {
  const load = (flags: Record<string, string>) => () => loadSettings({ flags, env: {}, cwd: '/' });
  assert.throws(load({ backup: 's3://bucket' }), /backup-endpoint must name the store/);
  assert.throws(load({ objectsEndpoint: 'https://a' }), /objects-endpoint needs objects/);
  const both = {
    backupEndpoint: 'https://a',
    objectsEndpoint: 'https://a',
    objectsCredentials: '/c',
    objects: 's3://bucket/a',
  };
  assert.throws(load({ ...both, backup: 's3://bucket/a/b' }), /separate prefixes/);
  assert.equal(load({ ...both, backup: 's3://bucket/ab/' })().backup, 's3://bucket/ab');
});

import assert from 'node:assert/strict';
import { createSecretKey, hash } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { test } from 'node:test';
import { canonicalContext } from '../../src/base/aws/encryption-context.ts';
import { unwrapDataKey, wrapDataKey } from '../../src/keys/engine/algorithms/s3-root/data-key.ts';
import { encodeBinding } from '../../src/keys/engine/protocol/binding.ts';
import { BucketKey } from '../../src/s3/envelope/bucket-key.ts';
import { ChunkSealer } from '../../src/s3/envelope/chunk-sealer.ts';
import { encodeHeader } from '../../src/s3/envelope/layout.ts';
import { encodeManifest, type Manifest, parseManifest } from '../../src/s3/envelope/manifest.ts';
import { ObjectKey } from '../../src/s3/envelope/object-key.ts';
import {
  encodePartList,
  openPartMetadata,
  openPartSums,
  parsePartList,
  sealPartMetadata,
  sealPartSums,
} from '../../src/s3/envelope/part-list.ts';
import { s3RootBinding } from '../../src/s3/envelope/s3-root.ts';
import { hex, readVectors } from '../support/vectors.ts';
import { pattern, read, temporaryFolder } from './object-file.ts';

interface Named {
  readonly name: string;
  readonly bucket: string;
  readonly key: string;
  readonly version: string;
  readonly generation: string;
}
interface ObjectVector extends Named {
  readonly dataKey: string;
  readonly objectKey: string;
  readonly wrappedObjectKey: string;
  readonly size: number;
  readonly manifest: string;
  readonly salt: string;
  readonly sealedManifest: string;
  readonly fileSha256: string;
}
interface HeadVector extends Named {
  readonly bucketKey: string;
  readonly json: string;
  readonly sealed: string;
}
interface DataKeyVector {
  readonly name: string;
  readonly root: string;
  readonly rootId: string;
  readonly nonce: string;
  readonly dataKey: string;
  readonly arn: string;
  readonly wrapped: string;
}
interface PackVector {
  readonly name: string;
  readonly places: readonly { readonly object: string; readonly at: number; readonly size: number }[];
  readonly hex: string;
}
interface PartListVector extends Named {
  readonly bucketKey: string;
  readonly objectKey: string;
  readonly parts: readonly {
    readonly generation: string;
    readonly number: number;
    readonly size: number;
    readonly json: string;
    readonly sealed: string;
  }[];
  readonly sums: string;
  readonly list: string;
  readonly file: string;
}
interface TwoLayersVector extends Named {
  readonly innerKey: string;
  readonly outerKey: string;
  readonly size: number;
  readonly file: string;
}
interface Vectors {
  readonly twoLayers: readonly TwoLayersVector[];
  readonly partLists: readonly PartListVector[];
  readonly objects: readonly ObjectVector[];
  readonly packs: readonly PackVector[];
  readonly heads: readonly HeadVector[];
  readonly dataKeys: readonly DataKeyVector[];
}
const vectors = readVectors<Vectors>('stored-object');
const bindingOf = ({ bucket, key, version, generation }: Named) => ({
  bucket,
  key,
  version,
  generation: hex(generation),
});

test('there are vectors of stored objects', () => {
  const { objects, packs, heads, dataKeys, partLists, twoLayers } = vectors;
  const counts = [objects, packs, heads, dataKeys, partLists, twoLayers].map(({ length }) => length);
  assert.deepEqual(counts, [4, 1, 2, 1, 1, 1]);
});

for (const vector of vectors.objects) {
  test(`stored object vector: ${vector.name}`, async () => {
    await using folder = await temporaryFolder();
    const binding = bindingOf(vector);
    const known = ObjectKey.insecureFromBytes(hex(vector.objectKey));
    assert.equal(known.wrap(hex(vector.dataKey), binding).toString('hex'), vector.wrappedObjectKey);
    const key = ObjectKey.unwrap(hex(vector.dataKey), hex(vector.wrappedObjectKey), binding);
    assert.ok(key);
    const { key: streamKey, commitment } = key.streamKey(hex(vector.salt));
    const header = encodeHeader(hex(vector.salt), commitment);
    const manifest: Manifest | undefined = parseManifest(Buffer.from(vector.manifest));
    assert.ok(manifest);
    assert.equal(encodeManifest(manifest).toString(), vector.manifest);
    const sealer = new ChunkSealer(streamKey);
    const sealed = [...sealer.push(pattern(vector.size)), ...sealer.finish()];
    const end = key.sealManifest(binding, header, encodeManifest(manifest));
    assert.equal(end.toString('hex'), vector.sealedManifest);
    const file = Buffer.concat([header, ...sealed, end]);
    assert.equal(hash('sha256', file, 'hex'), vector.fileSha256);
    await writeFile(folder.path('object'), file);
    const plaintext = await read(folder.path('object'), key, vector.size, { binding });
    assert.ok(plaintext.equals(pattern(vector.size)));
  });
}

for (const vector of vectors.twoLayers) {
  test(`stored object vector: ${vector.name}`, async () => {
    await using folder = await temporaryFolder();
    await writeFile(folder.path('object'), hex(vector.file));
    const [inner, outer] = [vector.innerKey, vector.outerKey].map((key) =>
      ObjectKey.insecureFromBytes(hex(key)),
    ) as [ObjectKey, ObjectKey];
    const options = { binding: bindingOf(vector) };
    const opened = await read(folder.path('object'), ObjectKey.join(inner, outer), vector.size, options);
    assert.ok(opened.equals(pattern(vector.size)));
    await assert.rejects(read(folder.path('object'), outer, vector.size, options), { code: 'altered' });
  });
}

for (const { name, places, hex: pack } of vectors.packs) {
  test(`pack vector: ${name}`, async () => {
    await using folder = await temporaryFolder();
    await writeFile(folder.path('pack'), hex(pack));
    for (const { object, ...place } of places) {
      const vector = vectors.objects.find((each) => each.name === object);
      assert.ok(vector);
      const key = ObjectKey.insecureFromBytes(hex(vector.objectKey));
      const options = { binding: bindingOf(vector), place: { pack: 'pack', ...place } };
      assert.ok((await read(folder.path('pack'), key, vector.size, options)).equals(pattern(vector.size)));
    }
    const hole = { pack: 'pack', at: 0, size: 120 };
    await writeFile(folder.path('pack'), Buffer.alloc(200));
    const nobodys = read(folder.path('pack'), ObjectKey.generate(), 10, { place: hole });
    await assert.rejects(nobodys, { code: 'missing' });
  });
}

for (const vector of vectors.partLists) {
  test(`part list vector: ${vector.name}`, async () => {
    await using folder = await temporaryFolder();
    const binding = bindingOf(vector);
    const objectKey = ObjectKey.insecureFromBytes(hex(vector.objectKey));
    const base64 = (text: string): string => hex(text).toString('base64');
    for (const { generation, json, sealed } of vector.parts) {
      const own = { ...binding, generation: hex(generation) };
      const head = openPartMetadata(objectKey, own, base64(sealed));
      assert.deepEqual(head, JSON.parse(json));
      assert.equal(sealPartMetadata(objectKey, own, head), base64(sealed));
      assert.throws(() => openPartMetadata(objectKey, binding, base64(sealed)), { code: 'altered' });
    }
    await writeFile(folder.path('list'), hex(vector.file));
    const listKey = new BucketKey(hex(vector.bucketKey)).partsKey(binding, 0);
    const size = Buffer.byteLength(vector.list);
    const list = parsePartList(await read(folder.path('list'), listKey, size, { binding }), binding);
    assert.equal(encodePartList(list).toString(), vector.list);
    const parts = vector.parts.map(({ generation, number, size: bytes }) => ({
      generation,
      number,
      size: bytes,
    }));
    assert.deepEqual(list.parts, parts);
    const sums = openPartSums(objectKey, binding, list.sums ?? '');
    assert.deepEqual(sums, JSON.parse(vector.sums));
    assert.equal(sealPartSums(objectKey, binding, sums), list.sums);
  });
}

for (const vector of vectors.heads) {
  test(`stored object vector: ${vector.name}`, () => {
    const key = new BucketKey(hex(vector.bucketKey));
    const head = key.openMetadata(bindingOf(vector), hex(vector.sealed));
    assert.deepEqual(head, JSON.parse(vector.json));
    assert.equal(key.sealMetadata(bindingOf(vector), head).toString('hex'), vector.sealed);
    assert.throws(() => key.openMetadata({ ...bindingOf(vector), key: 'other' }, hex(vector.sealed)), {
      code: 'altered',
    });
  });

  test(`stored object vector: ${vector.name}, under a later bucket key`, () => {
    const [binding, head, first] = [bindingOf(vector), JSON.parse(vector.json), Buffer.alloc(32)];
    const key = new BucketKey(first, hex(vector.bucketKey));
    const sealed = key.sealMetadata(binding, head);
    assert.equal(sealed.toString('hex'), `4c484255434b45544b45593100000001${vector.sealed}`);
    assert.deepEqual(key.openMetadata(binding, sealed), head);
    assert.deepEqual(key.openMetadata(binding, new BucketKey(first).sealMetadata(binding, head)), head);
    assert.throws(() => new BucketKey(first).openMetadata(binding, sealed), { code: 'altered' });
  });
}

for (const vector of vectors.dataKeys) {
  test(`stored object vector: ${vector.name}`, () => {
    const binding = s3RootBinding('111122223333', { id: vector.rootId });
    const root = {
      token: Buffer.alloc(0),
      encodedBinding: encodeBinding(binding),
      binding,
      secret: createSecretKey(hex(vector.root)),
    };
    const context = canonicalContext({ 'aws:s3:arn': vector.arn });
    const wrapped = wrapDataKey(root, hex(vector.nonce), hex(vector.dataKey), context);
    assert.equal(wrapped.toString('hex'), vector.wrapped);
    assert.equal(unwrapDataKey(root, wrapped, context).toString('hex'), vector.dataKey);
  });
}

import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import type { StructureShape } from '../../../src/base/aws/shape.ts';
import { operations } from '../../../src/base/aws/shapes/kms.ts';
import { compileDecoder } from '../../../src/platform/api/json/decode.ts';
import { compileEncoder } from '../../../src/platform/api/json/encode.ts';

test('blobs are base64, timestamps epoch seconds, absent members left out', () => {
  const encode = compileEncoder(operations.CreateKey.output ?? assert.fail());
  const text = encode({
    KeyMetadata: { KeyId: 'a"b', CreationDate: 1_700_000_000_250, Enabled: true, Description: undefined },
    Unknown: 1,
  });
  assert.equal(text, '{"KeyMetadata":{"KeyId":"a\\"b","CreationDate":1700000000.25,"Enabled":true}}');
  assert.equal(
    compileEncoder(operations.Encrypt.output ?? assert.fail())({
      CiphertextBlob: new Uint8Array([1, 2, 3]).subarray(1),
    }),
    '{"CiphertextBlob":"AgM="}',
  );
});

test('a value that does not fit its shape is an internal error', () => {
  const encode = compileEncoder(operations.Encrypt.output ?? assert.fail());
  for (const output of [null, { KeyId: 1 }, { CiphertextBlob: 'text' }]) {
    assert.throws(() => encode(output), TypeError);
  }
});

test('values survive encoding and decoding', async () => {
  const shape: StructureShape = {
    type: 'structure',
    members: {
      S: { type: 'string' },
      B: { type: 'blob' },
      N: { type: 'integer' },
      T: { type: 'timestamp' },
      L: { type: 'list', member: { type: 'boolean' } },
      M: { type: 'map', key: { type: 'string' }, value: { type: 'string' } },
    },
    required: [],
  };
  const encode = compileEncoder(shape);
  const decode = compileDecoder(shape);
  const value = fc.record(
    {
      S: fc.string({ unit: 'grapheme' }),
      B: fc.uint8Array().map((bytes) => Buffer.from(bytes)),
      N: fc.integer(),
      T: fc.integer({ min: 0, max: 4_102_444_800_000 }),
      L: fc.array(fc.boolean()),
      M: fc.dictionary(fc.string(), fc.string(), { noNullPrototype: false }),
    },
    { requiredKeys: [] },
  );
  await fc.assert(
    fc.property(value, (original) => {
      const { M: map, ...rest } = decode(JSON.parse(encode(original)));
      const { M: originalMap, ...originalRest } = original;
      assert.deepEqual(rest, originalRest);
      assert.deepEqual(map && Object.entries(map), originalMap && Object.entries(originalMap));
    }),
    { seed: 12, numRuns: 200 },
  );
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { encode, Tagged } from 'cborg';
import type { StructureShape } from '../../../src/base/aws/shape.ts';
import { compileBody } from '../../../src/platform/api/rpc-v2-cbor/decode.ts';
import { compileOutput } from '../../../src/platform/api/rpc-v2-cbor/encode.ts';

const string = { type: 'string' } as const;
const shape: StructureShape = {
  type: 'structure',
  required: [],
  members: {
    Name: string,
    Count: { type: 'integer' },
    Data: { type: 'blob' },
    When: { type: 'timestamp' },
    Tags: { type: 'map', key: string, value: string },
    Parts: { type: 'list', member: { type: 'structure', required: [], members: { Id: string } } },
  },
};
const read = compileBody(shape);
const cbor = (value: unknown) => Buffer.from(encode(value));

test('values survive CBOR encoding and decoding', () => {
  const value = {
    Name: 'é',
    Count: 7,
    Data: Buffer.from('c0ffee', 'hex'),
    When: Date.parse('2026-01-15T12:00:00.250Z'),
    Tags: { a: 'b' },
    Parts: [{ Id: 'x' }, {}],
  };
  const { Data, ...rest } = read(compileOutput(shape)({ ...value, Absent: 1, Extra: undefined }));
  assert.deepEqual({ ...rest, Data: Buffer.from(Data as Uint8Array) }, value);
  assert.deepEqual(read(Buffer.alloc(0)), {});
});

test('indefinite-length items, nulls and unknown members decode as they do in JSON', () => {
  // {_ "Name": null, "Count": 1, "Other": {1: 2}}, without the map that has a key of another type.
  const body = Buffer.from('bf644e616d65f665436f756e7401654f74686572a0ff', 'hex');
  assert.deepEqual(read(body), { Count: 1 });
  const tags = read(cbor(new Map([['Tags', new Map([['__proto__', 'x']])]]))).Tags as object;
  assert.deepEqual(Object.keys(tags), ['__proto__']);
});

test('invalid CBOR, and types that do not match the shape, are refused', () => {
  const bodies = [
    Buffer.from('ff', 'hex'),
    Buffer.from('a1', 'hex'),
    // A name that is not valid UTF-8.
    Buffer.from('a1644e616d6561ff', 'hex'),
    Buffer.alloc(100_000, 0x81),
    cbor([1]),
    cbor(new Map([[1, 2]])),
    cbor({ Name: 1 }),
    cbor({ Count: 1.5 }),
    cbor({ Count: 2n ** 60n }),
    cbor({ Data: 'text' }),
    cbor({ When: new Tagged(1, 'now') }),
    cbor({ When: new Tagged(2, 5) }),
    cbor({ Tags: [] }),
  ];
  for (const body of bodies)
    assert.throws(() => read(body), { code: 'SerializationException' }, body.subarray(0, 20).toString('hex'));
});

test('a very long name is refused', () => {
  const withName = (length: number) => cbor({ Tags: { ['a'.repeat(length)]: 'b' } });
  read(withName(16_383));
  assert.throws(() => read(withName(16_384)), { code: 'SerializationException' });
});

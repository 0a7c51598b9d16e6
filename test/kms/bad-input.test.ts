/**
 * For every operation, inputs that break the service model in one place each: a required member is missing, a
 * bound, a pattern or an enumeration is broken by one, a value has another type.
 */

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import type { Shape, StructureShape } from '../../src/base/aws/shape.ts';
import { operations } from '../../src/base/aws/shapes/kms.ts';
import { ServiceError } from '../../src/base/errors.ts';
import { compileDecoder } from '../../src/platform/api/json/decode.ts';
import { untypedTable } from '../../src/platform/database/table.ts';
import { startKms, type TestKms } from '../support/kms.ts';
import { validInput, validValue } from '../support/valid-input.ts';

interface Broken {
  readonly where: string;
  /** As in the request, before it is decoded. */
  readonly json: unknown;
  /**
   * The text that the message of the ValidationException must contain. Undefined for a
   * SerializationException.
   */
  readonly constraint?: string;
}

let kms: TestKms;
before(async () => {
  kms = await startKms();
});
after(() => kms.stop());

/** The JSON of a decoded value. */
function jsonOf(value: unknown): unknown {
  if (value instanceof Uint8Array) return Buffer.from(value).toString('base64');
  if (Array.isArray(value)) return value.map(jsonOf);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, jsonOf(each)]));
}

const wrongTypes: Readonly<Record<Shape['type'], readonly unknown[]>> = {
  string: [1, true, ['x'], { a: 'x' }],
  blob: [1, ['eA=='], 'x!'],
  integer: ['1', 1.5, 2 ** 31, [1]],
  long: ['1', 1.5, [1]],
  boolean: ['true', 1, {}],
  timestamp: ['now', true, []],
  list: ['x', { a: 'x' }],
  map: ['x', ['x']],
  structure: ['x', ['x']],
};

/** Each value of a shape that breaks it in one place. */
function* broken(shape: Shape, where: string): Generator<Broken> {
  for (const json of wrongTypes[shape.type]) yield { where: `${where}: type`, json };
  for (const { json, constraint } of outOfBounds(shape))
    yield { where: `${where}: ${constraint}`, json, constraint };
  if (shape.type === 'structure') yield* brokenMembers(shape, where);
  if (shape.type === 'list')
    for (const each of broken(shape.member, `${where}[]`)) yield { ...each, json: [each.json] };
  if (shape.type === 'map')
    for (const each of broken(shape.value, `${where}{}`)) yield { ...each, json: { name: each.json } };
}

function* brokenMembers(shape: StructureShape, where: string): Generator<Broken> {
  const valid = jsonOf(validInput(shape)) as Record<string, unknown>;
  for (const name of shape.required) {
    const { [name]: _, ...json } = valid;
    yield { where: `${where}.${name}: missing`, json, constraint: 'Member must not be null' };
  }
  for (const [name, member] of Object.entries(shape.members))
    for (const each of broken(member, `${where}.${name}`))
      yield { ...each, json: { ...valid, [name]: each.json } };
}

type Bound = Required<Pick<Broken, 'json' | 'constraint'>>;

function outOfBounds(shape: Shape): readonly Bound[] {
  const { min = 0, max } = { min: undefined, max: undefined, ...shape };
  const sized = (size: number): unknown => {
    if (shape.type === 'string') return 'x'.repeat(size);
    if (shape.type === 'blob') return Buffer.alloc(size).toString('base64');
    return shape.type === 'list' ? Array(size).fill(jsonOf(validValue(shape.member))) : size;
  };
  const what = shape.type === 'integer' || shape.type === 'long' ? 'value' : 'length';
  const found: Bound[] = [];
  if (max !== undefined && max < 2 ** 31 - 1)
    found.push({ json: sized(max + 1), constraint: `Member must have ${what} less than or equal to ${max}` });
  if (min > 0)
    found.push({
      json: sized(min - 1),
      constraint: `Member must have ${what} greater than or equal to ${min}`,
    });
  if (shape.type === 'string' && shape.enum !== undefined)
    found.push({ json: `${shape.enum[0]}_`, constraint: 'Member must satisfy enum value set: [' });
  if (shape.type === 'string' && shape.pattern !== undefined)
    found.push({
      // No pattern takes a line separator.
      json: `${validValue(shape)}\u2028`,
      constraint: `Member must satisfy regular expression pattern: ${shape.pattern}`,
    });
  return found;
}

/** Everything that a call could have changed, with its version. */
async function state(): Promise<readonly string[]> {
  const tables = ['key', 'alias', 'grant', 'material', 'import-key', 'key-store', 'job'] as const;
  const rows = await Promise.all(
    tables.map((table) => kms.rows.scan(untypedTable(table), '', { limit: 100 })),
  );
  return rows.flat().map(({ id, version }) => `${id} ${version}`);
}

const counts: number[] = [];
for (const [name, { input }] of Object.entries(operations)) {
  test(`${name} refuses each input that breaks its model, and changes nothing`, async () => {
    const { KeyMetadata } = await kms.call('CreateKey');
    const known = await state();
    const decode = compileDecoder(input as StructureShape);
    const all = [...brokenMembers(input, name)];
    await Promise.all(
      all.map(async ({ where, json, constraint }) => {
        const error = await refusal(async () => kms.call(name, withKey(decode(json), KeyMetadata.KeyId)));
        assert.equal(
          error?.code,
          constraint === undefined ? 'SerializationException' : 'ValidationException',
          where,
        );
        if (constraint !== undefined)
          assert.ok(error?.wireMessage?.includes(constraint), `${where}: ${error?.wireMessage}`);
      }),
    );
    assert.deepEqual(await state(), known);
    counts.push(all.length);
  });
}

/** A call that was taken would find a key to change. */
const withKey = (input: Record<string, unknown>, KeyId: string) =>
  input.KeyId === 'x' ? { ...input, KeyId } : input;

async function refusal(call: () => Promise<unknown>): Promise<ServiceError | undefined> {
  try {
    await call();
  } catch (error) {
    assert.ok(error instanceof ServiceError, String(error));
    return error;
  }
  return undefined;
}

test('the inputs cover every operation', () => {
  assert.equal(counts.length, Object.keys(operations).length);
  const total = counts.reduce((sum, count) => sum + count, 0);
  assert.ok(total > 1500, String(total));
});

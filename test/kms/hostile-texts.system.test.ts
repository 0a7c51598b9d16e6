/**
 * Every text in the input of every operation, as a hostile client would send it: none may end in an internal
 * error.
 */

import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import type { Shape, StructureShape } from '../../src/base/aws/shape.ts';
import { operations as cloudHsmShapes } from '../../src/base/aws/shapes/cloudhsmv2.ts';
import { operations as kmsShapes } from '../../src/base/aws/shapes/kms.ts';
import type { ServiceError } from '../../src/base/errors.ts';
import { cloudHsmService } from '../../src/cloudhsm/index.ts';
import { kmsService } from '../../src/kms/index.ts';
import { startCloudHsm, type TestCloudHsm } from '../support/cloudhsm-parts.ts';
import { startKms, type TestKms } from '../support/kms.ts';

let kms: TestKms;
let cloudHsm: TestCloudHsm;
before(async () => {
  [kms, cloudHsm] = await Promise.all([startKms(), startCloudHsm()]);
});
after(() => Promise.all([kms.stop(), cloudHsm.stop()]));

const hostile = [
  '\0',
  'cks-\0',
  'é'.repeat(2000),
  'x'.repeat(64),
  '/',
  '..',
  '%00',
  '__proto__',
  '{"',
  '\u2028',
];

/** Whatever a shape takes; what an operation needs in earnest is in `known`. */
function sample(name: string, shape: Shape, known: Readonly<Record<string, unknown>>): unknown {
  if (known[name] !== undefined) return known[name];
  switch (shape.type) {
    case 'string':
      return shape.enum?.[0] ?? 'x'.repeat(Math.max(1, shape.min ?? 1));
    case 'blob':
      return Buffer.from('x');
    case 'integer':
    case 'long':
      return shape.min ?? 1;
    case 'boolean':
      return true;
    case 'timestamp':
      return 0;
    case 'list':
      return [sample('', shape.member, known)];
    case 'map':
      return { [String(sample('', shape.key, known))]: sample('', shape.value, known) };
    case 'structure':
      return Object.fromEntries(
        shape.required.map((member) => [member, sample(member, shape.members[member] as Shape, known)]),
      );
  }
}

/** The values of a shape in which one text is `text`, each with its path. */
function* withText(
  shape: Shape,
  text: string,
  known: Readonly<Record<string, unknown>>,
): Generator<readonly [path: string, value: unknown]> {
  if (shape.type === 'string') yield ['', text];
  if (shape.type === 'list')
    for (const [path, value] of withText(shape.member, text, known)) yield [`[]${path}`, [value]];
  if (shape.type === 'map') {
    yield ['{key}', { [text]: sample('', shape.value, known) }];
    for (const [path, value] of withText(shape.value, text, known)) yield [`{}${path}`, { a: value }];
  }
  if (shape.type !== 'structure') return;
  const others = sample('', shape, known) as object;
  for (const [name, member] of Object.entries(shape.members))
    for (const [path, value] of withText(member, text, known))
      yield [`.${name}${path}`, { ...others, [name]: value }];
}

async function tryAll(
  shapes: Readonly<Record<string, { readonly input: StructureShape }>>,
  names: readonly string[],
  known: Readonly<Record<string, unknown>>,
  call: (operation: string, input: object) => Promise<unknown>,
): Promise<number> {
  let tried = 0;
  for (const name of names) {
    for (const text of hostile) {
      for (const [path, input] of withText((shapes[name] as { input: StructureShape }).input, text, known)) {
        tried += 1;
        const error = await call(name, input as object).then(
          () => undefined,
          (failed: ServiceError) => failed,
        );
        assert.notEqual(error?.fault, 'server', `${name}${path} ${JSON.stringify(text)}: ${error?.code}`);
      }
    }
  }
  return tried;
}

test('KMS operations handle hostile strings', async () => {
  const { KeyId } = (await kms.call('CreateKey')).KeyMetadata;
  const known = {
    KeyId,
    TargetKeyId: KeyId,
    SourceKeyId: KeyId,
    DestinationKeyId: KeyId,
    AliasName: 'alias/a',
  };
  const tried = await tryAll(
    kmsShapes,
    kmsService.operations.map(({ name }) => name),
    known,
    kms.call,
  );
  assert.ok(tried > 500, String(tried));
});

test('CloudHSM operations handle hostile strings', async () => {
  const names = cloudHsmService.operations.map(({ name }) => name);
  const tried = await tryAll(cloudHsmShapes, names, { HsmType: 'hsm1.medium' }, cloudHsm.call);
  assert.ok(tried > 100, String(tried));
});

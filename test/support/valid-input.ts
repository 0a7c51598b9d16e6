/** Values that satisfy the shapes of a service model, whether or not they name anything that exists. */
import assert from 'node:assert/strict';
import type { Shape, StructureShape } from '../../src/base/aws/shape.ts';

/** With the required members alone. */
export const validInput = (input: StructureShape): Readonly<Record<string, unknown>> =>
  Object.fromEntries(input.required.map((member) => [member, validValue(input.members[member])]));

export function validValue(shape: Shape | undefined): unknown {
  switch (shape?.type) {
    case 'string':
      return (
        shape.enum?.[0] ??
        (shape.pattern === undefined ? 'x'.repeat(shape.min || 1) : matching(shape.pattern, shape.min ?? 1))
      );
    case 'blob':
      return Buffer.of(1);
    case 'list':
      return [validValue(shape.member)];
    case 'map':
      return {};
    case 'structure':
      return validInput(shape);
    case 'boolean':
      return true;
    default:
      return shape !== undefined && 'min' in shape ? Math.max(1, shape.min ?? 1) : 1;
  }
}

const candidates = (min: number): readonly string[] => [
  'us-west-2',
  'alias/x',
  'x'.repeat(min),
  'a'.repeat(64),
  'A'.repeat(min),
  '1'.repeat(min),
  `cluster-${'a'.repeat(11)}`,
  'https://example.com',
  '/example/kms/xks/v1',
  'com.amazonaws.vpce.us-east-1.vpce-svc-1',
  '{}',
  'arn:aws:kms:us-east-1:111122223333:key/x',
  'us-east-1a',
  'kms:Decrypt',
];

function matching(pattern: string, min: number): string {
  const form = new RegExp(`^(?:${pattern})$`, pattern.includes('\\p{') ? 'u' : '');
  const found = candidates(min).find((each) => each.length >= min && form.test(each));
  assert.ok(found !== undefined, `no candidate matches ${pattern}`);
  return found;
}

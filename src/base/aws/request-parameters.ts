/**
 * Formats request parameters for the audit log as CloudTrail does: the names of structure members begin in
 * lower case, at any depth, and maps are left unchanged. See AWS KMS Developer Guide, "TagResource" and
 * "Encrypt" under "Examples of AWS KMS log entries".
 */
import type { Json, JsonObject } from '../text/json.ts';
import type { Shape, StructureShape } from './shape.ts';

type Input = Readonly<Record<string, Json>>;

const lowerFirst = (member: string): string => (member[0] ?? '').toLowerCase() + member.slice(1);

/** Returns a function that extracts and formats the named members, which MUST exist in the shape. */
export function requestParameters(
  { members }: StructureShape,
  names: readonly string[],
): (input: Input) => JsonObject {
  // Sort once here, so that canonical JSON need not sort each event.
  const shown = names
    .map((name) => [name, lowerFirst(name), writer(members[name])] as const)
    .sort(byParameter);
  return (input) => {
    const parameters: Record<string, Json> = {};
    for (const [name, parameter, write] of shown) {
      const value = input[name];
      if (value !== undefined) parameters[parameter] = write(value);
    }
    return parameters;
  };
}

const byParameter = (
  [, a]: readonly [string, string, Write],
  [, b]: readonly [string, string, Write],
): number => (a < b ? -1 : 1);

type Write = (value: Json) => Json;
const identity: Write = (value) => value;

function writer(shape: Shape | undefined): Write {
  if (shape?.type === 'list') {
    const write = writer(shape.member);
    return write === identity ? identity : (items) => (items as readonly Json[]).map(write);
  }
  return shape?.type === 'structure' ? structureWriter(shape) : identity;
}

function structureWriter(shape: StructureShape): Write {
  const write = requestParameters(shape, Object.keys(shape.members));
  return (value) => write(value as Input);
}

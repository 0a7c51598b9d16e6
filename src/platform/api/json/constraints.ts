/**
 * Compiles the constraints of an AWS service model (length, range, pattern, enum), each to a test and AWS's
 * error message. Constraints on the members of a list or map are reported on the container ("Member must
 * satisfy constraint: [...]").
 */
import type { Shape } from '@lockholm/base/aws/shape';

export interface Constraint {
  readonly text: string;
  holds(value: unknown): boolean;
}

interface Sized {
  readonly length: number;
}
const sizeOf = (value: unknown): number =>
  typeof value === 'string' || Array.isArray(value) || value instanceof Uint8Array
    ? (value as Sized).length
    : Object.keys(value as object).length;

/** Length counts UTF-16 units, as Java does. */
const length = (min: number | undefined, max: number | undefined): Constraint[] => {
  const out: Constraint[] = [];
  if (max !== undefined) {
    out.push({
      text: `Member must have length less than or equal to ${max}`,
      holds: (value) => sizeOf(value) <= max,
    });
  }
  if (min !== undefined) {
    out.push({
      text: `Member must have length greater than or equal to ${min}`,
      holds: (value) => sizeOf(value) >= min,
    });
  }
  return out;
};

const range = (min: number | undefined, max: number | undefined): Constraint[] => {
  const out: Constraint[] = [];
  if (max !== undefined) {
    out.push({
      text: `Member must have value less than or equal to ${max}`,
      holds: (value) => (value as number) <= max,
    });
  }
  if (min !== undefined) {
    out.push({
      text: `Member must have value greater than or equal to ${min}`,
      holds: (value) => (value as number) >= min,
    });
  }
  return out;
};

/** Compiles a pattern of a service model. */
export function modelPattern(source: string): RegExp {
  // The models' patterns must match the whole value, even if they are not anchored. Unicode classes need the
  // `u` flag, but it makes some escapes in other patterns invalid. Java's `\s` matches only ASCII white
  // space; the models use it only inside brackets.
  const ascii = source.replaceAll('\\s', ' \\t\\n\\v\\f\\r');
  return new RegExp(`^(?:${ascii})$`, source.includes('\\p{') ? 'u' : '');
}

function pattern(source: string): Constraint {
  const form = modelPattern(source);
  return {
    text: `Member must satisfy regular expression pattern: ${source}`,
    holds: (value) => form.test(value as string),
  };
}

function enumeration(values: readonly string[], shown: readonly string[] = values): Constraint {
  const known = new Set(values);
  return {
    text: `Member must satisfy enum value set: [${shown.join(', ')}]`,
    holds: (value) => known.has(value as string),
  };
}

/** Returns the constraints on the value itself, excluding those on its members. */
export function constraintsOf(shape: Shape): readonly Constraint[] {
  switch (shape.type) {
    case 'string':
      return [
        ...length(shape.min, shape.max),
        ...(shape.pattern === undefined ? [] : [pattern(shape.pattern)]),
        ...(shape.enum === undefined ? [] : [enumeration(shape.enum, shape.shownEnum)]),
      ];
    case 'integer':
    case 'long':
      return range(shape.min, shape.max);
    case 'blob':
    case 'list':
    case 'map':
      return length(shape.min, shape.max);
    case 'boolean':
    case 'timestamp':
    case 'structure':
      return [];
  }
}

/** Formats values for validation errors as AWS does, which is in the style of Java's `toString`. */
import type { Shape } from '@lockholm/base/aws/shape';

/**
 * Whether errors must omit the value, as on AWS: true if the shape is or contains a blob or a sensitive
 * member.
 */
export function isRedacted(shape: Shape): boolean {
  switch (shape.type) {
    case 'blob':
      return true;
    case 'string':
      return shape.sensitive === true;
    case 'list':
      return isRedacted(shape.member);
    case 'map':
      return isRedacted(shape.key) || isRedacted(shape.value);
    case 'structure':
      return shape.sensitive === true || Object.values(shape.members).some(isRedacted);
    default:
      return false;
  }
}

/** Formats a value like Java's `toString`: `[a, b]` for a list and `{key=value}` for a map. */
export function javaText(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(javaText).join(', ')}]`;
  if (typeof value !== 'object' || value === null) return String(value);
  const entries = Object.entries(value).map(([key, item]) => `${key}=${javaText(item)}`);
  return `{${entries.join(', ')}}`;
}

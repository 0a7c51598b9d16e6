/**
 * Finds the values of an init file that Lockholm 0.9.0 applied differently from how they were written. That
 * release read `012345678901` without quotes as the number 12345678901, so a Deny on that account never
 * matched. Its servers also recorded each document under the hash of that reading.
 */
import { isObject } from '@lockholm/base/text/json';

/** Matches the condition operators for which `1.50` and `1.5`, or `True` and `true`, mean the same. */
const TYPED_OPERATOR = /^(?:For\w+:)?(?:Numeric|Date|Bool|Null)/;

interface MisreadValue {
  readonly path: readonly (string | number)[];
  readonly written: string;
  /** The misread value. It is undefined if the value is a name, such as that of an inline policy. */
  readonly applied: string | undefined;
}

/** Yields the values that differ between a document and its `earlier` reading. */
export function* findMisreadValues(
  written: unknown,
  earlier: unknown,
  path: MisreadValue['path'] = [],
): Generator<MisreadValue> {
  if (Array.isArray(written) && Array.isArray(earlier)) {
    for (const [i, item] of written.entries()) yield* findMisreadValues(item, earlier[i], [...path, i]);
  } else if (isObject(written) && isObject(earlier)) {
    for (const [name, value] of Object.entries(written)) {
      if (path.at(-1) === 'Condition' && TYPED_OPERATOR.test(name)) continue;
      if (Object.hasOwn(earlier, name)) yield* findMisreadValues(value, earlier[name], [...path, name]);
      else yield { path: [...path, name], written: name, applied: undefined };
    }
  } else if (written !== earlier) yield { path, written: String(written), applied: String(earlier) };
}

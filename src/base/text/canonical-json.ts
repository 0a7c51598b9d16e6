/**
 * Serialises a value as canonical JSON (RFC 8785): object keys sorted by UTF-16 code unit, no white space,
 * strings and numbers as JSON.stringify writes them. Undefined members are omitted.
 *
 * Unlike RFC 8785, it escapes lone surrogates instead of refusing them, so that no request can prevent its
 * own event from being written to the audit log.
 * @throws TypeError for values that JSON cannot represent (NaN, infinities, bigints, functions).
 */
export function canonicalJson(value: unknown): string {
  // Most values already have sorted keys, so the faster native serialiser can write them.
  return isSorted(value) ? JSON.stringify(value) : serialise(value);
}

/**
 * Returns whether all keys are sorted, at any depth. Throws TypeError if it reaches a value that is not JSON.
 */
function isSorted(value: unknown): boolean {
  if (!isComposite(value)) return true;
  if (Array.isArray(value)) return value.every(isSorted);
  const object = plain(value);
  let previous: string | undefined;
  for (const key of Object.keys(object)) {
    if (previous !== undefined && key <= previous) return false;
    const member = object[key];
    if (member !== undefined && !isSorted(member)) return false;
    previous = key;
  }
  return true;
}

function serialise(value: unknown): string {
  if (!isComposite(value)) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map(serialise).join(',')}]`;
  const object = plain(value);
  const members: string[] = [];
  for (const key of Object.keys(object).sort()) {
    const member = object[key];
    if (member !== undefined) members.push(`${JSON.stringify(key)}:${serialise(member)}`);
  }
  return `{${members.join(',')}}`;
}

/** Returns true for objects and arrays, and false for JSON primitives. Throws TypeError for other values. */
function isComposite(value: unknown): value is object {
  switch (typeof value) {
    case 'string':
    case 'boolean':
      return false;
    case 'number':
      if (Number.isFinite(value)) return false;
      break;
    case 'object':
      return value !== null;
  }
  throw new TypeError(`canonical JSON cannot hold a value of type ${typeof value}`);
}

/** Throws TypeError for class instances such as Map or Buffer, which JSON would silently convert. */
function plain(value: object): Readonly<Record<string, unknown>> {
  const prototype = Object.getPrototypeOf(value);
  if (prototype !== Object.prototype && prototype !== null)
    throw new TypeError('canonical JSON holds plain objects only');
  return value as Readonly<Record<string, unknown>>;
}

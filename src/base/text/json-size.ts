/** Measures untrusted JSON before it is parsed, so that a caller can refuse a text that would be slow. */

/**
 * The limit on a name that becomes the key of an object or a Map. V8 hashes a longer string by its length
 * alone, so many such names take quadratic time. Property names share one table until they are collected,
 * so the names of separate requests collide too.
 */
export const MAX_NAME_BYTES = 16_383;
export const NAME_TOO_LONG = `A name can have at most ${MAX_NAME_BYTES} bytes.`;

export interface JsonSize {
  /** The number of characters outside strings that introduce a name or a value. */
  readonly values: number;
  /** The length of the longest member name in bytes. An escape sequence counts as one byte. */
  readonly longestName: number;
}

const [QUOTE, BACKSLASH, COMMA, COLON, BRACKET, BRACE, LETTER_U] = Buffer.from('"\\,:[{u');

/** Measures JSON in UTF-8, in linear time. It does not validate the text. */
export function measureJson(json: Uint8Array): JsonSize {
  let values = 0;
  let longestName = 0;
  let lastString = 0;
  for (let i = 0; i < json.length; i++) {
    const byte = json[i];
    if (byte === QUOTE) {
      lastString = 0;
      for (i++; i < json.length && json[i] !== QUOTE; i += widthAt(json, i)) lastString++;
    } else if (byte === COLON) {
      values++;
      longestName = Math.max(longestName, lastString);
    } else if (byte === COMMA || byte === BRACKET || byte === BRACE) values++;
  }
  return { values, longestName };
}

/** Returns the length of the escape sequence at an index, or 1 if none begins there. */
function widthAt(json: Uint8Array, at: number): number {
  if (json[at] !== BACKSLASH) return 1;
  return json[at + 1] === LETTER_U ? 6 : 2;
}

/**
 * Matches a JSON string or structural character. The closing quote is optional so that no match backtracks.
 */
const TOKENS = /"(?:[^"\\]|\\.)*"?|[{}[\],:]/gs;

/**
 * Returns the first key that occurs twice in one object of a JSON text. JSON.parse accepts duplicate keys,
 * and parsers differ in which of the two counts (RFC 8259, section 4), so a policy with one is ambiguous. The
 * text MUST be valid JSON.
 */
export function findDuplicateKey(json: string): string | undefined {
  /** The keys of each open object; undefined for an array. */
  const open: (Set<string> | undefined)[] = [];
  let last = '';
  for (const [token] of json.matchAll(TOKENS)) {
    if (token === '{') open.push(new Set());
    else if (token === '[') open.push(undefined);
    else if (token === '}' || token === ']') open.pop();
    else if (token === ':') {
      const keys = open.at(-1);
      // Decode escapes, so that different spellings of a key compare equal.
      const key = JSON.parse(last) as string;
      if (keys?.has(key)) return key;
      keys?.add(key);
    }
    last = token;
  }
  return undefined;
}

/** Selects objects as `aws s3 sync` does: by a folder, and by the patterns of `--exclude` and `--include`. */
import { InvalidArgumentError } from 'commander';
import { EXIT_USAGE, Failure } from '../../../terminal/failure.ts';

export interface Location {
  readonly bucket: string;
  /** Empty, or a folder that ends with a slash. */
  readonly prefix: string;
}

export function parseLocation(text: string): Location {
  const [, bucket, path = ''] = /^s3:\/\/([a-zA-Z0-9][\w.-]{1,254})(?:\/(.*))?$/s.exec(text) ?? [];
  if (bucket === undefined) throw new InvalidArgumentError('It takes s3://BUCKET or s3://BUCKET/PREFIX.');
  return { bucket, prefix: path === '' || path.endsWith('/') ? path : `${path}/` };
}

/** Each part is `*`, or a test of one character. */
type Pattern = readonly ('*' | ((character: string) => boolean))[];

interface Filter {
  readonly pattern: Pattern;
  readonly includes: boolean;
}

/** The argument of one `--exclude` or `--include`. */
export interface FilterArgument {
  readonly text: string;
  readonly includes: boolean;
}

/**
 * Returns the filters for the keys after the source's prefix. An argument may also be an `s3://` URL, which
 * is how problems name objects. Throws Failure for a URL outside the source, which could never match.
 */
export function parseFilters(given: readonly FilterArgument[], source: Location): readonly Filter[] {
  const root = `s3://${source.bucket}/${source.prefix}`;
  return given.flatMap(({ text, includes }) => {
    if (!text.startsWith('s3://')) return { pattern: parsePattern(text), includes };
    if (!text.startsWith(root))
      throw new Failure(`${text} is not in ${root}, so it matches no object of the source.`, EXIT_USAGE);
    const path = text.slice(root.length);
    // A URL also matches literally, because a key may contain brackets.
    const literal = [...path].map((expected) => (character: string) => character === expected);
    return [parsePattern(path), literal].map((pattern) => ({ pattern, includes }));
  });
}

/** Parses a pattern with the wildcards `*`, `?`, `[set]` and `[!set]`. A wildcard matches a slash too. */
function parsePattern(text: string): Pattern {
  const rest = [...text];
  const parts: Pattern[number][] = [];
  for (let part = rest.shift(); part !== undefined; part = rest.shift()) {
    const end = part === '[' ? rest.indexOf(']', 1) : -1;
    if (end > 0) parts.push(matcherOfSet(rest.splice(0, end + 1).slice(0, -1)));
    else parts.push(part === '*' ? part : (character) => part === '?' || character === part);
  }
  return parts;
}

function matcherOfSet(written: readonly string[]): (character: string) => boolean {
  const isNegated = written[0] === '!';
  const ranges = [
    ...written
      .slice(isNegated ? 1 : 0)
      .join('')
      .matchAll(/(.)(?:-(.))?/gsu),
  ];
  return (character) =>
    isNegated !== ranges.some(([, first = '', last = first]) => first <= character && character <= last);
}

/** Matches a path in time proportional to its length times that of the pattern. */
function matches(pattern: Pattern, path: string): boolean {
  const characters = [...path];
  let [at, next] = [0, 0];
  // After a mismatch, let the latest `*` take one more character.
  let star: { readonly next: number; at: number } | undefined;
  for (let character = characters[at]; character !== undefined; character = characters[at]) {
    const part = pattern[next];
    if (part === '*') star = { next: ++next, at };
    else if (part?.(character)) [at, next] = [at + 1, next + 1];
    else if (star === undefined) return false;
    else [at, next] = [++star.at, star.next];
  }
  return pattern.slice(next).every((part) => part === '*');
}

/** Whether the filters select a path. The last match decides, and a path without a match is selected. */
export const isIncluded = (filters: readonly Filter[], path: string): boolean =>
  filters.findLast(({ pattern }) => matches(pattern, path))?.includes ?? true;

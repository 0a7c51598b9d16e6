/** Selects objects as `aws s3 sync` does: by a folder, and by the patterns of `--exclude` and `--include`. */
import { InvalidArgumentError } from 'commander';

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

export interface Filter {
  readonly pattern: RegExp;
  readonly includes: boolean;
}

/** Parses a pattern with the wildcards `*`, `?`, `[set]` and `[!set]`. A wildcard matches a slash too. */
export function parsePattern(text: string): RegExp {
  const parts = text.matchAll(/\[(!?)([^\]]+)\]|./gsu).map(([part, negation, set]) => {
    if (set !== undefined) return `[${negation ? '^' : ''}${set.split('-').map(RegExp.escape).join('-')}]`;
    if (part === '*') return '.*';
    return part === '?' ? '.' : RegExp.escape(part);
  });
  try {
    return new RegExp(`^${[...parts].join('')}$`, 'su');
  } catch {
    throw new InvalidArgumentError('A range in its brackets is not valid.');
  }
}

/** Whether the filters select a path. The last one that matches decides, and without a match it is selected. */
export const isIncluded = (filters: readonly Filter[], path: string): boolean =>
  filters.findLast(({ pattern }) => pattern.test(path))?.includes ?? true;

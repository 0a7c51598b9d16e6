/** The syntax of `--only` and `--except`, for the report on AWS accounts. */

export type Selector = { readonly text: string } & (
  | { readonly arn: string }
  | { readonly kind: string }
  | { readonly tag: string; readonly value: string }
);

/** A selector is malformed, or matches nothing. */
export class SelectionError extends Error {
  override readonly name = 'SelectionError';
}

/** Returns a kind of resource as selectors spell it, such as `s3-bucket` for "S3 bucket". */
export const kindId = (kind: string): string => kind.toLowerCase().replaceAll(' ', '-');

/** Parses `arn:PATTERN`, `kind:PATTERN`, `tag:KEY` or `tag:KEY=PATTERN`. Throws SelectionError. */
export function parseSelector(text: string): Selector {
  const [, type, rest = ''] = /^(arn|kind|tag):([^=].*)$/.exec(text) ?? [];
  if (type === 'arn') return { text, arn: text };
  if (type === 'kind') return { text, kind: kindId(rest) };
  const [tag = '', ...value] = rest.split('=');
  if (type === 'tag') return { text, tag, value: value.length > 0 ? value.join('=') : '*' };
  throw new SelectionError(
    `"${text}" is not a selector, such as 'arn:aws:s3:::payroll-*', kind:s3-bucket or tag:data=secret.`,
  );
}

/** Whether the text matches the pattern, in which `*` stands for any text. */
export function matchesPattern(pattern: string, text: string): boolean {
  const [first = '', ...middle] = pattern.split('*');
  const last = middle.pop();
  if (last === undefined) return text === first;
  let position = first.length;
  for (const part of middle) {
    const found = text.indexOf(part, position);
    if (found === -1) return false;
    position = found + part.length;
  }
  return text.startsWith(first) && text.slice(position).endsWith(last);
}

import { escapeWideCharacters } from '@lockholm/policy/normalise';

/**
 * Formats a key policy for GetKeyPolicy, regardless of its original layout: statements as a list, two spaces
 * per level, lists on one line, ` : ` after names. This is the layout that AWS returns.
 */
export function policyText(policy: string): string {
  const { Statement: statements, ...rest } = JSON.parse(policy);
  return escapeWideCharacters(layOut({ ...rest, Statement: [statements].flat() }, ''));
}

function layOut(value: unknown, indent: string): string {
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  if (Array.isArray(value))
    return value.length === 0 ? '[ ]' : `[ ${value.map((each) => layOut(each, indent)).join(', ')} ]`;
  const inner = `${indent}  `;
  const members = Object.entries(value).map(
    ([name, each]) => `${inner}${JSON.stringify(name)} : ${layOut(each, inner)}`,
  );
  return members.length === 0 ? '{ }' : `{\n${members.join(',\n')}\n${indent}}`;
}

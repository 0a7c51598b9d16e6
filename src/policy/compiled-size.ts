/** Estimates the memory of compiled policies, which can be over a hundred times the size of their text. */
import type { CompiledPolicy } from './compile.ts';

const CHARACTER_BYTES = 16;
/**
 * The size of one value's matcher. The largest matcher is that of an ARN, which has a pattern for each of its
 * six parts.
 */
const MATCHER_BYTES = 1000;

/**
 * Returns an upper estimate in bytes. It counts commas and braces, because a comma or a brace precedes every
 * value, condition and variable.
 */
export function compiledSize({ text = '' }: Pick<CompiledPolicy, 'text'>): number {
  let matchers = 0;
  for (const character of text) if (character === ',' || character === '{') matchers += 1;
  return text.length * CHARACTER_BYTES + matchers * MATCHER_BYTES;
}

/**
 * Matches request values against policy strings, which may contain wildcards and policy variables. Source:
 * IAM user guide, "Variables and tags" and "Resource".
 */
import type { ConditionValues } from '@lockholm/base/aws/call';
import type { StepBudget } from '@lockholm/base/scheduling/step-budget';

/** The values of a request's condition keys, by the key's name in lower case. An absent key has no values. */
export interface Context {
  get(key: string): readonly string[] | undefined;
}

/**
 * The part of a request that comparisons need. `budget` limits the work for one request. If it runs out,
 * comparisons throw BudgetExceeded instead of guessing.
 */
export interface Evaluation {
  readonly context: Context;
  readonly budget: StepBudget;
}

/**
 * Costs that are charged to the step budget: for computing a condition key, handling one value, and starting
 * a match.
 */
const LOOKUP_STEPS = 200;
export const VALUE_STEPS = 30;
const MATCH_STEPS = 8;
const BULK_CHARACTERS_PER_STEP = 4;

/** Returns the values of a condition key, and charges for computing them. */
export function valuesOfKey(key: string, { context, budget }: Evaluation): ConditionValues {
  const values = context.get(key);
  budget.spend(LOOKUP_STEPS + VALUE_STEPS * (values?.length ?? 0));
  return values;
}

/**
 * Compiled patterns represent `*` and `?` by noncharacters, which are reserved for internal use (Unicode,
 * section 23.7). A literal `*` in the value of a variable is therefore never mistaken for a wildcard.
 */
const ANY = '\ufffe';
const ONE = '\uffff';
const ANY_CODE = ANY.charCodeAt(0);
const ONE_CODE = ONE.charCodeAt(0);
const WILDCARDS = /[\ufffe\uffff]/;

interface Variable {
  readonly key: string;
  readonly fallback: string | undefined;
}

/** A pattern split at its first wildcard, because the literal prefix decides most comparisons. */
export interface Glob {
  readonly plain: string;
  /** From the first wildcard on; empty if the pattern has no wildcard. */
  readonly rest: string;
}

/** A fixed glob, or a template whose variables are substituted for each request. */
export type Pattern = Glob | readonly (string | Variable)[];

function toGlob(text: string): Glob {
  const wildcard = text.search(WILDCARDS);
  return wildcard === -1
    ? { plain: text, rest: '' }
    : { plain: text.slice(0, wildcard), rest: text.slice(wildcard) };
}

/** A variable as it is written, with its position in the text. */
export interface WrittenVariable extends Variable {
  readonly start: number;
  readonly end: number;
}

const AFTER_KEY = /^(?:,\s*'([^']*)')?\}/;

/** Yields each `${key}` and `${key, 'fallback'}` in linear time. Anything else is literal text. */
export function* variablesIn(text: string): Generator<WrittenVariable> {
  for (let start = text.indexOf('${'); start !== -1; ) {
    let end = start + 2;
    while (end < text.length && !"}',".includes(text.charAt(end))) end++;
    const key = text.slice(start + 2, end);
    const after = key === '' ? null : AFTER_KEY.exec(text.slice(end));
    if (after !== null) {
      end += after[0].length;
      yield { key: key.trimEnd(), fallback: after[1], start, end };
    }
    // A `${` inside a malformed key would fail at the same character, so the search resumes after the key.
    start = text.indexOf('${', end);
  }
}

const ESCAPE = /^\$\{[*?$]\}$/;

export interface PatternOptions {
  /** Whether `*` and `?` are wildcards rather than characters. */
  readonly wildcards: boolean;
  /** Whether `${...}` is a variable, as it is since policy version 2012-10-17. */
  readonly variables: boolean;
}

/**
 * Compiles a policy string. If variables are enabled, `${*}`, `${?}` and `${$}` stand for literal characters.
 */
export function compilePattern(text: string, { wildcards, variables }: PatternOptions): Pattern {
  const literal = (part: string): string =>
    wildcards ? part.replaceAll('*', ANY).replaceAll('?', ONE) : part;
  if (!variables || !text.includes('${')) return toGlob(literal(text));
  const parts: (string | Variable)[] = [];
  let end = 0;
  for (const { key, fallback, start, end: next } of variablesIn(text)) {
    parts.push(literal(text.slice(end, start)));
    parts.push(ESCAPE.test(text.slice(start, next)) ? key : { key: lowerCase(key), fallback });
    end = next;
  }
  parts.push(literal(text.slice(end)));
  return parts.every((part) => typeof part === 'string') ? toGlob(parts.join('')) : parts;
}

/** Compiles a pattern that has wildcards but no variables. */
export const compileWildcards = (text: string): Glob =>
  toGlob(text.replaceAll('*', ANY).replaceAll('?', ONE));

/**
 * Substitutes the pattern's variables. Returns undefined if a variable has no value or several ("Variables
 * and tags": an unresolved variable invalidates the statement).
 */
export function fillIn(pattern: Pattern, evaluation: Evaluation): Glob | undefined {
  if ('plain' in pattern) return pattern;
  let filled = '';
  for (const part of pattern) {
    const value = typeof part === 'string' ? part : resolve(part, evaluation);
    if (value === undefined) return undefined;
    evaluation.budget.spend(MATCH_STEPS + value.length);
    filled += value;
  }
  return toGlob(filled);
}

function resolve({ key, fallback }: Variable, evaluation: Evaluation): string | undefined {
  const values = valuesOfKey(key, evaluation);
  if (values === undefined || values.length === 0) return fallback;
  const [value] = values;
  evaluation.budget.spend(value?.length ?? 0);
  return values.length === 1 && value !== undefined && !WILDCARDS.test(value) ? value : undefined;
}

/** Whether `text` begins with `prefix`. V8 compares whole strings in bulk, but `startsWith` does not. */
export function hasPrefix(text: string, prefix: string, budget: StepBudget): boolean {
  budget.spend(Math.ceil(prefix.length / BULK_CHARACTERS_PER_STEP));
  return text.slice(0, prefix.length) === prefix;
}

/**
 * The limit on backtracking, in steps per character of pattern and text. Beyond it, the automaton takes over.
 */
const MAX_STEPS = 8;

/** Whether the part of `text` from `start` to `end` matches. */
export function matches(
  { plain, rest }: Glob,
  text: string,
  budget: StepBudget,
  start = 0,
  end = text.length,
): boolean {
  budget.spend(MATCH_STEPS + plain.length);
  const from = start + plain.length;
  if (from > end || !text.startsWith(plain, start)) return false;
  return rest === '' ? from === end : rest === ANY || matchesWildcards(rest, text, budget, from, end);
}

/**
 * Matches a wildcard pattern. It backtracks only to the last `*`, which typically takes two or three steps
 * per character. A tenant could craft input that makes this slow, so it falls back to `matchesByAutomaton` at
 * `MAX_STEPS`.
 */
function matchesWildcards(
  pattern: string,
  text: string,
  budget: StepBudget,
  start: number,
  end: number,
): boolean {
  let at = 0;
  let read = start;
  let star = -1;
  let resume = 0;
  let steps = MAX_STEPS * (pattern.length + end - start);
  while (read < end) {
    budget.spend(1);
    const expected = pattern.charCodeAt(at);
    if (expected === ANY_CODE) {
      star = at++;
      resume = read;
    } else if (expected === ONE_CODE) {
      at++;
      read += widthAt(text, read);
    } else if (expected === text.charCodeAt(read)) {
      at++;
      read++;
    } else if (star >= 0) {
      at = star + 1;
      read = ++resume;
    } else return false;
    if (--steps < 0) return matchesByAutomaton(pattern, text.slice(start, end), budget);
  }
  budget.spend(pattern.length - at);
  while (pattern.charCodeAt(at) === ANY_CODE) at++;
  return at === pattern.length;
}

/** Returns the length of the character at an index. Characters beyond U+FFFF take two UTF-16 code units. */
const widthAt = (text: string, at: number): number => ((text.codePointAt(at) ?? 0) > 0xffff ? 2 : 1);

/**
 * Matches by bit-parallel simulation of the pattern's automaton, which advances 64 states per step for any
 * pattern (Navarro and Raffinot, "Flexible Pattern Matching in Strings", section 4.3).
 */
function matchesByAutomaton(wildcards: string, text: string, budget: StepBudget): boolean {
  budget.spend(text.length * (VALUE_STEPS + (wildcards.length >> 4)) + 2 * VALUE_STEPS * wildcards.length);
  const pattern = [...wildcards.replace(/\ufffe+/g, ANY)];
  const bitsOf = (character: string): bigint =>
    BigInt(
      `0b0${Array.from({ length: pattern.length }, (_, i) => (pattern.at(-1 - i) === character ? 1 : 0)).join('')}`,
    );
  const any = bitsOf(ANY);
  const one = bitsOf(ONE);
  const advancing = new Map<string, bigint>();
  let states = 1n | ((any & 1n) << 1n);
  for (const character of text) {
    let bits = advancing.get(character);
    if (bits === undefined) {
      budget.spend(VALUE_STEPS * pattern.length);
      bits = pattern.includes(character) ? bitsOf(character) | one : one;
      advancing.set(character, bits);
    }
    states = ((states & bits) << 1n) | (states & any);
    if (states === 0n) return false;
    states |= (states & any) << 1n;
  }
  return states >> BigInt(pattern.length) === 1n;
}

/** The six parts of an ARN: arn, partition, service, Region, account, resource. */
const ARN_PARTS = 6;

/** An ARN as a pattern, whose parts are compared one by one. */
export type ArnPattern = readonly Pattern[];

/**
 * Splits an ARN pattern at colons, except within a variable or the resource. Missing parts match anything.
 */
export function compileArnPattern(text: string, variables: boolean): ArnPattern {
  const parts: string[] = [];
  let start = 0;
  let braces = false;
  for (let i = 0; i < text.length && parts.length < ARN_PARTS - 1; i++) {
    if (variables && text.startsWith('${', i)) braces = true;
    else if (text[i] === '}') braces = false;
    else if (text[i] === ':' && !braces) {
      parts.push(text.slice(start, i));
      start = i + 1;
    }
  }
  parts.push(text.slice(start));
  while (parts.length < ARN_PARTS) parts.push('*');
  return parts.map((part) => compilePattern(part, { wildcards: true, variables }));
}

/**
 * Whether an ARN matches part by part. A wildcard does not match a colon, except in the resource (IAM user
 * guide, "ARN condition operators"). Returns undefined if a variable is unresolved.
 */
export function matchesArn(pattern: ArnPattern, arn: string, evaluation: Evaluation): boolean | undefined {
  let start = 0;
  for (const [i, part] of pattern.entries()) {
    const glob = fillIn(part, evaluation);
    if (glob === undefined) return undefined;
    const end = i === ARN_PARTS - 1 ? arn.length : arn.indexOf(':', start);
    if (end === -1 || !matches(glob, arn, evaluation.budget, start, end)) return false;
    start = end + 1;
  }
  return true;
}

/**
 * Lower-cases ASCII letters only. `toLowerCase` would turn some other characters, such as U+212A, into ASCII.
 */
export const lowerCase = (name: string): string =>
  name.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());

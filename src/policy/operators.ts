/**
 * Implements the operators of a policy's Condition element, such as StringLike and IpAddress, as rows of a
 * table. Source: IAM user guide, "Condition operators" and "Single-valued vs. multivalued context keys".
 */
import { isIP } from 'node:net';
import {
  compileArnPattern,
  compilePattern,
  type Evaluation,
  fillIn,
  lowerCase,
  matches,
  matchesArn,
} from './pattern.ts';

/**
 * Compares a request value with a policy value. Returns undefined if a variable is unresolved or the request
 * value has the wrong type for the operator. With `ignoresAsciiCase`, string operators treat upper-case and
 * lower-case ASCII letters as equal.
 */
export type Comparison = (
  value: string,
  evaluation: Evaluation,
  ignoresAsciiCase?: boolean,
) => boolean | undefined;

/** The implementation of one operator. */
interface OperatorImplementation {
  /** Whether the value is valid for this operator in a policy. */
  readonly accepts: (value: string) => boolean;
  readonly compile: (value: string, variables: boolean) => Comparison;
}

export interface ConditionOperator extends OperatorImplementation {
  readonly quantifier: 'ForAllValues' | 'ForAnyValue' | undefined;
  /** Whether the operator negates another one, as StringNotEquals does. */
  readonly negated: boolean;
  readonly ifExists: boolean;
  readonly isNull: boolean;
}

/** The cost of parsing a number, a date or an IP address. */
const PARSE_STEPS = 100;

const always = (): boolean => true;

/** A string comparison that supports policy variables. */
const text = (wildcards: boolean): OperatorImplementation => ({
  accepts: always,
  compile: (expected, variables) => {
    const pattern = compilePattern(expected, { wildcards, variables });
    return (value, evaluation, ignoresAsciiCase) => {
      const filled = fillIn(pattern, evaluation);
      if (filled === undefined) return undefined;
      if (!ignoresAsciiCase) return matches(filled, value, evaluation.budget);
      evaluation.budget.spend(filled.plain.length + filled.rest.length + value.length);
      const lowered = { plain: lowerCase(filled.plain), rest: lowerCase(filled.rest) };
      return matches(lowered, lowerCase(value), evaluation.budget);
    };
  },
});

const ignoringCase: OperatorImplementation = {
  accepts: always,
  compile: (expected, variables) => {
    const pattern = compilePattern(expected, { wildcards: false, variables });
    return (value, evaluation, ignoresAsciiCase) => {
      const filled = fillIn(pattern, evaluation);
      if (filled === undefined) return undefined;
      evaluation.budget.spend(filled.plain.length + value.length);
      // The Kelvin sign, U+212A, lower-cases to `k` but does not upper-case to `K`. Comparing both forms
      // keeps an address that contains it from matching an ASCII address.
      if (ignoresAsciiCase && filled.plain.toUpperCase() !== value.toUpperCase()) return false;
      return filled.plain.toLowerCase() === value.toLowerCase();
    };
  },
};

const arn: OperatorImplementation = {
  accepts: always,
  compile: (expected, variables) => {
    const pattern = compileArnPattern(expected, variables);
    return (value, evaluation) => matchesArn(pattern, value, evaluation);
  },
};

const parseNumber = (value: string): number | undefined =>
  /^[+-]?(?:[0-9]+(?:\.[0-9]*)?|\.[0-9]+)$/.test(value) ? Number(value) : undefined;

/**
 * Parses the ISO 8601 forms in W3C's note on date and time, or epoch seconds. Returns milliseconds since the
 * Unix epoch.
 */
function parseDate(value: string): number | undefined {
  if (/^[0-9]{5,}(?:\.[0-9]+)?$/.test(value)) return Number(value) * 1000;
  if (
    !/^[0-9]{4}(?:-[0-9]{2}(?:-[0-9]{2}(?:T[0-9]{2}:[0-9]{2}(?::[0-9]{2}(?:\.[0-9]+)?)?(?:Z|[+-][0-9]{2}:?[0-9]{2}))?)?)?$/.test(
      value,
    )
  )
    return undefined;
  const milliseconds = Date.parse(value.replace(/([+-][0-9]{2})([0-9]{2})$/, '$1:$2'));
  return Number.isNaN(milliseconds) ? undefined : milliseconds;
}

/** Returns a numeric or date operator, which parses both values and compares them with `holds`. */
const ordered = (
  parse: (value: string) => number | undefined,
  holds: (value: number, limit: number) => boolean,
): OperatorImplementation => ({
  accepts: (value) => parse(value) !== undefined,
  compile: (expected) => {
    const limit = parse(expected);
    return (text, { budget }) => {
      budget.spend(PARSE_STEPS);
      const value = parse(text);
      return value === undefined || limit === undefined ? undefined : holds(value, limit);
    };
  },
});

const bool: OperatorImplementation = {
  accepts: (value) => /^(?:true|false|\$\{.*\})$/i.test(value),
  compile: ignoringCase.compile,
};

const BASE64 = /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/;
const binary: OperatorImplementation = {
  accepts: (value) => BASE64.test(value),
  compile: (expected) => (value) => (BASE64.test(value) ? value === expected : undefined),
};

const CIDR = /^([0-9a-fA-F.:]+)(?:\/([0-9]{1,3}))?$/;
const address: OperatorImplementation = {
  accepts: (value) => rangeOf(value) !== undefined,
  compile: (expected) => {
    const range = rangeOf(expected);
    return (text, { budget }) => {
      if (text !== lastAddress.text) lastAddress = { text, parsed: parseAddress(text) };
      budget.spend(PARSE_STEPS);
      const value = lastAddress.parsed;
      if (range === undefined || value === undefined) return undefined;
      // IPv4 addresses are compared in their IPv6-mapped form, but ::/0 must not match them.
      if (value.version === 4 && range.version === 6) return false;
      return (value.bits ^ range.bits) >> range.hostBits === 0n;
    };
  },
};

/** Caches the last parsed address, because a request's address is compared with many ranges in a row. */
let lastAddress: { readonly text: string; readonly parsed?: Address | undefined } = { text: '' };

interface Address {
  readonly version: number;
  /** 128 bits. An IPv4 address is mapped to IPv6 (RFC 4291, section 2.5.5.2). */
  readonly bits: bigint;
}

/**
 * Parses an IP address. Node's BlockList is not used, because it creates native objects for each range and
 * each comparison.
 */
function parseAddress(text: string): Address | undefined {
  const version = isIP(text);
  if (version === 0) return undefined;
  const [withoutZone = ''] = text.split('%');
  const [head = '', tail = ''] = (version === 4 ? `::ffff:${text}` : withoutZone)
    .split('::')
    .map((groups) => groups.split(':').map(hexOfGroup).join(''));
  return { version, bits: BigInt(`0x${head}${tail.padStart(32 - head.length, '0')}`) };
}

const hexOfGroup = (group: string): string =>
  group.includes('.') ? Buffer.from(group.split('.').map(Number)).toString('hex') : group.padStart(4, '0');

/** Parses a CIDR range, or returns undefined. An address without a prefix length matches only itself. */
function rangeOf(cidr: string): (Address & { readonly hostBits: bigint }) | undefined {
  const [, text = '', prefix] = CIDR.exec(cidr) ?? [];
  const network = parseAddress(text);
  if (network === undefined) return undefined;
  const { version, bits } = network;
  const hostBits = prefix === undefined ? 0 : (version === 6 ? 128 : 32) - Number(prefix);
  return hostBits < 0 ? undefined : { version, bits, hostBits: BigInt(hostBits) };
}

const MAPPED_IPV4 = 0xffffn << 32n;

/**
 * Returns the prefix length of the IPv4 addresses that a CIDR range contains, or undefined if it has none.
 * IPv4-mapped addresses count as IPv4, so `::/32` contains all of them.
 */
export function ipv4PrefixOf(cidr: string): number | undefined {
  const range = rangeOf(cidr);
  if (range === undefined) return undefined;
  const hostBits = Number(range.hostBits);
  const overlaps = (range.bits ^ MAPPED_IPV4) >> BigInt(Math.max(hostBits, 32)) === 0n;
  return overlaps ? Math.max(32 - hostBits, 0) : undefined;
}

/** Null tests whether the key is absent, so its comparison is never used. */
const isNull: OperatorImplementation = {
  accepts: (value) => /^(?:true|false)$/i.test(value),
  compile: ignoringCase.compile,
};

/** The positive operators by name. Their negated forms are in `negations`. */
const rows: ReadonlyMap<string, OperatorImplementation> = new Map([
  ['StringEquals', text(false)],
  ['StringEqualsIgnoreCase', ignoringCase],
  ['StringLike', text(true)],
  ['ArnEquals', arn],
  ['ArnLike', arn],
  ['NumericEquals', ordered(parseNumber, (value, limit) => value === limit)],
  ['NumericLessThan', ordered(parseNumber, (value, limit) => value < limit)],
  ['NumericLessThanEquals', ordered(parseNumber, (value, limit) => value <= limit)],
  ['NumericGreaterThan', ordered(parseNumber, (value, limit) => value > limit)],
  ['NumericGreaterThanEquals', ordered(parseNumber, (value, limit) => value >= limit)],
  ['DateEquals', ordered(parseDate, (value, limit) => value === limit)],
  ['DateLessThan', ordered(parseDate, (value, limit) => value < limit)],
  ['DateLessThanEquals', ordered(parseDate, (value, limit) => value <= limit)],
  ['DateGreaterThan', ordered(parseDate, (value, limit) => value > limit)],
  ['DateGreaterThanEquals', ordered(parseDate, (value, limit) => value >= limit)],
  ['Bool', bool],
  ['BinaryEquals', binary],
  ['IpAddress', address],
  ['Null', isNull],
]);

/** Maps each negated operator to its positive form. */
const negations: ReadonlyMap<string, string> = new Map([
  ['StringNotEquals', 'StringEquals'],
  ['StringNotEqualsIgnoreCase', 'StringEqualsIgnoreCase'],
  ['StringNotLike', 'StringLike'],
  ['ArnNotEquals', 'ArnEquals'],
  ['ArnNotLike', 'ArnLike'],
  ['NumericNotEquals', 'NumericEquals'],
  ['DateNotEquals', 'DateEquals'],
  ['NotIpAddress', 'IpAddress'],
]);

const NAME = /^(?:(ForAllValues|ForAnyValue):)?([A-Za-z]+?)(IfExists)?$/;

/**
 * Parses an operator name with its quantifier and IfExists suffix. Returns undefined for an unknown operator.
 */
export function operatorNamed(name: string): ConditionOperator | undefined {
  const [, quantifier, base = '', ifExists] = NAME.exec(name) ?? [];
  const positive = negations.get(base);
  const row = rows.get(positive ?? base);
  if (row === undefined || (base === 'Null' && (quantifier ?? ifExists) !== undefined)) return undefined;
  return {
    ...row,
    quantifier: quantifier as ConditionOperator['quantifier'],
    negated: positive !== undefined,
    ifExists: ifExists !== undefined,
    isNull: base === 'Null',
  };
}

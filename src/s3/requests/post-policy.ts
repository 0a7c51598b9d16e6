/**
 * Checks a browser form upload against its signed POST policy, which limits the form's fields and the size of
 * its file. Source: S3 API reference, "Creating a POST policy". test/vectors/README.md gives the sources of
 * the error messages.
 */
import { accessDenied, invalidPolicyDocument } from '../errors.ts';

/** The allowed file size in bytes. Both bounds are inclusive. */
export interface SizeRange {
  readonly min: number;
  readonly max: number;
}
export type Fields = ReadonlyMap<string, string>;

interface Checked {
  /** The names of the fields that a condition covers. */
  readonly covered: Set<string>;
  size: SizeRange;
}

const ANY_SIZE: SizeRange = { min: 0, max: Number.POSITIVE_INFINITY };
/** Fields that need no condition. A checksum can only make an upload fail. */
const FREE = /^(?:policy|awsaccesskeyid|signature|x-amz-signature|x-ignore-.*|x-amz-checksum-.*)$/;

/**
 * Checks a form against its policy, and returns the allowed file size. `encoded` is the base64 policy, whose
 * signature MUST already be verified. `fields` has lowercase names and includes the target bucket. Throws
 * AccessDenied if the form violates the policy, or InvalidPolicyDocument if the policy is malformed.
 */
export function checkPostPolicy(encoded: string, fields: Fields, now: number): SizeRange {
  const { expiration, conditions } = parse(encoded);
  if (now >= expiration) throw violated('Policy expired.');
  const checked: Checked = { covered: new Set(), size: ANY_SIZE };
  for (const condition of conditions) checkCondition(condition, fields, checked);
  const extra = [...fields.keys()].filter((name) => !checked.covered.has(name) && !FREE.test(name));
  if (extra.length > 0) throw violated(`Extra input fields: ${extra.join(', ')}`);
  return checked.size;
}

function parse(encoded: string): { readonly expiration: number; readonly conditions: readonly unknown[] } {
  let policy: unknown;
  try {
    policy = JSON.parse(Buffer.from(encoded, 'base64').toString());
  } catch {
    throw invalidPolicyDocument('Invalid JSON.');
  }
  if (typeof policy !== 'object' || policy === null) throw invalidPolicyDocument('Invalid JSON.');
  const { expiration, conditions } = policy as Readonly<Record<string, unknown>>;
  if (expiration === undefined) throw invalidPolicyDocument('Policy missing expiration.');
  const time = typeof expiration === 'string' && TIME.test(expiration) ? Date.parse(expiration) : Number.NaN;
  if (Number.isNaN(time))
    throw invalidPolicyDocument(`Invalid 'expiration' value: '${scalarOf(expiration)}'`);
  if (!Array.isArray(conditions)) throw invalidPolicyDocument('Policy missing conditions.');
  return { expiration: time, conditions };
}

const TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?Z$/;

type Scalar = string | number | boolean | null;

/**
 * Returns a JSON value if it is a scalar, and throws otherwise. Values are compared as text, and converting a
 * list or an object to text can throw, as it does for `{"toString":0}`.
 */
function scalarOf(json: unknown): Scalar {
  if (typeof json === 'object' && json !== null)
    throw invalidPolicyDocument('Invalid JSON: expected a string or a number, not a list or an object.');
  return json as Scalar;
}

function checkCondition(condition: unknown, fields: Fields, checked: Checked): void {
  if (!Array.isArray(condition)) {
    const entries = Object.entries((condition ?? {}) as object);
    const [entry] = entries;
    if (entry === undefined || entries.length > 1)
      throw invalidPolicyDocument(
        'Invalid Simple-Condition: Simple-Conditions must have exactly one property specified.',
      );
    checkField(['eq', `$${entry[0]}`, scalarOf(entry[1])], fields, checked);
    return;
  }
  if (condition.length !== 3) throw invalidPolicyDocument('Invalid Condition: wrong number of arguments.');
  const terms = condition.map(scalarOf);
  if (String(terms[0]).toLowerCase() === 'content-length-range') limitSize(terms, checked);
  else checkField(terms, fields, checked);
}

function limitSize(condition: readonly Scalar[], checked: Checked): void {
  const [min, max] = condition
    .slice(1)
    .map((value) => (/^\d{1,15}$/.test(String(value)) ? Number(value) : -1));
  if (condition.slice(1).some((value) => Number(value) < 0))
    throw invalidPolicyDocument('Invalid content-length-range: sizes must not be negative.');
  if (min === undefined || max === undefined || min < 0 || max < 0) throw failed(condition);
  const { size } = checked;
  checked.size = { min: Math.max(size.min, min), max: Math.min(size.max, max) };
}

function checkField(condition: readonly Scalar[], fields: Fields, { covered }: Checked): void {
  const [operator, field, expected] = condition.map(String) as [string, string, string];
  const name = field.slice(1).toLowerCase();
  const value = field.startsWith('$') ? fields.get(name) : undefined;
  const holds = comparisons.get(operator.toLowerCase());
  if (holds === undefined) throw invalidPolicyDocument(`Invalid Condition: unknown operation '${operator}'.`);
  if (value === undefined || !holds(value, expected, name)) throw failed(condition);
  covered.add(name);
}

type Comparison = (value: string, expected: string, field: string) => boolean;
const comparisons: ReadonlyMap<string, Comparison> = new Map<string, Comparison>([
  ['eq', (value, expected) => value === expected],
  [
    'starts-with',
    (value, expected, field) => {
      // Content-Type may be a comma-separated list, and every entry must match.
      const all = field === 'content-type' ? value.split(',').map((each) => each.trim()) : [value];
      return all.every((each) => each.startsWith(expected));
    },
  ],
]);

const violated = (what: string) => accessDenied(`Invalid according to Policy: ${what}`);
const failed = (condition: readonly Scalar[]) =>
  violated(`Policy Condition failed: [${condition.map((each) => JSON.stringify(each)).join(', ')}]`);

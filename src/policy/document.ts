/**
 * Parses policy documents into typed statements. Source: IAM user guide, "Grammar of the IAM JSON policy
 * language". Unknown elements and operators are rejected when a policy is saved, because ignoring a condition
 * during evaluation could grant access that it was meant to prevent.
 */
import { findDuplicateKey } from '@lockholm/base/text/duplicate-key';
import { isObject } from '@lockholm/base/text/json';
import { MAX_NAME_BYTES, measureJson, NAME_TOO_LONG } from '@lockholm/base/text/json-size';
import { findMisreadValue } from './misread-value.ts';
import { operatorNamed } from './operators.ts';

/**
 * Where a policy is attached, which determines its required and forbidden elements.
 * - `key`: like AWS KMS, the parser accepts statements that lack Action or Resource, or have a malformed
 *   resource. They have no effect.
 * - `new-identity`: an identity-based policy that is being saved. Its actions and resources are left to
 *   iam/model/identity-policy.ts, which validates them in AWS's order.
 */
export type Attachment = 'identity' | 'new-identity' | 'resource' | 'trust' | 'key';

export interface PolicyDocument {
  /**
   * Whether `${...}` is a policy variable, as it is since version 2012-10-17. In older policies it is plain
   * text.
   */
  readonly variables: boolean;
  readonly statements: readonly Statement[];
}

export interface Statement {
  /** The Sid, or the position in the policy if the statement has no Sid. */
  readonly id: string;
  readonly effect: 'Allow' | 'Deny';
  /** Undefined in identity-based policies, whose principal is the identity that they are attached to. */
  readonly principal: Principals | undefined;
  readonly action: Values;
  /** Undefined in trust policies, whose resource is the role. */
  readonly resource: Values | undefined;
  readonly conditions: readonly Condition[];
}

/** An element such as Action, or its inverse such as NotAction. */
export interface Values {
  readonly not: boolean;
  readonly values: readonly string[];
}

type PrincipalKind = 'AWS' | 'Service' | 'Federated' | 'CanonicalUser';

export interface Principals {
  readonly not: boolean;
  readonly values: readonly { readonly kind: PrincipalKind; readonly name: string }[];
}

export interface Condition {
  readonly operator: string;
  readonly key: string;
  readonly values: readonly string[];
}

/** IAM's message for a policy with a valid structure but an invalid value. */
export const LEGACY_PARSING = 'The policy failed legacy parsing';

type RequiredElement = 'Statement' | 'Principal' | 'Action' | 'Resource';

/**
 * The errors in a policy that a service treats specially. S3 reports the first two in its own words. IAM
 * reports `invalid-value` only after its other checks of the document.
 */
export type PolicyDefect =
  | { readonly kind: 'missing-element'; readonly element: RequiredElement }
  | { readonly kind: 'invalid-principal'; readonly principal: string }
  | { readonly kind: 'invalid-value' };

/** Thrown for an invalid policy. The message names the offending element. */
export class PolicyError extends Error {
  override readonly name = 'PolicyError';
  /** The message that AWS IAM returns for this error, which rarely names the element. */
  readonly answer: string;
  readonly defect: PolicyDefect | undefined;

  constructor(message: string, answer = 'Syntax errors in policy.', defect?: PolicyDefect) {
    super(message);
    this.answer = answer;
    this.defect = defect;
  }
}

/** Returns an error for which IAM's message is clear enough to serve as both texts. */
const iamError = (message: string, defect?: PolicyDefect): PolicyError =>
  new PolicyError(message, message, defect);

const invalidValue = (message: string): PolicyError =>
  new PolicyError(message, LEGACY_PARSING, { kind: 'invalid-value' });

/** Returns the error for a missing element. IAM's message names only a missing Action or Principal. */
function missingElement(element: RequiredElement, message: string): PolicyError {
  const answer = element === 'Action' || element === 'Principal' ? missing(element) : undefined;
  return new PolicyError(message, answer, { kind: 'missing-element', element });
}

type Fields = Readonly<Record<string, unknown>>;

const NOTHING: Values = { not: false, values: [] };

const VERSIONS: readonly unknown[] = ['2008-10-17', '2012-10-17'];
const POLICY_ELEMENTS = new Set(['Version', 'Id', 'Statement']);
const STATEMENT_ELEMENTS = new Set([
  'Sid',
  'Effect',
  'Principal',
  'NotPrincipal',
  'Action',
  'NotAction',
  'Resource',
  'NotResource',
  'Condition',
]);
const PRINCIPAL_KINDS: ReadonlySet<string> = new Set(['AWS', 'Service', 'Federated', 'CanonicalUser']);
/** The format of an AWS principal. The path of a user or role may have any printable ASCII character. */
const AWS_PRINCIPAL =
  /^(?:\*|[0-9]{12}|A[A-Z0-9]{15,127}(?::[\w+=,.@-]+)?|arn:aws[a-z-]*:(?:iam|sts)::[0-9]{12}:(?:root|(?:user|role)\/(?:[\w+=,.@-]+|[!-~]*\/[\w+=,.@-]*)|(?:assumed-role|federated-user)\/[\w+=,.@/-]+))$/;
/** The format of an action. It must be ASCII, so that lookalike letters are rejected. */
const ACTION = /^(?:\*(?::\*)?|[a-zA-Z0-9-]+:[a-zA-Z0-9*?]+)$/;
/**
 * The format of a condition key. The keys of an OpenID Connect provider begin with its issuer, which can have
 * a port and a path.
 */
const CONDITION_KEY = /^[a-zA-Z0-9.-]+(?:\/[^\p{Cc}:]*)?:[^\p{Cc}]+$/u;
/**
 * The looser formats for identity-based policies, in which IAM accepts actions and condition keys that no
 * service has. Those match no request.
 */
const IDENTITY_ACTION = /^(?:\*(?::\*)?|[a-zA-Z0-9.-]+:[\x20-\x39\x3b-\x7e]+)$/;
const IDENTITY_CONDITION_KEY = /^[^\p{Cc}]+$/u;

/**
 * Throws PolicyError if a name in the JSON text is so long that parsing could be slow, or if a condition
 * would misread a value. Call it before parsing a policy from a request. `parsePolicy` does not, because a
 * stored policy must always open, and must keep its meaning.
 */
export function checkNewPolicy(text: string): void {
  if (measureJson(Buffer.from(text)).longestName > MAX_NAME_BYTES) throw iamError(NAME_TOO_LONG);
  const problem = findMisreadValue(text);
  if (problem !== undefined) throw iamError(problem);
}

/** Parses the JSON text of a policy. Throws PolicyError. */
export function parsePolicy(text: string, attachment: Attachment): PolicyDocument {
  const document = parseJson(text, attachment);
  const repeated = findDuplicateKey(text);
  if (repeated !== undefined) throw new PolicyError(`The element ${repeated} appears twice.`);
  return readPolicy(document, attachment);
}

function parseJson(text: string, attachment: Attachment): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw new PolicyError(
      'Syntax errors in policy.',
      attachment === 'trust' ? 'This policy contains invalid Json' : undefined,
    );
  }
}

/**
 * Validates a policy that is already parsed, and so cannot be checked for duplicate keys. Throws PolicyError.
 */
export function readPolicy(document: unknown, attachment: Attachment): PolicyDocument {
  if (!isObject(document)) throw new PolicyError('A policy must be a JSON object.');
  refuseUnknown(document, POLICY_ELEMENTS, 'the policy');
  const { Version: version, Id: id, Statement: statement } = document;
  if (version !== undefined && !VERSIONS.includes(version))
    throw new PolicyError('Version must be 2012-10-17 or 2008-10-17.');
  if (id !== undefined && typeof id !== 'string') throw new PolicyError('Id must be a string.');
  if (statement === undefined) throw missingElement('Statement', 'The policy has no Statement.');
  const statements = Array.isArray(statement) ? statement : [statement];
  if (statements.length === 0) throw new PolicyError('A policy must have at least one statement.');
  return {
    variables: version === '2012-10-17',
    statements: statements.map((each, index) => readStatement(each, index, attachment)),
  };
}

function readStatement(statement: unknown, index: number, attachment: Attachment): Statement {
  const where = `Statement[${index}]`;
  if (!isObject(statement)) throw new PolicyError(`${where} must be an object.`);
  refuseUnknown(statement, STATEMENT_ELEMENTS, where);
  const { Sid: sid, Effect: effect } = statement;
  if (sid !== undefined && typeof sid !== 'string')
    throw new PolicyError(`Sid of ${where} must be a string.`);
  if (effect !== 'Allow' && effect !== 'Deny') {
    const message = `Effect of ${where} must be Allow or Deny.`;
    const hasWrongCase = typeof effect === 'string' && /^(?:allow|deny)$/i.test(effect);
    throw hasWrongCase ? invalidValue(message) : new PolicyError(message);
  }
  return {
    id: sid === undefined || sid === '' ? String(index) : sid,
    effect,
    principal: readPrincipal(statement, where, attachment),
    action: readActions(statement, where, attachment),
    resource: readResources(statement, where, attachment),
    conditions: readConditions(statement.Condition, where, attachment),
  };
}

function refuseUnknown(fields: Fields, known: ReadonlySet<string>, where: string): void {
  const unknown = Object.keys(fields).find((name) => !known.has(name));
  if (unknown !== undefined) throw new PolicyError(`Unknown element ${unknown} in ${where}.`);
}

/** Returns an element or its `Not` form. Throws PolicyError if the statement has both. */
function eitherOf(statement: Fields, name: string, where: string): readonly [value: unknown, not: boolean] {
  const plain = statement[name];
  const inverse = statement[`Not${name}`];
  if (plain !== undefined && inverse !== undefined)
    throw new PolicyError(`${where} must not have both ${name} and Not${name}.`);
  return inverse === undefined ? [plain, false] : [inverse, true];
}

function readActions(statement: Fields, where: string, attachment: Attachment): Values {
  const [value, not] = eitherOf(statement, 'Action', where);
  if (value === undefined && isLenient(attachment)) return NOTHING;
  if (value === undefined) throw missingElement('Action', `${where} has no Action.`);
  const values = readStrings(value, `Action of ${where}`);
  if (attachment === 'new-identity') return { not, values };
  const form = attachment === 'identity' ? IDENTITY_ACTION : ACTION;
  const invalid = values.find((action) => !form.test(action));
  if (invalid !== undefined) throw new PolicyError(`Invalid action ${JSON.stringify(invalid)} in ${where}.`);
  return { not, values };
}

function readResources(statement: Fields, where: string, attachment: Attachment): Values | undefined {
  const [value, not] = eitherOf(statement, 'Resource', where);
  if (attachment === 'trust') {
    if (value !== undefined) throw iamError('Has prohibited field Resource');
    return undefined;
  }
  if (value === undefined && isLenient(attachment)) return NOTHING;
  if (value === undefined) throw missingElement('Resource', `${where} has no Resource.`);
  // IAM skips null in a list of resources.
  const listed = isIdentity(attachment) ? listOf(value).filter((each) => each !== null) : value;
  const values = readStrings(listed, `Resource of ${where}`);
  if (isLenient(attachment)) return { not, values };
  const invalid = values.find((resource) => resource !== '*' && !resource.startsWith('arn:'));
  if (invalid !== undefined)
    throw new PolicyError(
      `Resource ${JSON.stringify(invalid)} must be in ARN format or "*".`,
      `Resource ${invalid} must be in ARN format or "*".`,
    );
  return { not, values };
}

/**
 * Whether a Principal or NotPrincipal element is `"*"`, or `{"*": ["*"]}` with or without the list. AWS
 * accepts the second form, and returns it as the first (gruntwork-io/terragrunt#5009).
 */
export function isWildcardPrincipal(value: unknown): boolean {
  if (!isObject(value)) return value === '*';
  const names = listOf(value['*']);
  return Object.keys(value).length === 1 && names.length === 1 && names[0] === '*';
}

function readPrincipal(statement: Fields, where: string, attachment: Attachment): Principals | undefined {
  const [value, not] = eitherOf(statement, 'Principal', where);
  if (isIdentity(attachment)) {
    if (value !== undefined) throw iamError('Policy document should not specify a principal.');
    return undefined;
  }
  if (value === undefined)
    throw missingElement('Principal', `${where} must have a Principal or NotPrincipal.`);
  if (isWildcardPrincipal(value)) return { not, values: [{ kind: 'AWS', name: '*' }] };
  if (!isObject(value)) throw new PolicyError(`Principal of ${where} must be "*" or an object.`);
  return { not, values: Object.entries(value).flatMap(([kind, names]) => readNames(kind, names, where)) };
}

function readNames(kind: string, names: unknown, where: string): Principals['values'] {
  if (!isPrincipalKind(kind)) throw new PolicyError(`Unknown kind of principal ${kind} in ${where}.`);
  return readStrings(names, `Principal ${kind} of ${where}`).map((name) => {
    if (kind !== 'AWS' || AWS_PRINCIPAL.test(name)) return { kind, name };
    const principal = `"AWS":${JSON.stringify(name)}`;
    throw iamError(`Invalid principal in policy: ${principal}`, { kind: 'invalid-principal', principal });
  });
}

const isPrincipalKind = (kind: string): kind is PrincipalKind => PRINCIPAL_KINDS.has(kind);

function readConditions(value: unknown, where: string, attachment: Attachment): readonly Condition[] {
  if (value === undefined) return [];
  if (!isObject(value)) throw new PolicyError(`Condition of ${where} must be an object.`);
  const keyForm = isIdentity(attachment) ? IDENTITY_CONDITION_KEY : CONDITION_KEY;
  return Object.entries(value).flatMap(([operator, keys]) => {
    if (isIdentity(attachment) && isObject(keys) && Object.keys(keys).length === 0) return [];
    const known = operatorNamed(operator);
    if (known === undefined)
      throw new PolicyError(`Unknown condition operator ${JSON.stringify(operator)} in ${where}.`);
    if (!isObject(keys)) throw new PolicyError(`Condition ${operator} of ${where} must be an object.`);
    return Object.entries(keys).map(([key, listed]) => {
      if (!keyForm.test(key))
        throw new PolicyError(`Invalid condition key ${JSON.stringify(key)} in ${where}.`);
      const values = readScalars(listed, `${operator} ${key} of ${where}`);
      const invalid = values.find((each) => !known.accepts(each));
      if (invalid !== undefined)
        throw invalidValue(`Invalid value ${JSON.stringify(invalid)} for ${operator} ${key} in ${where}.`);
      return { operator, key, values };
    });
  });
}

const isIdentity = (attachment: Attachment): boolean =>
  attachment === 'identity' || attachment === 'new-identity';
const isLenient = (attachment: Attachment): boolean => attachment === 'key' || attachment === 'new-identity';
const missing = (field: string): string => `Missing required field ${field}`;

const listOf = (value: unknown): readonly unknown[] => (Array.isArray(value) ? value : [value]);

function readStrings(value: unknown, where: string): readonly string[] {
  const listed = listOf(value);
  if (!listed.every((each) => typeof each === 'string'))
    throw new PolicyError(`${where} must be a string or a list of strings.`);
  return listed;
}

function readScalars(value: unknown, where: string): readonly string[] {
  const listed = listOf(value);
  if (!listed.every((each) => ['string', 'number', 'boolean'].includes(typeof each)))
    throw new PolicyError(`${where} must be a string, a number, a boolean or a list of these.`);
  return listed.map(String);
}
